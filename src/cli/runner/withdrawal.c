/* withdrawal.c: see withdrawal.h. */
#include "withdrawal.h"

#include "rollout/differences.h"
#include "rollout/target_disk.h"

#define SEEN_MAX 16384U

enum sign { SIGN_NONE, SIGN_WEAK, SIGN_STRONG };

static void forget(struct withdrawal *w) {
        json_decref(w->seen);
        w->seen = json_object();
        w->is_due = false;
}

/* The boot, an earlier runner and `discard` have also had the service read its files. */
static void follow_other_turns(struct withdrawal *w, const char *service) {
        const int64_t confirmed_us = target_confirmed_us(service);

        if (w->seen && confirmed_us <= w->turn_us)
                return;
        /* Records of version 1 have no time. */
        const int64_t boot_us = g_get_real_time() - (confirmed_us ? g_get_monotonic_time() : 0);
        forget(w);
        w->loaded_us = MAX_OF(boot_us, confirmed_us);
        w->turn_us = MAX_OF(w->loaded_us, target_turn_ended_us(service));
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

static bool is_rewritten(const struct withdrawal *w, const char *path) {
        const struct statx st = disk_stat(path);
        const int64_t written_us =
                st.stx_mtime.tv_sec * G_USEC_PER_SEC + st.stx_mtime.tv_nsec / 1000;

        return !S_ISDIR(st.stx_mode) && written_us > w->turn_us;
}

/* A directory with local files does not count, because a service may rewrite those all day. */
static enum sign find_sign(const struct withdrawal *w, const char *service, GHashTable *differing,
                           bool by_ctime) {
        g_autoptr(GTree) installed = target_installed(service);
        enum sign sign = SIGN_NONE;
        const char *path = NULL;
        json_t *loaded = NULL;

        json_object_foreach(w->seen, path, loaded) {
                if (!g_tree_lookup(installed, path) && !disk_stat(path).stx_mode)
                        sign = MAX_OF(sign, json_is_true(loaded) ? SIGN_STRONG : SIGN_WEAK);
        }
        FOR_FILES (f, installed) {
                if (g_hash_table_contains(differing, f->path))
                        continue;
                const int64_t changed_us = by_ctime ? disk_ctime_us(f->path) : 0;
                const bool touched = changed_us > w->turn_us && changed_us <= g_get_real_time();
                const json_t *seen = json_object_get(w->seen, f->path);
                if (json_is_true(seen) || (touched && (seen || is_rewritten(w, f->path))))
                        return SIGN_STRONG;
                if (touched && sign == SIGN_NONE &&
                    !(S_ISDIR(f->node.mode) && has_local_entries(installed, f->path)))
                        sign = SIGN_WEAK;
        }
        return sign;
}

/* Whether a turn would load the change for the first time, or replace it. */
static bool forbids_turn(const struct withdrawal *w, const struct difference *x) {
        g_autofree char *parent = g_path_get_dirname(x->path);

        if (x->source == 0)
                return true;
        if (x->kind != DIFFERENCE_REMOVED)
                return disk_ctime_us(x->path) > w->loaded_us;
        return !json_is_true(json_object_get(w->seen, x->path)) &&
               disk_ctime_us(parent) > w->loaded_us;
}

bool withdrawal_on_survey(struct withdrawal *w, const char *service, const GArray *differences) {
        g_autoptr(GHashTable) differing = g_hash_table_new(g_str_hash, g_str_equal);
        bool is_safe = true, by_ctime = true;

        follow_other_turns(w, service);
        FOR_DIFFERENCES (x, differences) {
                /* `chown -R` also sets the ctime of the files that it leaves as they are. */
                if (x->kind == DIFFERENCE_ACCESS && disk_ctime_us(x->path) > w->turn_us &&
                    !S_ISDIR(disk_stat(x->path).stx_mode))
                        by_ctime = false;
                if (x->kind != DIFFERENCE_REPLACED)
                        (void)g_hash_table_add(differing, x->path);
                if (x->kind <= DIFFERENCE_NEW && forbids_turn(w, x))
                        is_safe = false;
                if (x->kind <= DIFFERENCE_NEW && !json_object_get(w->seen, x->path) &&
                    json_object_size(w->seen) < SEEN_MAX)
                        (void)json_object_set_new_nocheck(w->seen, x->path, json_false());
        }
        const enum sign sign = find_sign(w, service, differing, by_ctime);
        w->is_due = is_safe && sign != SIGN_NONE;
        return !is_safe && sign == SIGN_STRONG;
}

void withdrawal_on_reload(struct withdrawal *w, const struct definition *d) {
        TARGET_CHANGES(changes);

        g_free(target_changes_read(d, true, &changes)); /* the survey reports a problem */
        forget(w);
        w->loaded_us = g_get_real_time();
        FOR_CHANGES (c, &changes)
                if (!c->excluded)
                        (void)json_object_set_new_nocheck(w->seen, c->path, json_true());
}

void withdrawal_on_turn_end(struct withdrawal *w, const char *service) {
        target_note_turn_end(service);
        w->turn_us = g_get_real_time();
}

bool withdrawal_notice(struct withdrawal *w, uint64_t request) {
        if (!w->is_due || request == w->request)
                return false;
        forget(w); /* on standby, no reload follows */
        w->request = request;
        return true;
}

void withdrawal_done(struct withdrawal *w) {
        json_decref(w->seen);
}
