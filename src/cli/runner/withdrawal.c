/* withdrawal.c: see withdrawal.h. */
#include "withdrawal.h"

#include "rollout/target.h"
#include "rollout/target_disk.h"

#include <inttypes.h>

/* Maps the path of each local change to a text that a further edit alters. NULL if unknown. */
static json_t *stamp_local_changes(const struct definition *d) {
        TARGET_CHANGES(changes);
        g_autofree char *problem = target_changes_read(d, true, &changes);

        if (problem)
                return NULL;
        json_t *stamps = json_object();
        FOR_CHANGES (c, &changes) {
                if (c->excluded)
                        continue;
                const struct statx st = disk_stat(c->path);
                (void)json_object_set_new_nocheck(
                        stamps, c->path,
                        S_ISDIR(st.stx_mode)
                                ? json_string("directory")
                                : json_sprintf("%o %" PRIu64 " %" PRId64 ".%u", st.stx_mode,
                                               (uint64_t)st.stx_size, (int64_t)st.stx_mtime.tv_sec,
                                               st.stx_mtime.tv_nsec));
        }
        return stamps;
}

static bool has_local_entries(GTree *installed, const char *directory) {
        g_autoptr(GPtrArray) names = NULL;

        if (disk_list(directory, &names) < 0)
                return true;
        for (guint i = 0; i < names->len; i++) {
                g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
                if (!g_tree_lookup(installed, path))
                        return true;
        }
        return false;
}

/* A directory with local files does not count, because a service may rewrite those all day. */
static bool any_has_later_ctime(const struct withdrawal *w, const char *service) {
        g_autoptr(GTree) installed = target_installed(service);
        const int64_t since_us = MAX_OF(w->turn_us, target_confirmed_us(service));

        FOR_FILES (f, installed) {
                const int64_t changed_us = disk_ctime_us(f->path);
                if (changed_us > since_us && changed_us <= g_get_real_time() &&
                    !json_object_get(w->loaded, f->path) &&
                    !(S_ISDIR(f->node.mode) && has_local_entries(installed, f->path)))
                        return true;
        }
        return false;
}

void withdrawal_on_survey(struct withdrawal *w, const struct definition *d) {
        /* The service has read its files since the boot. Records of version 1 have no time. */
        if (w->turn_us == 0)
                w->turn_us = g_get_real_time() -
                             (target_confirmed_us(d->name) != 0 ? g_get_monotonic_time() : 0);
        w->loaded = w->loaded ?: stamp_local_changes(d);
}

void withdrawal_on_reload(struct withdrawal *w, const struct definition *d) {
        json_decref(w->loaded);
        w->loaded = stamp_local_changes(d);
        w->has_reloaded = w->loaded != NULL;
}

void withdrawal_on_turn_end(struct withdrawal *w) {
        w->turn_us = g_get_real_time();
}

bool withdrawal_notice(struct withdrawal *w, const struct definition *d, uint64_t request,
                       bool by_ctime) {
        if (request == w->request)
                return false;
        const size_t n_loaded = json_object_size(w->loaded);
        const bool touched = by_ctime && any_has_later_ctime(w, d->name);
        json_auto_t *now = touched || n_loaded > 0 ? stamp_local_changes(d) : NULL;
        const char *path = NULL;
        json_t *stamp = NULL;

        if (!now || (!touched && json_object_size(now) >= n_loaded))
                return false;
        json_object_foreach(now, path, stamp) {
                if (!w->has_reloaded || !json_equal(stamp, json_object_get(w->loaded, path)))
                        return false;
        }
        (void)json_object_clear(w->loaded); /* on standby, no reload follows */
        w->request = request;
        return true;
}

void withdrawal_done(struct withdrawal *w) {
        json_decref(w->loaded);
}
