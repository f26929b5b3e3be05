/* target_erase.c: see rollout/target_erase.h. */
#include "rollout/target_erase.h"

#include "rollout/target_disk.h"
#include "target_state.h"

#include <string.h>

GPtrArray *target_services_with_records(void) {
        g_autofree char *directory = target_state_directory("");
        GPtrArray *names = NULL;

        (void)disk_list(directory, &names); /* a node without targets has none */
        for (guint i = names->len; i-- > 0;)
                if (((const char *)names->pdata[i])[0] == '.')
                        g_ptr_array_remove_index(names, i);
        return names;
}

static bool is_forgotten(const struct target_forgetting *f, const struct target_file *file) {
        return file->source[0] && f->until_us(f->ctx, file->source) > 0;
}

static bool has_outdated(const struct target_forgetting *f, GTree *files) {
        FOR_FILES (file, files) {
                if (!target_file_has_bytes(file) || !is_forgotten(f, file))
                        continue;
                g_autofree char *path = g_strconcat(f->mountpoint, file->source, NULL);
                struct target_digest now;
                if (disk_digest(path, &now) < 0 || !target_digest_equal(&now, &file->digest))
                        return true;
        }
        return false;
}

static bool replaces_forgotten(const struct target_forgetting *f, const struct target_state *s) {
        FOR_FILES (file, s->pending)
                if (target_file_has_bytes(file) && g_tree_lookup(s->found, file->path) &&
                    is_forgotten(f, file))
                        return true;
        return false;
}

/* A file that is no longer installed is found by the nearest directory above it that still is. */
static int64_t saved_until_us(const struct target_forgetting *f, GTree *installed,
                              const char *local) {
        g_autofree char *above = g_strdup(local);

        for (char *end = strchr(above, '\0'); end && end > above; end = strrchr(above, '/')) {
                *end = '\0';
                const struct target_file *file = g_tree_lookup(installed, above);
                if (!file || !file->source[0])
                        continue;
                g_autofree char *source =
                        g_build_filename(file->source, local + (end - above), NULL);
                return f->until_us(f->ctx, source);
        }
        return 0;
}

/* The second version that a turn saves of a file has a number after its name. */
static bool is_to_go(const struct target_forgetting *f, GTree *installed, const char *copy,
                     const char *local) {
        const int64_t saved_us = disk_ctime_us(copy);
        const char *dot = strrchr(local, '.');

        if (saved_us <= saved_until_us(f, installed, local))
                return true;
        if (!dot || !dot[1] || dot[1 + strspn(dot + 1, "0123456789")] != '\0' ||
            g_tree_lookup(installed, local))
                return false;
        g_autofree char *plain = g_strndup(local, (size_t)(dot - local));
        g_autofree char *first = g_strndup(copy, strlen(copy) - strlen(dot));
        return disk_stat(first).stx_mode && saved_us <= saved_until_us(f, installed, plain);
}

/* Backward, so that a numbered version comes before the first one. */
static char *remove_saved(const struct target_forgetting *f, const struct target_state *s) {
        g_autofree char *saved = g_build_filename(s->directory, "saved", NULL);
        g_autoptr(GTree) scan = NULL;
        errint_t r = disk_stat(saved).stx_mode ? disk_scan(saved, &scan) : 0;

        for (GTreeNode *at = scan ? g_tree_node_last(scan) : NULL; r == 0 && at;
             at = g_tree_node_previous(at)) {
                const char *below = g_tree_node_key(at);
                const char *local = below[0] ? strchr(below + 1, '/') : NULL;
                g_autofree char *copy = g_strconcat(saved, below, NULL);
                if (local && *(uint64_t *)g_tree_node_value(at) != DISK_DIRECTORY &&
                    is_to_go(f, s->installed, copy, local))
                        r = disk_remove(copy) ?: disk_flush_parent(copy);
        }
        return disk_problem(saved, r);
}

char *target_erase(const char *service, const struct target_forgetting *f, bool *ret_outdated) {
        TARGET_STATE(s);
        char *problem = target_state_lock(&s, service) ?: target_state_sweep(&s);

        if (problem)
                return problem;
        *ret_outdated = has_outdated(f, s.installed) ||
                        (s.pending && (has_outdated(f, s.pending) || replaces_forgotten(f, &s)));
        return remove_saved(f, &s);
}
