/* sweep.c: see sweep.h. */
#include "sweep.h"

#include "base/env.h"
#include "repo/chunk_set.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define RANDOM_DIGITS 16u
#define TRASH_SUFFIX  ".trash"
#define TRASH_FILE    "/chunk" /* the only name in a trash directory */
#define TRASH_TRIES   1000u

struct sweep {
        struct repo *repo;
        bool dry_run;
        struct prune_result *result;
        const struct chunk_set *used;
        char trash[sizeof("tmp/" TRASH_SUFFIX) + RANDOM_DIGITS];
        bool has_trash;
};

static bool is_temporary(const char *name, const char *suffix) {
        return strspn(name, "0123456789abcdef") == RANDOM_DIGITS &&
               strcmp(name + RANDOM_DIGITS, suffix) == 0;
}

static bool is_gone(errint_t error) {
        return error == -ENOENT || error == -ESTALE;
}

static bool is_full(errint_t error) {
        return error == -ENOSPC || error == -EDQUOT;
}

/* Leaves no line. */
static errint_t unlink_path(const struct repo *r, const char *path, int flags) {
        cleanup_fd int dir = repo_parent(r, path, &path);
        errint_t error = dir < 0 ? dir : unlinkat(dir, path, flags) < 0 ? -errno : 0;
        return is_gone(error) ? 0 : error;
}

/* Its sweep may refill it between the two calls. Leaves no line. */
static errint_t remove_trash(const struct repo *r, const char *path) {
        g_autofree char *file = g_strconcat(path, TRASH_FILE, NULL);
        errint_t error = 0;
        for (unsigned i = 0; i < TRASH_TRIES; i++) {
                (void)unlink_path(r, file, 0); /* if it stays, so does the directory */
                error = unlink_path(r, path, AT_REMOVEDIR);
                if (error == 0)
                        break;
        }
        return error;
}

static errint_t stop_sweep(void *ctx, const char *dir, const char *name, uint64_t ino) {
        g_autofree char *path = g_build_filename(dir, name, NULL);
        (void)ino;
        errint_t error = is_temporary(name, TRASH_SUFFIX) ? remove_trash(ctx, path) : 0;
        return error < 0 ? repo_fail_at(ctx, error, "remove", path) : 0;
}

errint_t sweep_protect(struct repo *r, const struct index *x) {
        errint_t error = repo_each_entry(r, "tmp", stop_sweep, r);
        for (size_t i = 0; error == 0 && index_nth(x, i); i++) {
                char path[CHUNK_PATH];
                error = repo_check_exists(r, chunk_path(&index_nth(x, i)->id, path));
                if (is_gone(error))
                        return repo_fail(r, error, "%s has disappeared; " REPO_PRUNED_MEANWHILE,
                                         path);
                if (error < 0)
                        return repo_fail_at(r, error, "open", path);
        }
        return error;
}

/* --- sweeping --- */

errint_t sweep_file(struct repo *r, const char *path, bool dry_run, struct prune_result *result) {
        struct stat st;
        const char *name = NULL;
        cleanup_fd int dir = repo_parent(r, path, &name);
        if (dir < 0)
                return is_gone(dir) ? 0 : repo_fail_at(r, dir, "remove", path);
        if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
            (!dry_run && unlinkat(dir, name, 0) < 0))
                return is_gone(-errno) ? 0 : repo_fail_at(r, -errno, "remove", path);
        result->bytes += (uint64_t)st.st_size;
        return 0;
}

static errint_t sweep_temporary(void *ctx, const char *dir, const char *name, uint64_t ino) {
        struct sweep *s = ctx;
        g_autofree char *path = g_build_filename(dir, name, NULL);
        if (is_temporary(name, ""))
                return sweep_file(s->repo, path, s->dry_run, s->result);
        return s->dry_run || strcmp(path, s->trash) == 0 ? 0 : stop_sweep(s->repo, dir, name, ino);
}

