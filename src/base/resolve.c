/* resolve.c: see base/resolve.h. */
#include "base/resolve.h"

#include "base/io.h"
#include "base/log.h"

#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define SYMLINKS_MAX 40U          /* as Linux */
#define DELETED      " (deleted)" /* ends the target of /proc/self/cwd */

struct resolve_walk {
        struct resolve_options options;
        GString *done; /* the components so far; empty for the root */
        /* The kernel resolves this much of `done`: the working directory, or a link of /proc,
         * whose target may have no path. Only when opening. */
        size_t fixed;
        bool opening;
        GPtrArray *links; /* for the guard; NULL without one */
        char *why;
};

const char *resolve_below(const char *directory, const char *path) {
        size_t n = strlen(directory);

        if (strncmp(path, directory, n) != 0 || (path[n] && path[n] != '/'))
                return NULL;
        return path[n] ? path + n : "/";
}

static errint_t start_at_working_directory(struct resolve_walk *w) {
        char cwd[PATH_MAX];

        if (getcwd(cwd, sizeof(cwd))) {
                g_string_assign(w->done, cwd[1] ? cwd : "");
                return 0;
        }
        if (!w->options.past || errno != ENOENT)
                return -errno;
        /* Unlike $PWD, this cannot be left over from another process. */
        g_autofree char *was = g_file_read_link("/proc/self/cwd", NULL);
        if (!was || !g_str_has_suffix(was, DELETED))
                return -ENOENT;
        g_string_append_len(w->done, was, (gssize)(strlen(was) - strlen(DELETED)));
        return 0;
}

static errint_t may_follow(const struct resolve_walk *w) {
        g_autofree char *parent = g_path_get_dirname(w->done->str);
        char quoted[RESOLVE_WHY / 2];
        struct stat dir;
        struct stat st;

        if (stat(parent, &dir) < 0 || lstat(w->done->str, &st) < 0)
                return -errno;
        if (!resolve_is_shared(dir.st_mode) || st.st_uid == geteuid() || st.st_uid == dir.st_uid)
                return 0;
        (void)snprintf(w->why, RESOLVE_WHY,
                       "refusing to follow the symlink %s, which user %u owns in a sticky, "
                       "world-writable directory; remove it, or name its target instead",
                       log_quote(w->done->str, w->done->len, quoted, sizeof(quoted)), st.st_uid);
        return -EACCES;
}

/* It goes by the letters, as no component that the walk has added is a symlink. */
static char *absolute(const struct resolve_walk *w) {
        return g_canonicalize_filename(w->done->str, nullptr);
}

/* Looks at the last component of w->done. *ret_target is set for a symlink to follow.
 * -ESTALE: it was removed or replaced meanwhile. */
static errint_t examine(struct resolve_walk *w, const char *rest, char **ret_target) {
        const struct resolve_options *o = &w->options;
        const char *path = w->done->str;
        const bool last = rest[w->opening ? 0 : strspn(rest, "/")] == '\0';
        struct statx st;

        if ((last && o->keep_last) || (o->literal && resolve_below(o->literal, path)))
                return 0;
        /* Unlike lstat, this does not wait for the daemon of a mount that hangs. */
        if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, STATX_TYPE, &st) < 0) {
                const int error = errno;
                if (o->past)
                        return error == ENOENT || error == ENOTDIR ? 0 : -error;
                g_autofree char *names = g_strconcat(rest, "/", NULL);
                const bool dots = strstr(names, "/../") || strstr(names, "/./");
                return error == ENOENT && o->missing && !dots ? 0 : -error;
        }
        if (!S_ISLNK(st.stx_mode))
                return S_ISDIR(st.stx_mode) || !rest[0] || o->past ? 0 : -ENOTDIR;
        struct stat proc;
        if (w->opening && lstat("/proc/self", &proc) == 0 &&
            proc.st_dev == makedev(st.stx_dev_major, st.stx_dev_minor)) {
                w->fixed = w->done->len;
                return 0;
        }
        if (o->on_symlink)
                o->on_symlink(o->ctx, path, rest);
        if (w->links)
                g_ptr_array_add(w->links, absolute(w));
        errint_t r = may_follow(w);
        if (r < 0)
                return r == -ENOENT ? -ESTALE : r;
        *ret_target = g_file_read_link(path, NULL);
        return *ret_target ? 0 : -ESTALE;
}

static void ascend(struct resolve_walk *w) {
        if (w->done->len > w->fixed)
                g_string_truncate(w->done, (size_t)(strrchr(w->done->str, '/') - w->done->str));
        else if (w->fixed > 0)
                w->fixed = g_string_append(w->done, "/..")->len;
}

