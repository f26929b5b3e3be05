/* request_table.h (private to engine): the requests that the machine has been given, and whose
 * callers still wait.
 *
 * The runner adds them. Whoever takes one out answers it, which may be another thread while the
 * runner waits for the disk. The machine's own reply then finds nobody. */
#pragma once

#include "base/base.h"

struct engine_request;
struct request_table;

struct request_table *request_table_new(void);
void request_table_free(struct request_table *t); /* it is empty */
void request_table_add(struct request_table *t, struct engine_request *q);
/* For the machine's one reply. NULL: the caller was answered early. */
struct engine_request *request_table_take(struct request_table *t, uint64_t token);
/* Any request, or any that was withdrawn, to be answered early. NULL: there is none. */
struct engine_request *request_table_take_early(struct request_table *t, bool only_withdrawn);
/* Returns whether the request is there. If so, and unless `visit` is NULL, that is called first,
 * under the table's lock. */
bool request_table_visit(struct request_table *t, uint64_t token,
                         void (*visit)(struct engine_request *q, void *ctx), void *ctx);
