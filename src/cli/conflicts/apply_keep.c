/* apply_keep.c: saves the versions that `conflicts apply` replaces; see apply_run.h. */
#include "apply_run.h"

#include "common/interrupt.h"
#include "common/progress.h"
#include "later.h"

#define KEEP_BATCH_BYTES (64 * MIB) /* of replaced versions in memory at a time */

static struct conflict_record replaced_record(const struct run *run,
                                              const struct discarded_item *old) {
        struct conflict_record r = {.item = *old, .status = CONFLICT_REPLACED};

        r.item.operation = old->kind == DISCARDED_SETTING ? OP_SETTING : OP_WRITE;
        r.item.pos = run->target->pos;
        r.item.node = run->target->node;
        return r;
}

errint_t keep_one(struct run *run, const struct discarded_item *old) {
        struct conflict_record record = replaced_record(run, old);
        const struct hash128 state = later_state(old);
        const struct hash128 *earlier = g_hash_table_lookup(run->replaced, old->path);
        errint_t r = 0;

        if (earlier && hash128_equal(*earlier, state)) /* this is a second try */
                return 0;
        if (!conflict_dir_holds(run->kept, old, CONFLICT_REPLACED))
                r = conflict_dir_add(run->dir, &record, 1);
        if (r == 0)
                g_hash_table_insert(run->replaced, g_strdup(old->path),
                                    g_memdup2(&state, sizeof(state)));
        run->keep_failed = r < 0;
        return r;
}

void keep_in_advance(const struct run *run) {
        g_autoptr(GArray) batch = conflict_records_new();
        uint64_t bytes = 0;

        for (size_t i = 0; i < run->records->len && !interrupted(); i++) {
                CLEANUP(conflict_item_done) struct discarded_item wanted = {0}, old = {0};
                const struct stored_conflict *s = run->records->pdata[i];

                progress_done(i);
                if (policy_is_due(run, s) && policy_read_seen(run, s, &old) == 0 &&
                    old.kind != DISCARDED_REMOVAL && apply_read_wanted(run, s, &wanted) == 0 &&
                    !conflict_item_same(&old, &wanted) &&
                    !conflict_dir_holds(run->dir, &old, CONFLICT_REPLACED)) {
                        struct conflict_record record = replaced_record(run, &old);
                        bytes += blob_allocated(old.content) + old.xattrs_len;
                        g_array_append_val(batch, record);
                        old = (struct discarded_item){0};
                }
                if (bytes >= KEEP_BATCH_BYTES || i + 1 == run->records->len) {
                        (void)conflict_dir_add(run->dir, (void *)batch->data, batch->len);
                        g_array_set_size(batch, 0);
                        bytes = 0;
                }
        }
}
