/* export.c: `coterie repo export` and `coterie repo import`. */
#include "session.h"

#include "base/io.h"
#include "base/resolve.h"
#include "common/interrupt.h"
#include "common/output.h"
#include "common/progress.h"
#include "repo/export.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

static char *stream_name(const char *path, const char *dash) {
        return strcmp(path, "-") == 0 ? xstrdup(dash) : cli_shown(path);
}

static errint_t open_stream(const char *path, int flags, struct resolve_guard guard, int dash,
                            int *ret, char why[RESOLVE_WHY]) {
        if (strcmp(path, "-") != 0)
                return resolve_open_guarded(path, flags | O_NOCTTY, 0600, guard, ret, why);
        *ret = dup(dash);
        (void)g_strlcpy(why, strerror(errno), RESOLVE_WHY);
        return *ret < 0 ? -EBADF : 0;
}

/* Filesystems, partition tables and volume managers leave their marks in the first mebibyte. */
static bool may_hold_data(const char *device) {
        cleanup_fd int fd = open(device, O_RDONLY | O_CLOEXEC);
        cleanup_free char *start = xcalloc(MIB, 1);
        return fd < 0 || read(fd, start, MIB) < 0 || start[0] != 0 ||
               memcmp(start, start + 1, MIB - 1) != 0;
}

int stream_target_open(const struct cli *cli, const char *target, bool overwrite, int *ret,
                       bool *ret_created) {
        cleanup_free char *name = stream_name(target, "standard output");
        struct stat st;
        bool dash = strcmp(target, "-") == 0;
        struct stat own = {0};
        bool exists = dash || lstat(target, &own) == 0;
        st = own;
        if (!dash && exists && (S_ISLNK(own.st_mode) || S_ISFIFO(own.st_mode)) && own.st_uid != 0 &&
            own.st_uid != geteuid())
                return cli_fail(
                        cli, CTL_FAILED,
                        "%s is another user's symlink or FIFO; if you trust it, give - and redirect the output there",
                        name);
        if (S_ISLNK(own.st_mode))
                exists = stat(target, &st) == 0;
        if (!dash && exists && S_ISREG(st.st_mode))
                return cli_fail(cli, CTL_FAILED, "%s already exists; choose another name", name);
        if (!dash && exists && S_ISBLK(st.st_mode) && !overwrite && may_hold_data(target))
                return cli_fail(cli, CTL_FAILED,
                                "%s is not blank; use --overwrite to destroy its contents", name);
        interrupt_breaks_calls();
        /* O_EXCL also keeps a block device from being opened while it is mounted. */
        int flags = !exists ? O_CREAT | O_EXCL : !dash && S_ISBLK(st.st_mode) ? O_EXCL : 0;
        flags |= S_ISLNK(own.st_mode) ? 0 : O_NOFOLLOW;
        char why[RESOLVE_WHY];
        cleanup_fd int fd = -1;
        if (open_stream(target, O_WRONLY | flags, cli->write_guard, STDOUT_FILENO, &fd, why) < 0)
                return cli_fail(cli, CTL_FAILED, "cannot write to %s: %s", name, why);
        struct stat now;
        if (!dash && exists &&
            (fstat(fd, &now) < 0 || now.st_ino != st.st_ino || now.st_uid != st.st_uid))
                return cli_fail(cli, CTL_FAILED, "another process replaced %s; try again", name);
        if (isatty(fd))
                return cli_fail(cli, CTL_USAGE,
                                "%s is a terminal; name a file, or redirect the output", name);
        (void)signal(SIGPIPE, SIG_IGN);
        *ret = steal_fd(&fd);
        *ret_created = !exists;
        return 0;
}

static json_t *counts_json(const struct export_counts *c) {
        return json_pack("{s:I, s:I, s:I}", "backups", (json_int_t)c->backups, "chunks",
                         (json_int_t)c->chunks, "bytes", (json_int_t)c->stream.bytes);
}

/* Removes from the list what cannot be exported. Returns 0 unless that is a fault. */
static int choose_backups(struct repo_session *s) {
        CLEANUP(chunks_freep) struct chunks *search = chunks_new(s->repo, REPO_SYNC_NONE);
        int exit = 0;
        for (guint i = s->backups->len; i-- > 0;) {
                const struct backup *b = backup_at(s->backups, i);
                if (backup_is_whole(search, b))
                        continue;
                if (b->confirmed) {
                        (void)backup_fail(s->repo, b);
                        exit = session_fail(s);
                } else {
                        backup_warn_skipped(s->repo, b);
                }
                (void)g_array_remove_index(s->backups, i);
        }
        return exit;
}

