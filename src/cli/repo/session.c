/* session.c: see session.h. */
#include "session.h"

#include "base/text.h"
#include "base/utc.h"
#include "common/command_line.h"
#include "common/progress.h"
#include "repo/damage.h"
#include "txn/tree_path.h"

#include <inttypes.h>
#include <stdarg.h>

int session_fail(const struct repo_session *s) {
        progress_end();
        return cli_fail(s->cli, CTL_FAILED, "%s", repo_error(s->repo));
}

errint_t session_list(struct repo_session *s) {
        return s->backups ? 0 : backups_list(s->repo, &s->backups);
}

void session_print(const struct repo_session *s, FILE *f, json_t *result, const char *format, ...) {
        va_list ap;
        progress_end();
        va_start(ap, format);
        g_autofree char *text = g_strdup_vprintf(format, ap);
        va_end(ap);
        g_autofree char *completed = cli_message(s->cli, text);
        if (s->cli->json)
                cli_dump_json(result, f, JSON_INDENT(2));
        else
                (void)fprintf(f, "%s\n", completed); /* main checks the stream */
        json_decref(result);
}

const char *backup_tree_text(const struct backup *b, char buf[TREE_TEXT]) {
        (void)snprintf(buf, TREE_TEXT, "%016" PRIx64, b->info.tree);
        return b->info.tree != 0 ? buf : "-";
}

json_t *backup_json(const struct backup *b) {
        char time[UTC_TEXT];
        char digest[HASH128_TEXT];
        char tree[TREE_TEXT];
        hash128_text(b->info.digest, digest);
        json_t *o = json_pack("{s:s, s:s, s:o, s:I, s:I, s:s, s:I, s:I, s:b}", "id", b->name,
                              "time", utc_text(b->info.time.sec, time), "host",
                              json_escaped(b->info.host), "epoch", (json_int_t)b->info.pos.epoch,
                              "sequence", (json_int_t)b->info.pos.seq, "digest", digest, "inodes",
                              (json_int_t)b->info.inodes, "bytes", (json_int_t)b->info.bytes,
                              "synced", b->confirmed);
        if (b->info.tree != 0)
                (void)json_object_set_new(o, "tree", json_string(backup_tree_text(b, tree)));
        if (b->info.name[0])
                (void)json_object_set_new(o, "name", json_string(b->info.name));
        if (b->info.config_bytes > 0)
                (void)json_object_set_new(o, "node_config", json_true());
        json_auto_t *marks = json_array();
        for (enum backup_mark mark = 0; mark < BACKUP_MARKS; mark++)
                if (b->marks & 1u << mark)
                        (void)json_array_append_new(marks, json_string(backup_mark_name(mark)));
        if (b->marks != 0)
                (void)json_object_set(o, "marks", marks);
        return o;
}

struct counted counted_bytes(uint64_t n) {
        struct counted c = {0};
        cli_bytes(n, c.text, sizeof(c.text));
        return c;
}

struct path_list {
        json_t *json;
        bool print;
};

static gboolean list_path(void *path, void *value, void *ctx) {
        struct path_list *list = ctx;
        cleanup_free char *shown = cli_shown(path);
        (void)value;
        (void)json_array_append_new(list->json, json_escaped(path));
        if (list->print)
                (void)fprintf(stderr, "  %s\n", shown);
        return FALSE;
}

static json_t *report_chunk(const struct repo_session *s, const struct damage *d) {
        g_autoptr(GString) names = g_string_new("");
        struct path_list paths = {.json = json_array(), .print = !s->cli->json};
        json_t *backups = json_array();
        char id[REPO_ID_TEXT];

        for (guint i = 0; i < d->backups->len; i++) {
                const struct backup *b = g_ptr_array_index(d->backups, i);
                g_string_append_printf(names, "%s%.8s", i > 0 ? ", " : "", b->name);
                (void)json_array_append_new(backups, json_string(b->name));
        }
        (void)cli_fail(s->cli, CTL_FAILED, "chunk %s is %s; needed by %s %s%s",
                       repo_id_text(&d->chunk, id), d->fault,
                       d->backups->len == 1 ? "backup" : "backups", names->str,
                       g_tree_nnodes(d->paths) == 0
                               ? " for settings or the cluster log, which only restore --db uses, "
                                 "or for the node's configuration"
                       : paths.print ? " for:"
                                     : "");
        g_tree_foreach(d->paths, list_path, &paths);
        return json_pack("{s:s, s:s, s:o, s:o}", "chunk", id, "fault", d->fault, "backups", backups,
                         "paths", paths.json);
}

int session_report_damage(struct repo_session *s, json_t *result) {
        g_autoptr(GPtrArray) report = NULL;
        json_t *list = json_array();
        (void)json_object_set_new(result, "damaged", list);
        if (chunks_faults(s->chunks) == 0)
                return 0;
        progress_step(s->cli, "finding the affected paths", 0, PROGRESS_SHARE);
        if (session_list(s) < 0 || damage_report(s->chunks, s->backups, &report) < 0)
                return session_fail(s);
        progress_end();
        for (guint i = 0; i < report->len; i++)
                (void)json_array_append_new(list, report_chunk(s, g_ptr_array_index(report, i)));
        return cli_fail(
                s->cli, CTL_FAILED,
                "%s; `coterie repo backup DIR` rewrites those that the tree still has, and `coterie repo import DIR SOURCE` those of an export",
                counted(report->len, "bad chunk", "bad chunks").text);
}

struct txn_node session_node_of(const struct repo_session *s, const struct snapshot *snapshot,
                                const struct snapshot_inode *inode) {
        const struct attr *a = &inode->image.attr;
        struct txn_node node = {.mode = a->mode,
                                .uid = a->uid,
                                .gid = a->gid,
                                .rdev = a->rdev,
                                .atime = a->atime,
                                .mtime = a->mtime,
                                .xattrs = inode->image.xattrs,
                                .xattrs_len = inode->image.xattrs_len};

        if (arg_given(s->args, "--owner-names")) {
                struct owners *owners = snapshot_index(snapshot)->owners;
                node.uid = owners_translate(owners, false, node.uid);
                node.gid = owners_translate(owners, true, node.gid);
        }
        return node;
}

struct lookup {
        const struct snapshot *snapshot;
        size_t at;
};

static bool has_path(void *lookup, const char *path) {
        struct lookup *l = lookup;

        return snapshot_find(l->snapshot, path, &l->at) == 0;
}

int session_find_path(const struct repo_session *s, const struct snapshot *snapshot,
                      const char *argument, size_t *ret_at) {
        struct lookup l = {.snapshot = snapshot};

        if (!has_path(&l, argument)) { /* only then is the daemon worth waiting for */
                g_autofree char *error = g_strdup(repo_error(s->repo));
                g_autofree char *mountpoint = tree_mount_guess(s->cli);
                if (!tree_path_find(mountpoint, argument, has_path, &l)) {
                        g_autofree char *hint = tree_path_hint(argument);
                        cleanup_free char *shown = cli_shown(mountpoint);
                        progress_end();
                        return cli_fail(s->cli, CTL_FAILED, "%s%s%s", error,
                                        hint[0] ? hint
                                                : "; paths begin at the root of the tree, or with ",
                                        hint[0] ? "" : shown);
                }
        }
        *ret_at = l.at;
        return 0;
}