static errint_t walk(struct resolve_walk *w, const char *path) {
        g_autofree char *todo = g_strdup(path);
        unsigned links = 0;

        for (const char *rest = todo; *(rest += strspn(rest, "/"));) {
                g_autofree char *name = g_strndup(rest, strcspn(rest, "/"));
                g_autofree char *target = NULL;
                const size_t parent = w->done->len;
                rest += strlen(name);
                if (strcmp(name, "..") == 0)
                        ascend(w);
                if (strcmp(name, "..") == 0 || strcmp(name, ".") == 0)
                        continue;
                g_string_append_printf(w->done, "/%s", name);
                errint_t r = examine(w, rest, &target);
                while (r == -ESTALE && ++links <= SYMLINKS_MAX)
                        r = examine(w, rest, &target);
                if (r < 0)
                        return r;
                if (!target)
                        continue;
                if (++links > SYMLINKS_MAX)
                        return -ELOOP;
                g_string_truncate(w->done, target[0] == '/' ? 0 : parent);
                w->fixed = MIN_OF(w->fixed, w->done->len);
                char *next = g_strconcat(target, rest, NULL);
                g_free(todo);
                rest = todo = next;
        }
        if (w->done->len == 0 || (w->opening && g_str_has_suffix(todo, "/")))
                g_string_append_c(w->done, '/');
        return path[0] ? 0 : -ENOENT;
}

static errint_t walk_guarded(struct resolve_walk *w, const char *path) {
        const struct resolve_guard guard = w->options.guard;
        g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func(g_free);

        w->links = guard.allows ? links : nullptr;
        const errint_t r = walk(w, path);
        w->links = nullptr;
        if (r < 0 || !guard.allows || links->len == 0)
                return r;
        g_autofree char *end = absolute(w);
        g_ptr_array_add(links, nullptr);
        return guard.allows(guard.ctx, (char **)links->pdata, end, w->why) ? 0 : -EACCES;
}

static errint_t explain(errint_t error, char *why) {
        if (error < 0 && !why[0])
                (void)g_strlcpy(why, strerror(-error), RESOLVE_WHY);
        return error;
}

errint_t resolve_path(const char *path, struct resolve_options options, char **ret,
                      char why[RESOLVE_WHY]) {
        g_autoptr(GString) done = g_string_new(NULL);
        struct resolve_walk w = {.options = options, .done = done, .why = why};
        errint_t r = path[0] == '/' ? 0 : start_at_working_directory(&w);

        why[0] = '\0';
        if (r == 0)
                r = walk_guarded(&w, path);
        if (r == 0)
                *ret = xstrdup(done->str);
        return explain(r, why);
}

/* One component at a time, because the daemon's unit (RestrictSUIDSGID) forbids openat2(2). */
static errint_t open_walked(const struct resolve_walk *w, int flags, mode_t mode, int *ret_fd) {
        g_autofree char *start = w->fixed ? g_strndup(w->done->str, w->fixed) : g_strdup("/");
        g_auto(GStrv) names = g_strsplit(w->done->str + w->fixed, "/", 0);
        const int passing = O_PATH | O_DIRECTORY | O_CLOEXEC;
        cleanup_fd int fd = open(start, names[0] ? passing : flags & ~O_NOFOLLOW, mode);

        for (size_t i = 1; fd >= 0 && names[0] && names[i]; i++) {
                cleanup_fd int parent = steal_fd(&fd);
                fd = openat(parent, names[i][0] ? names[i] : ".",
                            (names[i + 1] ? passing : flags) | O_NOFOLLOW, mode);
                if (fd < 0)
                        return -errno;
        }
        if (fd < 0)
                return -errno;
        *ret_fd = steal_fd(&fd);
        return 0;
}

errint_t resolve_open(const char *path, int flags, mode_t mode, int *ret_fd,
                      char why[RESOLVE_WHY]) {
        return resolve_open_guarded(path, flags, mode, (struct resolve_guard){}, ret_fd, why);
}

errint_t resolve_open_guarded(const char *path, int flags, mode_t mode, struct resolve_guard guard,
                              int *ret_fd, char why[RESOLVE_WHY]) {
        const bool exclusive = (flags & O_CREAT) && (flags & O_EXCL);
        g_autoptr(GString) done = g_string_new(path[0] == '/' ? "" : ".");
        struct resolve_walk w = {.options = {.missing = true,
                                             .keep_last = exclusive || flags & O_NOFOLLOW,
                                             .guard = guard},
                                 .done = done,
                                 .fixed = done->len,
                                 .opening = true,
                                 .why = why};

        why[0] = '\0';
        errint_t r = walk_guarded(&w, path);
        return explain(r < 0 ? r : open_walked(&w, flags | O_CLOEXEC, mode, ret_fd), why);
}

errint_t resolve_read(const char *path, size_t max, char **ret, size_t *ret_len,
                      char why[RESOLVE_WHY]) {
        cleanup_fd int fd = -1;
        errint_t r = resolve_open(path, O_RDONLY | O_NOCTTY, 0, &fd, why);

        return r < 0 ? r : explain(io_read_fd(fd, max, ret, ret_len), why);
}

bool resolve_refuses(const char *path, char why[RESOLVE_WHY]) {
        g_autoptr(GString) done = g_string_new(path[0] == '/' ? "" : ".");
        struct resolve_walk w = {.done = done, .fixed = done->len, .opening = true, .why = why};

        why[0] = '\0';
        return walk(&w, path) < 0 && why[0];
}