static errint_t write_stream(struct repo_session *s, int fd, const char *name,
                             struct export_counts *counts) {
        CLEANUP(stream_writer_freep)
        struct stream_writer *w =
                stream_writer_new(fd, arg_number(s->args, "--commit-bytes"), interrupted);
        progress_step(s->cli, "exporting", 0, PROGRESS_BYTES);
        errint_t r = repo_check_interrupt(s->repo);
        if (r == 0)
                r = repo_export(s->chunks, s->backups, w, name, counts);
        if (close(fd) < 0 && r == 0)
                r = repo_fail(s->repo, -errno, "cannot write to %s: %s", name, strerror(errno));
        return r;
}

static bool is_new_file(const char *target) {
        struct stat st;
        return strcmp(target, "-") != 0 && lstat(target, &st) < 0;
}

int repo_command_export(struct repo_session *s) {
        const char *target = s->args->words[1];
        cleanup_free char *name = stream_name(target, "standard output");
        struct export_counts c = {0};
        CLEANUP(output_done) struct io_file file = {0};
        bool created = false;
        int fd = -1;

        if (session_list(s) < 0)
                return session_fail(s);
        int exit = is_new_file(target)
                           ? output_begin(s->cli, &file, target,
                                          (struct io_options){.exclusive = true},
                                          "; choose another name")
                           : stream_target_open(s->cli, target, arg_given(s->args, "--overwrite"),
                                                &fd, &created);
        if (exit != 0)
                return exit;
        interrupt_breaks_calls(); /* in place of output_begin's handler, which ends the process */
        exit = choose_backups(s);
        if (write_stream(s, file.open ? dup(file.fd) : fd, name, &c) < 0)
                return session_fail(s);
        if (file.open && output_commit(s->cli, &file, target) != 0)
                return CTL_FAILED;
        json_t *result = counts_json(&c);
        (void)json_object_set_new(result, "commits", json_integer((json_int_t)c.stream.commits));
        if (session_report_damage(s, result) != 0)
                exit = CTL_FAILED;
        session_print(s, strcmp(target, "-") == 0 ? stderr : stdout, result,
                      "exported %s to %s: %s, %s", counted(c.backups, "backup", "backups").text,
                      name, counted_bytes(c.stream.bytes).text,
                      counted(c.stream.commits, "commit", "commits").text);
        return exit;
}

int repo_command_import(struct repo_session *s) {
        const char *source = s->args->words[1];
        cleanup_free char *name = stream_name(source, "standard input");
        interrupt_breaks_calls();
        cleanup_fd int fd = -1;
        char why[RESOLVE_WHY];
        struct export_counts c = {0};
        struct stat st;

        if (open_stream(source, O_RDONLY, (struct resolve_guard){}, STDIN_FILENO, &fd, why) < 0)
                return cli_fail(s->cli, CTL_FAILED, "cannot read %s: %s", name, why);
        if (isatty(fd))
                return cli_fail(s->cli, CTL_USAGE,
                                "%s is a terminal; name a file, or redirect the input", name);
        CLEANUP(stream_reader_freep)
        struct stream_reader *reader = stream_reader_new(fd, interrupted);
        progress_step(s->cli, "importing",
                      fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0,
                      PROGRESS_BYTES);
        errint_t r = repo_import(s->chunks, reader, name, &c);
        int exit = r < 0 ? session_fail(s) : 0;
        if (r < 0 && c.backups == 0)
                return exit;

        json_t *result = counts_json(&c);
        (void)json_object_update_new(
                result, json_pack("{s:I, s:I, s:b, s:I}", "present", (json_int_t)c.present,
                                  "incomplete", (json_int_t)c.incomplete, "cut_short", c.cut_short,
                                  "damaged_places", (json_int_t)c.stream.damaged));
        if (r == 0 && session_report_damage(s, result) != 0)
                exit = CTL_FAILED;
        session_print(
                s, stdout, result, "imported %s from %s%s%s",
                counted(c.backups, "backup", "backups").text, name, c.present ? "; " : "",
                c.present ? counted(c.present, "was already present", "were already present").text
                          : "");
        if (c.stream.damaged > 0 || c.incomplete > 0)
                return cli_fail(
                        s->cli, CTL_FAILED, "%s is damaged%s; %s", name,
                        c.cut_short ? ", and its end is missing" : "",
                        c.incomplete > 0
                                ? counted(c.incomplete, "backup is incomplete or lost",
                                          "backups are incomplete or lost")
                                          .text
                                : "check with `coterie repo list DIR` that no backup is missing");
        if (c.cut_short)
                return cli_fail(
                        s->cli, CTL_FAILED,
                        "%s is truncated after %s; every complete backup before that was imported",
                        name, counted_bytes(c.stream.bytes).text);
        return exit;
}
