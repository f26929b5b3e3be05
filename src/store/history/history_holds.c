/* history_holds.c: see history_holds.h. */
#include "history_holds.h"

#include "base/env.h"
#include "base/log.h"
#include "store/files.h"

#include <glib.h>
#include <stdatomic.h>
#include <unistd.h>

#define HOLD_MS        (UINT64_C(24) * 3600 * 1000)
#define NO_AGE_SECONDS (UINT64_C(3650) * 86400) /* the most that history_age_max takes */

struct history_holds {
        char *directory;
        GHashTable *deadlines; /* name of the file -> uint64_t, as env_now_ms counts */
        _Atomic bool any;
};

/* False: it was there already. */
static bool add(struct history_holds *h, const char *name) {
        const uint64_t deadline_ms = env_now_ms() + HOLD_MS;

        atomic_store(&h->any, true);
        return g_hash_table_replace(h->deadlines, g_strdup(name),
                                    g_memdup2(&deadline_ms, sizeof(deadline_ms)));
}

struct history_holds *history_holds_load(const char *db) {
        struct history_holds *h = NEW(struct history_holds);

        h->directory = g_strconcat(db, HOLDS_SUFFIX, NULL);
        h->deadlines = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        g_autoptr(GDir) dir = g_dir_open(h->directory, 0, NULL);
        for (const char *name; dir && (name = g_dir_read_name(dir));)
                (void)add(h, name);
        if (atomic_load(&h->any))
                log_warning(
                        "store: a revert is unfinished, so the history is not pruned for a day; "
                        "finish it with the command that it printed");
        return h;
}

void history_holds_free(struct history_holds *h) {
        if (!h)
                return;
        g_hash_table_unref(h->deadlines);
        g_free(h->directory);
        free(h);
}

static errint_t create_file(const struct history_holds *h, const char *name) {
        g_autofree char *file = g_build_filename(h->directory, name, NULL);

        if (mkdir(h->directory, 0700) < 0 && errno != EEXIST)
                return -errno;
        cleanup_fd int fd = open(file, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        errint_t r = fd < 0 ? -errno : io_flush_parent(AT_FDCWD, file);
        return r < 0 ? r : io_flush_parent(AT_FDCWD, h->directory);
}

/* A file that stays, or is back after a power cut, only lapses once more. */
static void remove_file(const struct history_holds *h, const char *name) {
        g_autofree char *file = g_build_filename(h->directory, name, NULL);

        (void)unlink(file);
        (void)rmdir(h->directory); /* fails while it has other holds */
}

bool history_holds_set(struct history_holds *h, const char *path, bool held) {
        g_autofree char *name = g_compute_checksum_for_string(G_CHECKSUM_SHA256, path, -1);
        const bool changed = held ? add(h, name) : g_hash_table_remove(h->deadlines, name);
        errint_t r = held ? create_file(h, name) : 0;

        if (r < 0)
                log_warning("store: cannot write to %s: %s; finish a revert that is interrupted "
                            "before you restart the daemon",
                            h->directory, strerror(-r));
        if (!held && changed)
                remove_file(h, name);
        atomic_store(&h->any, g_hash_table_size(h->deadlines) > 0);
        return changed;
}

void history_holds_expire(struct history_holds *h, uint64_t now_ms) {
        void *name = NULL, *deadline_ms = NULL;
        GHashTableIter holds;

        g_hash_table_iter_init(&holds, h->deadlines);
        while (g_hash_table_iter_next(&holds, &name, &deadline_ms)) {
                if (now_ms < *(const uint64_t *)deadline_ms)
                        continue;
                log_warning("store: a revert was not finished within a day; the history is pruned "
                            "again");
                remove_file(h, name);
                g_hash_table_iter_remove(&holds);
        }
        atomic_store(&h->any, g_hash_table_size(h->deadlines) > 0);
}

struct settings history_holds_limits(const struct history_holds *h, struct settings s) {
        if (atomic_load(&h->any)) {
                s.history_age_max = NO_AGE_SECONDS;
                s.history_versions_max = HISTORY_VERSIONS_MAX;
                s.history_bytes_max += s.tree_size_max;
        }
        return s;
}
