/* apply_source.c: conflict records as the source of a plan; see apply_run.h. */
#include "apply_run.h"

#include "item.h"

#include <sys/stat.h>
#include <unistd.h>

/* Only an open record tells what a directory was like where the file was written. One that is
 * missing here comes back with the file. */
static void add_directory(const struct run *run, const char *path) {
        CLEANUP(conflict_item_done) struct discarded_item item = {};
        const struct stored_conflict *s = apply_directory_record(run->dir, path);
        struct wanted_path wanted = {.path = path,
                                     .node = {.mode = S_IFDIR | S_IRWXU, .uid = geteuid()},
                                     .origin_key = "not open"};

        if (s && conflict_dir_read(run->dir, s, &item) == 0) {
                wanted.node = item_to_node(&item);
                if (s->record.status == CONFLICT_OPEN)
                        review_add_origin(run->review, nullptr, path, &wanted.node);
        }
        if (review_present(run->review, path)->mode == 0)
                (void)review_add(run->review, wanted); /* restore_directory makes it */
}

bool source_add(const struct run *run, const struct stored_conflict *s, GHashTable *directories) {
        CLEANUP(conflict_item_done) struct discarded_item item = {}, now = {};
        struct wanted_path wanted = {.path = s->record.item.path};

        if (s->record.item.kind == DISCARDED_ENTRY && conflict_dir_read(run->dir, s, &item) < 0)
                return true; /* it cannot be applied either, and that will be reported */
        wanted.node = item_to_node(&item);
        if (review_spares(run->review, wanted.path, &wanted.node))
                return false;
        if (wanted.node.mode != 0) {
                g_autoptr(GPtrArray) above = path_directories_above(wanted.path);
                for (guint i = 0; i < above->len; i++)
                        if (g_hash_table_add(directories, g_strdup(above->pdata[i])))
                                add_directory(run, above->pdata[i]);
        }
        if (blob_size(item.content) > 0)
                wanted.brings_content = policy_read_seen(run, s, &now) < 0 ||
                                        !blob_equal(now.content, item.content);
        (void)review_add(run->review, wanted); /* apply_read_wanted gives the same */
        return true;
}