/* On a full disk it succeeds without one. -ECANCELED, without a line: it was removed at once. */
static errint_t make_trash(struct sweep *s) {
        errint_t error = repo_make_directory(s->repo, "tmp");
        if (error == 0)
                error = repo_make_directory(s->repo, s->trash);
        s->has_trash = error == 0;
        if (is_gone(error))
                return -ECANCELED;
        return error == 0 || is_full(error) ? 0 : repo_fail_at(s->repo, error, "create", s->trash);
}

/* -ECANCELED, without a line: another command has removed the trash or the chunk. */
static errint_t discard(struct sweep *s, const char *path) {
        g_autofree char *target = g_strconcat(s->trash, TRASH_FILE, NULL);
        const char *from = NULL;
        const char *to = NULL;
        cleanup_fd int dir = repo_parent(s->repo, path, &from);
        cleanup_fd int trash = dir < 0 ? dir : repo_parent(s->repo, target, &to);
        errint_t error = trash < 0 ? trash : renameat(dir, from, trash, to) < 0 ? -errno : 0;
        if (is_full(error)) /* as without a trash */
                return sweep_file(s->repo, path, false, s->result);
        if (error < 0)
                return is_gone(error) ? -ECANCELED : repo_fail_at(s->repo, error, "remove", path);
        return sweep_file(s->repo, target, false, s->result);
}

/* A disk without room for the trash has none for a new index either. So chunks are unlinked
 * directly until there is room; then -ERESTART, without a line, has the indexes read again. */
static errint_t sweep_chunk(void *ctx, const struct repo_id *id, uint64_t ino) {
        struct sweep *s = ctx;
        char path[CHUNK_PATH];
        (void)ino;
        if (chunk_set_find(s->used, id) != SIZE_MAX)
                return 0;
        if (!s->dry_run && !s->has_trash) {
                errint_t error = make_trash(s);
                if (error < 0 || s->has_trash)
                        return error < 0 ? error : -ERESTART;
        }
        (void)chunk_path(id, path);
        errint_t r =
                s->has_trash ? discard(s, path) : sweep_file(s->repo, path, s->dry_run, s->result);
        s->result->chunks += r == 0;
        return r;
}

static errint_t find_used(const struct sweep *s, struct chunk_set *used) {
        g_autoptr(GArray) backups = s->dry_run ? g_array_ref(s->result->backups) : NULL;
        errint_t r = 0;
        if (!backups) {
                /* A change ends the caching of the listing, as by sshfs. Not all may make it. */
                (void)utimensat(repo_fd(s->repo), "backups", NULL, AT_SYMLINK_NOFOLLOW);
                r = backups_list(s->repo, &backups);
        }
        for (guint i = 0; r == 0 && i < backups->len; i++)
                if (!s->dry_run || s->result->reasons[i] != 0)
                        r = chunk_set_add_backup(used, s->repo, backup_at(backups, i));
        return r;
}

static errint_t sweep_once(struct sweep *s, struct chunks *c) {
        CLEANUP(chunk_set_freep) struct chunk_set *used = chunk_set_new();
        errint_t r = repo_each_entry(s->repo, "tmp", sweep_temporary, s);
        if (r == 0)
                r = find_used(s, used);
        s->used = used;
        if (r == 0)
                r = chunks_each(c, sweep_chunk, s);
        s->used = NULL;
        return r;
}

errint_t sweep(struct chunks *c, bool dry_run, struct prune_result *result) {
        struct sweep s = {.repo = chunks_repo(c), .dry_run = dry_run, .result = result};
        (void)snprintf(s.trash, sizeof(s.trash), "tmp/%016" PRIx64 TRASH_SUFFIX,
                       env_random64(env_system()));
        errint_t r = dry_run ? 0 : make_trash(&s);
        if (r == 0)
                r = sweep_once(&s, c);
        if (r == -ERESTART)
                r = sweep_once(&s, c);
        if (s.has_trash)
                (void)remove_trash(s.repo, s.trash); /* or else the next command does */
        if (r != -ECANCELED)
                return r;
        repo_warn(s.repo, "another machine is using the repository; the remaining unused chunks "
                          "are left for the next prune");
        return 0;
}
