/* browse.c: `coterie repo ls` and `coterie repo cat`: a look into one backup. */
#include "session.h"

#include "base/compare.h"
#include "base/utc.h"
#include "common/command_line.h"
#include "common/progress.h"
#include "common/times.h"
#include "repo/snapshot.h"

#include <inttypes.h>
#include <sys/stat.h>

/* Loads the backup that the second word names, and finds the path of the third. */
static int open_path(struct repo_session *s, struct snapshot **ret, size_t *ret_at) {
        CLEANUP(chunks_freep) struct chunks *search = chunks_new(s->repo, REPO_SYNC_NONE);
        struct backup *b = NULL;
        errint_t r = session_list(s);
        if (r == 0)
                r = backups_find(search, s->backups, s->args->words[1], &b);
        if (r == 0)
                r = snapshot_load(s->chunks, b, ret);
        return r < 0 ? session_fail(s)
                     : session_find_path(s, *ret, s->args->n > 2 ? s->args->words[2] : "/", ret_at);
}

/* --- ls --- */

static const char *type_of(mode_t mode, char *ret_letter) {
        static const struct {
                mode_t mode;
                char letter;
                const char *word;
        } types[] = {{S_IFREG, '-', "file"},      {S_IFDIR, 'd', "directory"},
                     {S_IFLNK, 'l', "symlink"},   {S_IFIFO, 'p', "fifo"},
                     {S_IFCHR, 'c', "character"}, {S_IFBLK, 'b', "block"},
                     {S_IFSOCK, 's', "socket"}};
        size_t i = 0;
        while (i + 1 < ARRAY_LEN(types) && types[i].mode != (mode & S_IFMT))
                i++;
        *ret_letter = types[i].letter;
        return types[i].word;
}

static gboolean show_path(void *path, void *attr, void *list) {
        const struct attr *a = attr;
        char time[UTC_TEXT];
        char mode[8];
        char letter = 0;
        const char *type = type_of(a->mode, &letter);
        (void)snprintf(mode, sizeof(mode), "%04o", a->mode & ALLPERMS);
        if (list) {
                (void)json_array_append_new(
                        list,
                        json_pack("{s:o, s:s, s:s, s:I, s:I, s:I, s:s}", "path", json_escaped(path),
                                  "type", type, "mode", mode, "uid", (json_int_t)a->uid, "gid",
                                  (json_int_t)a->gid, "size", (json_int_t)a->size, "mtime",
                                  utc_text(a->mtime.sec, time)));
                return FALSE;
        }
        cleanup_free char *shown = cli_shown(path);
        (void)printf("%c%s %5u %5u %10" PRIu64 " %s %s\n", letter, mode, a->uid, a->gid, a->size,
                     listed_time(a->mtime.sec, time), shown);
        return FALSE;
}

int repo_command_ls(struct repo_session *s) {
        CLEANUP(snapshot_freep) struct snapshot *snapshot = NULL;
        size_t top = 0;
        int exit = open_path(s, &snapshot, &top);
        if (exit != 0)
                return exit;
        g_autoptr(GTree) sorted = g_tree_new_full(compare_string_keys, NULL, g_free, NULL);
        cleanup_free bool *below = xcalloc(snapshot_paths(snapshot), sizeof(bool));
        for (size_t i = top; i < snapshot_paths(snapshot); i++) {
                const struct snapshot_path *p = snapshot_path(snapshot, i);
                below[i] = i == top || below[p->parent];
                if (below[i] && p->inode)
                        g_tree_insert(sorted, snapshot_path_text(snapshot, i),
                                      (void *)(uintptr_t)&p->inode->image.attr);
        }
        json_auto_t *list = s->cli->json ? json_array() : NULL;
        json_auto_t *result = json_pack("{s:O*}", "paths", list);
        g_tree_foreach(sorted, show_path, list);
        exit = session_report_damage(s, result);
        if (list)
                cli_dump_json(result, stdout, JSON_INDENT(2));
        return exit;
}

/* --- cat --- */

struct printing {
        struct repo *repo;
        uint64_t end;
};

/* Writes zeros for the hole before the data. */
static errint_t print_data(void *ctx, uint64_t offset, const void *p, size_t n) {
        static const char zeros[4096];
        struct printing *out = ctx;
        errint_t r = 0;
        while (out->end < offset && !ferror(stdout) && (r = repo_check_interrupt(out->repo)) == 0)
                out->end += fwrite(zeros, 1, MIN_OF(offset - out->end, sizeof(zeros)), stdout);
        if (r == 0)
                out->end += fwrite(p, 1, n, stdout);
        return r == 0 && ferror(stdout) ? -EPIPE : r;
}

int repo_command_cat(struct repo_session *s) {
        CLEANUP(snapshot_freep) struct snapshot *snapshot = NULL;
        size_t at = 0;
        if (s->cli->json)
                return cli_usage(s->cli, "cat prints the file as it is; leave out --json");
        int exit = open_path(s, &snapshot, &at);
        if (exit != 0)
                return exit;
        const struct snapshot_inode *inode = snapshot_path(snapshot, at)->inode;
        cleanup_free char *shown = cli_shown(s->args->words[2]);
        if (inode && !S_ISREG(inode->image.attr.mode)) {
                char **words = s->args->words;
                g_autofree char *ls =
                        cli_command_line(s->cli, "repo", "ls", words[0], words[1], words[2], NULL);
                return cli_fail(s->cli, CTL_FAILED,
                                "%s is not a regular file; restore it, or list it with `%s`", shown,
                                ls);
        }
        struct printing out = {.repo = s->repo};
        errint_t r = inode ? snapshot_read(snapshot, inode, print_data, &out) : -ENODATA;
        if (r == 0)
                r = print_data(&out, inode->image.attr.size, "", 0);
        if (r == 0 || r == -EPIPE) /* main reports the stream's error */
                return 0;
        if (r != -ENODATA)
                return session_fail(s);
        json_auto_t *unused = json_object();
        (void)session_report_damage(s, unused);
        return cli_fail(s->cli, CTL_FAILED, "%s could not be read in full; see above", shown);
}
