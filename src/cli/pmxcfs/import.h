/* import.h: the part of `coterie import pmxcfs` that `coterie check` shares. */
#pragma once

#include "cli.h"
#include "convert.h"

/* source_open and then rows_read. Warns on standard error of a damaged write-ahead log. */
errint_t import_read(const struct cli *cli, const char *file, const char *scratch_dir,
                     struct problems *problems, GPtrArray **ret, char fault[SQL_FAULT_MAX]);
