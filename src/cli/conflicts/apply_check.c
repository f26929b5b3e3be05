/* apply_check.c: see apply_check.h. */
#include "apply_check.h"

#include "exposure/exposure.h"
#include "item.h"
#include "txn/read_only.h"
#include "txn/tree_path.h"

#include <sys/stat.h>
#include <unistd.h>

struct apply_survey {
        const struct run *run;
        struct exposure *exposure;
        GHashTable *directories; /* set of those that were added */
};

/* False: it cannot be applied either, and that will be reported. */
static bool read_record(const struct apply_survey *v, const struct stored_conflict *s,
                        struct discarded_item *ret) {
        return apply_read_wanted(v->run, s, ret) == 0;
}

/* Only an open record tells what a directory was like where the file was written. One that is
 * missing here comes back with the file. */
static void add_directory(struct apply_survey *v, const char *path) {
        CLEANUP(conflict_item_done) struct discarded_item item = {0};
        const struct stored_conflict *s = apply_directory_record(v->run->dir, path);
        struct txn_node node = {.mode = S_IFDIR | S_IRWXU, .uid = geteuid()};

        if (s && read_record(v, s, &item)) {
                node = item_to_node(&item);
                if (s->record.status == CONFLICT_OPEN)
                        exposure_add_origin(v->exposure, NULL, path, &node);
        }
        if (mounted_type(v->run->target->root, path) == 0)
                exposure_add(v->exposure, (struct exposure_change){.path = path, .node = node});
}

static void add_record(struct apply_survey *v, const struct stored_conflict *s) {
        CLEANUP(conflict_item_done) struct discarded_item item = {0}, now = {0};
        const char *path = s->record.item.path;

        if (s->record.item.kind != DISCARDED_ENTRY || !read_record(v, s, &item))
                return;
        g_autoptr(GPtrArray) above = path_directories_above(path);
        for (guint i = 0; i < above->len; i++)
                if (g_hash_table_add(v->directories, g_strdup(above->pdata[i])))
                        add_directory(v, above->pdata[i]);
        const bool has_content =
                policy_read_seen(v->run, s, &now) == 0 && blob_equal(now.content, item.content);
        exposure_add(v->exposure,
                     (struct exposure_change){.path = path,
                                              .node = item_to_node(&item),
                                              .brings_content =
                                                      !has_content && blob_size(item.content) > 0});
}

int apply_check(const struct run *run, const GPtrArray *records) {
        const struct apply_target *target = run->target;
        g_autofree char *mountpoint = tree_mount_path(target->root);
        const struct exposure_options options = {
                .shown_top = mountpoint,
                .origin = "on the discarded side",
                .remedy = "`coterie conflicts show --content` prints a saved file"};
        CLEANUP(exposure_freep)
        struct exposure *exposure = exposure_new(target->cli, target->root, options);
        CLEANUP(read_only_freep)
        struct read_only *mounts = read_only_new(target->cli, target->root, NULL);
        g_autoptr(GHashTable) directories =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        struct apply_survey v = {run, exposure, directories};

        for (guint i = 0; i < records->len; i++) {
                const struct stored_conflict *s = records->pdata[i];
                const int exit = read_only_refuse(mounts, s->record.item.path);
                if (exit != 0)
                        return exit;
                add_record(&v, s);
        }
        return exposure_ask(exposure);
}
