/* output.c: see output.h. */
#include "output.h"

#include "interrupt.h"

#include <glib.h>
#include <unistd.h>

static bool matches(const char *pattern, const char *name) {
        return g_regex_match_simple(pattern, name, G_REGEX_RAW, 0);
}

/* The first colon is that of 10:30 or -9:30, not of nas2:22, nas-1:2026 or 10.0.0.12:22. After an
 * @, a year must precede it. */
static bool has_time_of_day(const char *name) {
        return matches("^[^/:]*([01][0-9]|2[0-3]|(?<![[:alnum:]])[0-9]):[0-5][0-9](?![0-9])",
                       name) &&
               !matches("^([0-9]{1,3}[.]){3}[0-9]{1,3}:|^[^/:]*@(?![^:]*[0-9]{4})", name);
}

/* As for scp, a colon before the first slash ends a host or a scheme. */
static bool looks_remote(const char *name, enum output_kind kind) {
        return matches("^[^/]*:", name) && !has_time_of_day(name) &&
               (kind == OUTPUT_REPOSITORY || matches("^[^/]*:/|^[^/:]*@", name));
}

int output_check_local(const struct cli *cli, const char *path, enum output_kind kind) {
        if (!path || !looks_remote(path, kind))
                return 0;
        g_autofree char *first = g_strndup(path, strcspn(path, "/"));
        /* A directory "host:" may be left from a mistake, so it does not make all below it local.
         */
        if (g_file_test(g_str_has_suffix(first, ":") ? path : first, G_FILE_TEST_EXISTS))
                return 0;
        cleanup_free char *shown = cli_shown(path);
        return cli_fail(cli, CTL_FAILED,
                        "%s looks like a remote location, which is not supported; mount it and "
                        "give that path, or pipe `coterie %s` to ssh; for a local path, put ./ "
                        "before it",
                        shown, kind == OUTPUT_REPOSITORY ? "repo export DIR -" : "dump -");
}

int output_begin(const struct cli *cli, struct io_file *f, const char *path,
                 struct io_options options, const char *remedy) {
        g_autofree char *parent = g_path_get_dirname(path);
        const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
        char why[RESOLVE_WHY];
        cleanup_fd int dir = -1;
        struct stat st;

        if (resolve_open_guarded(parent, O_PATH | O_DIRECTORY, 0, cli->write_guard, &dir, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, why);
        if (options.exclusive && fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) == 0)
                return cli_fail(cli, CTL_FAILED, "%s already exists%s", path, remedy);
        errint_t r = io_file_begin(f, dir, name[0] ? name : ".", options);
        if (r == -EBUSY)
                return cli_fail(cli, CTL_FAILED, "another command is writing %s" IO_PARTIAL, path);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, strerror(-r));
        interrupt_removes_at(f->dir, f->temporary);
        return 0;
}

int output_commit(const struct cli *cli, struct io_file *f, const char *path) {
        errint_t r = io_file_commit(f);

        interrupt_removes_at(-1, NULL);
        return r == 0 ? 0
                      : cli_fail(cli, CTL_FAILED, "%s%s: %s", path,
                                 f->named ? " was written, but its directory cannot be flushed"
                                          : "",
                                 strerror(-r));
}

void output_done(struct io_file *f) {
        interrupt_removes_at(-1, NULL);
        io_file_done(f);
}

errint_t scratch_enter(struct scratch *s, int parent, const char *name) {
        const struct inode_spec spec = {.attr = {.mode = S_IFDIR, .uid = geteuid()}};
        struct inode_id id = INODE_NONE;
        errint_t r = inode_create(parent, name, &spec, &id);

        if (r < 0)
                return r;
        cleanup_fd int fd = inode_open(parent, name, O_PATH | O_DIRECTORY, id);
        /* It fails if the caller may not search it; then no relative path works anyway. */
        *s = (struct scratch){parent, open(".", O_PATH | O_CLOEXEC), xstrdup(name)};
        return fd < 0 ? fd : fchdir(fd) < 0 ? -errno : 0;
}

void scratch_leave(struct scratch *s) {
        if (!s->name)
                return;
        (void)!fchdir(s->previous);
        (void)unlinkat(s->parent, s->name, AT_REMOVEDIR); /* else the files in it tell why */
        cleanup_fdp_(&s->previous);
        free(steal_pointer(&s->name));
}

/* Whether the tree has the path that the pattern's first `len` bytes spell, in either reading. */
static bool names_existing_path(const struct cli *cli, const char *pattern, size_t len) {
        json_auto_t *status =
                cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});
        const char *mountpoint = cli_text(status, "mountpoint");
        g_autofree char *path = g_strndup(pattern, len);
        g_autofree char *rooted = g_strconcat(mountpoint, path, NULL);

        return status && path[0] == '/' &&
               (access(rooted, F_OK) == 0 ||
                (g_str_has_prefix(path, mountpoint) && access(path, F_OK) == 0));
}

/* Such a pattern would protect none of the names that its user has listed. */
static bool may_be_list(const struct cli *cli, const char *pattern, enum pattern_syntax syntax) {
        const char *separator = pattern_last_separator(pattern, syntax);

        return separator &&
               !names_existing_path(cli, pattern, (size_t)(strchrnul(separator, '/') - pattern));
}

int cli_check_pattern(const struct cli *cli, const char *text, enum pattern_syntax syntax) {
        cleanup_free char *shown = cli_shown(text);
        const char *mistake = pattern_mistake(text, syntax);
        g_auto(GStrv) patterns = g_strsplit(text, ",", syntax == PATTERN_LIST ? -1 : 1);

        if (mistake)
                return cli_fail(cli, CTL_USAGE, "%s: %s", shown, mistake);
        for (char **p = patterns; *p && syntax != PATTERN_EXCLUDE; p++)
                if (may_be_list(cli, *p, syntax))
                        return cli_fail(
                                cli, CTL_USAGE,
                                "%s: %s, or put a backslash before it if it is part of a name",
                                shown,
                                syntax == PATTERN_RULE
                                        ? "a space, comma, ; or | does not separate patterns here; give each by itself"
                                        : "a space, ; or | does not separate patterns; use a comma");
        return 0;
}
