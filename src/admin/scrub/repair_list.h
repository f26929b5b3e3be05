/* repair_list.h: the repairs of a database, in memory and in PATH-repairs
 * (docs/internals/format.md). The file is written only after a repair, and is for people: one that
 * cannot be read counts as empty. The caller serializes the calls. */
#pragma once

#include "engine/scrub.h"

#include <jansson.h>

#define REPAIRS_KEPT 20u

struct repair_list {
        uint64_t total;
        size_t n;
        struct repair_entry {
                int64_t time; /* seconds since 1970 */
                uint64_t lost_versions;
                bool from_peers;
                char damage[STORE_DAMAGE_MAX];
        } items[REPAIRS_KEPT]; /* the newest, oldest first */
};

void repair_list_parse(const char *text, struct repair_list *ret);
void repair_list_read(const char *db, struct repair_list *ret);
errint_t repair_list_write(const char *db, const struct repair_list *l);
void repair_list_add(struct repair_list *l, int64_t time, const struct repair_report *report);
json_t *repair_list_json(const struct repair_list *l); /* an array; a new reference */
