/* withdrawal.c: see withdrawal.h. */
#include "withdrawal.h"

#include "rollout/differences.h"
#include "rollout/target_disk.h"

#define SEEN_MAX 16384U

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

/* For an installed path that does not differ now. */
static bool was_put_back(const struct withdrawal *w, const char *path) {
        const json_t *seen = json_object_get(w->seen, path);
        const struct statx st = disk_stat(path);
        const struct statx_timestamp t = seen ? st.stx_ctime : st.stx_mtime;
        const int64_t us = t.tv_sec * G_USEC_PER_SEC + t.tv_nsec / 1000;

        return json_is_true(seen) ||
               ((seen || !S_ISDIR(st.stx_mode)) && us > w->turn_us && us <= g_get_real_time());
}

static bool needs_reload(const struct withdrawal *w, const char *service, GHashTable *differing) {
        g_autoptr(GTree) installed = target_installed(service);
        const char *path = NULL;
        json_t *loaded = NULL;

        json_object_foreach(w->seen, path, loaded) {
                if (json_is_true(loaded) && !g_tree_lookup(installed, path) &&
                    !disk_stat(path).stx_mode)
                        return true;
        }
        FOR_FILES (f, installed)
                if (!g_hash_table_contains(differing, f->path) && was_put_back(w, f->path))
                        return true;
        return false;
}

/* Whether a turn would load the change for the first time, or replace it. */
static bool forbids_turn(const struct withdrawal *w, const struct difference *x) {
        return x->source == 0 ||
               (x->kind == DIFFERENCE_REMOVED ? !json_is_true(json_object_get(w->seen, x->path))
                                              : disk_ctime_us(x->path) > w->loaded_us);
}

bool withdrawal_on_survey(struct withdrawal *w, const char *service, const GArray *differences) {
        g_autoptr(GHashTable) differing = g_hash_table_new(g_str_hash, g_str_equal);
        bool is_safe = true;

        follow_other_turns(w, service);
        FOR_DIFFERENCES (x, differences) {
                if (x->kind != DIFFERENCE_REPLACED)
                        (void)g_hash_table_add(differing, x->path);
                if (x->kind <= DIFFERENCE_NEW && forbids_turn(w, x))
                        is_safe = false;
                if (x->kind <= DIFFERENCE_NEW && !json_object_get(w->seen, x->path) &&
                    json_object_size(w->seen) < SEEN_MAX)
                        (void)json_object_set_new_nocheck(w->seen, x->path, json_false());
        }
        const bool needed = needs_reload(w, service, differing);
        w->is_due = needed && is_safe;
        return needed && !is_safe;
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
