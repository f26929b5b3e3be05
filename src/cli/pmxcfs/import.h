/* import.h: the part of `coterie import pmxcfs` that `coterie check` shares. */
#pragma once

#include "cli.h"
#include "convert.h"

struct import_source {
        GPtrArray *rows;
        uint64_t version;
        const char *log_damage; /* of the write-ahead log, as a predicate; NULL: there is none */
};
void import_source_done(struct import_source *s);
/* source_open and then rows_read. `ret` starts zeroed. */
errint_t import_read(const char *file, const char *scratch_dir, struct problems *problems,
                     struct import_source *ret, char fault[SQL_FAULT_MAX]);
/* Warns on standard error if the write-ahead log is damaged. */
void import_warn_of_log(const struct cli *cli, const char *file, const struct import_source *s);
