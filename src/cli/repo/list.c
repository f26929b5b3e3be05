/* list.c: `coterie repo list`, `diff`, `prune` and `forget`: the commands that show backups. */
#include "session.h"

#include "archive/image.h"
#include "common/consent.h"
#include "common/progress.h"
#include "common/times.h"
#include "repo/diff.h"

#include <inttypes.h>

static void add_row(struct table *t, const struct backup *b, const char *detail) {
        char id[BACKUP_SHORT_ID + 1];
        char time[UTC_TEXT];
        char inodes[24];
        char tree[TREE_TEXT];
        g_autoptr(GString) marked = g_string_new("");
        (void)g_strlcpy(id, b->name, sizeof(id));
        (void)snprintf(inodes, sizeof(inodes), "%" PRIu64, b->info.inodes);
        g_string_printf(marked, "%.8s", backup_tree_text(b, tree));
        for (enum backup_mark mark = 0; mark < BACKUP_MARKS; mark++)
                if (b->marks & 1u << mark)
                        g_string_append_printf(marked, " (%s)", backup_mark_name(mark));
        table_row(t, (const char *const[]){id,
                                           b->error < 0 ? "-" : listed_time(b->info.time.sec, time),
                                           b->info.host, inodes, counted_bytes(b->info.bytes).text,
                                           detail, marked->str, b->info.name});
}

static struct table *backup_table(GArray *backups, const char *detail) {
        bool has_names = false;
        for (guint i = 0; i < backups->len; i++)
                has_names = has_names || backup_at(backups, i)->info.name[0];
        struct table *t = table_new(has_names ? 8 : 7);
        table_row(t, (const char *const[]){"ID", "TIME", "HOST", "INODES", "SIZE", detail, "TREE",
                                           "NAME"});
        return t;
}

/* --- list --- */

int repo_command_list(struct repo_session *s) {
        progress_step(s->cli, "reading the indexes", 0, PROGRESS_SHARE);
        if (session_list(s) < 0)
                return session_fail(s);
        struct table *t = backup_table(s->backups, "POSITION");
        json_t *result = json_array();
        int exit = 0;

        for (guint i = 0; i < s->backups->len; i++) {
                const struct backup *b = backup_at(s->backups, i);
                char position[48];
                bool whole = backup_is_whole(s->chunks, b);
                if (repo_check_interrupt(s->repo) < 0) {
                        exit = session_fail(s);
                        break;
                }
                if (whole) {
                        (void)snprintf(position, sizeof(position), "%" PRIu64 ".%" PRIu64,
                                       b->info.pos.epoch, b->info.pos.seq);
                        add_row(t, b, position);
                        (void)json_array_append_new(result, backup_json(b));
                } else if (b->confirmed || b->error == -ENOTSUP) {
                        (void)backup_fail(s->repo, b);
                        exit = session_fail(s);
                } else {
                        backup_warn_skipped(s->repo, b);
                }
        }
        progress_end();
        size_t n = json_array_size(result);
        if (!s->cli->json && n > 0)
                table_print(t, stdout);
        table_free(t);
        session_print(s, stdout, result, "%s", counted(n, "backup", "backups").text);
        return exit;
}

/* --- diff --- */

struct backup_changes {
        json_t *json; /* NULL: print them */
        uint64_t counts[DIFF_KINDS];
};

static void add_change(void *ctx, enum diff_change change, const char *path, bool is_directory) {
        static const char *const words[] = {"added", "removed", "type", "content", "metadata"};
        struct backup_changes *c = ctx;
        c->counts[change]++;
        if (c->json) {
                (void)json_array_append_new(
                        c->json, json_pack("{s:s, s:o, s:b}", "change", words[change], "path",
                                           json_escaped(path), "directory", is_directory));
                return;
        }
        cleanup_free char *shown = cli_shown(path);
        (void)printf("%c %s%s\n", "+-TMU"[change], shown, is_directory && path[1] ? "/" : "");
}

/* Without a first id, the whole backup that the same host made of the same tree before the second.
 */
static errint_t find_pair(struct repo_session *s, struct backup **ret_from,
                          struct backup **ret_to) {
        CLEANUP(chunks_freep) struct chunks *search = chunks_new(s->repo, REPO_SYNC_NONE);
        const struct arguments *a = s->args;
        errint_t r = session_list(s);
        if (r == 0)
                r = backups_find(search, s->backups, a->n > 1 ? a->words[a->n - 1] : "latest",
                                 ret_to);
        if (r < 0 || a->n == 3)
                return r < 0 ? r : backups_find(search, s->backups, a->words[1], ret_from);
        POST(*ret_to != NULL);
        for (size_t i = (size_t)(*ret_to - backup_at(s->backups, 0)); i-- > 0;) {
                struct backup *b = backup_at(s->backups, i);
                bool same_tree = b->info.tree == 0 || backup_same_tree(b, *ret_to);
                if (same_tree && strcmp(b->info.host, (*ret_to)->info.host) == 0 &&
                    backup_is_whole(search, b)) {
                        *ret_from = b;
                        return 0;
                }
        }
        (void)repo_fail(s->repo, -ENOENT, "its host made no backup before %.8s to compare it with",
                        (*ret_to)->name);
        return -ENOENT;
}

/* `from` and `to` are ids, or "live". */
static int print_diff(struct repo_session *s, const char *from, const struct snapshot *old,
                      const char *to, const struct snapshot *new) {
        progress_end();
        json_t *result = json_pack("{s:s, s:s}", "from", from, "to", to);
        if (!snapshot_has_all_metadata(old) || !snapshot_has_all_metadata(new)) {
                int exit = session_report_damage(s, result);
                json_decref(result);
                return exit;
        }
        struct backup_changes c = {.json = s->cli->json ? json_array() : NULL};
        snapshot_diff(old, new, add_change, &c);
        if (c.json)
                (void)json_object_set_new(result, "changes", c.json);
        session_print(s, stdout, result,
                      "from %.8s to %.8s: %" PRIu64 " added, %" PRIu64 " removed, %" PRIu64
                      " changed",
                      from, to, c.counts[DIFF_ADDED], c.counts[DIFF_REMOVED],
                      c.counts[DIFF_TYPE] + c.counts[DIFF_CONTENT] + c.counts[DIFF_METADATA]);
        return 0;
}

static errint_t split_image(void *splitter, const void *p, size_t n) {
        return image_splitter_add(splitter, p, n);
}

static int diff_with_live_tree(struct repo_session *s) {
        CLEANUP(chunks_freep) struct chunks *search = chunks_new(s->repo, REPO_SYNC_NONE);
        CLEANUP(snapshot_freep) struct snapshot *old = nullptr;
        CLEANUP(snapshot_freep) struct snapshot *live = snapshot_begin_unsaved(s->chunks);
        CLEANUP(image_splitter_freep)
        struct image_splitter *splitter = image_splitter_new(&snapshot_visitor, live);
        const char *name = s->args->n > 1 ? s->args->words[1] : "latest";
        struct backup *from = nullptr;
        struct image_told told;

        if (session_list(s) < 0 || backups_find(search, s->backups, name, &from) < 0 ||
            snapshot_load(s->chunks, from, &old) < 0)
                return session_fail(s);
        const int exit = image_fetch(s->cli, nullptr, split_image, splitter, &told);
        if (exit != 0)
                return exit;
        if (image_splitter_end(splitter) < 0 || snapshot_finish_unsaved(live) < 0)
                return cli_fail(s->cli, CTL_FAILED, "the data from the daemon is damaged");
        image_warn_if_stale(s->cli, &told);
        return print_diff(s, from->name, old, "live", live);
}

int repo_command_diff(struct repo_session *s) {
        CLEANUP(snapshot_freep) struct snapshot *old = NULL;
        CLEANUP(snapshot_freep) struct snapshot *new = NULL;
        struct backup *from = NULL;
        struct backup *to = NULL;

        progress_step(s->cli, "reading the backups", 0, PROGRESS_SHARE);
        if (arg_given(s->args, "--live"))
                return diff_with_live_tree(s);
        if (find_pair(s, &from, &to) != 0 || snapshot_load(s->chunks, from, &old) < 0 ||
            snapshot_load(s->chunks, to, &new) < 0)
                return session_fail(s);
        return print_diff(s, from->name, old, to->name, new);
}

/* --- prune --- */

static json_t *add_decision(struct table *t, const struct backup *b, unsigned reasons, bool whole) {
        static const char *const rules[] = {"last",   "hourly",  "daily",
                                            "weekly", "monthly", "yearly"};
        g_autoptr(GString) action = g_string_new(reasons == 0 ? "remove" : "keep");
        json_t *names = json_array();
        for (size_t rule = 0; rule < KEEP_RULES; rule++) {
                if (!(reasons & (1u << rule)))
                        continue;
                g_string_append_printf(action, "%s %s", json_array_size(names) == 0 ? ":" : ",",
                                       rules[rule]);
                (void)json_array_append_new(names, json_string(rules[rule]));
        }
        if (reasons & KEEP_NAMED) {
                (void)g_string_append(action, ": named");
                (void)json_array_append_new(names, json_string("named"));
        }
        (void)g_string_append(action, whole ? "" : " (incomplete)");
        add_row(t, b, action->str);
        json_t *o = backup_json(b);
        (void)json_object_set_new(o, "rules", names);
        (void)json_object_set_new(o, "whole", json_boolean(whole));
        return o;
}

int repo_command_prune(struct repo_session *s) {
        CLEANUP(prune_result_done) struct prune_result p = {0};
        const uint64_t keep[KEEP_RULES] = {
                arg_number(s->args, "--keep-last"),    arg_number(s->args, "--keep-hourly"),
                arg_number(s->args, "--keep-daily"),   arg_number(s->args, "--keep-weekly"),
                arg_number(s->args, "--keep-monthly"), arg_number(s->args, "--keep-yearly")};
        bool dry_run = arg_given(s->args, "--dry-run");
        progress_step(s->cli, "pruning", 0, PROGRESS_SHARE);
        if (prune(s->chunks, keep, dry_run, &p) < 0)
                return session_fail(s);
        progress_end();

        struct table *t = backup_table(p.backups, "ACTION");
        json_t *kept = json_array();
        json_t *removed = json_array();
        for (guint i = 0; i < p.backups->len; i++)
                (void)json_array_append_new(
                        p.reasons[i] ? kept : removed,
                        add_decision(t, backup_at(p.backups, i), p.reasons[i], p.whole[i]));
        if (!s->cli->json && p.backups->len > 0)
                table_print(t, stdout);
        table_free(t);
        size_t n = json_array_size(removed);
        json_t *result = json_pack("{s:b, s:o, s:o, s:I, s:I}", "dry_run", dry_run, "kept", kept,
                                   "removed", removed, "chunks_removed", (json_int_t)p.chunks,
                                   "bytes_freed", (json_int_t)p.bytes);
        session_print(s, stdout, result, "%s %s and %s, %s", dry_run ? "would remove" : "removed",
                      counted(n, "backup", "backups").text,
                      counted(p.chunks, "unused chunk", "unused chunks").text,
                      counted_bytes(p.bytes).text);
        return 0;
}

/* A script that removes old backups by their ids must not take a named one along. */
static int ask_if_named(const struct repo_session *s, const struct backup *b) {
        if (!b->info.name[0] || strcmp(b->info.name, s->args->words[1]) == 0)
                return 0;
        return consent_ask(s->cli, (struct consent){.option = "--yes"},
                           "backup %.8s is kept under the name %s", b->name, b->info.name);
}

int repo_command_forget(struct repo_session *s) {
        struct backup *b = NULL;
        if (session_list(s) < 0 || backups_find(s->chunks, s->backups, s->args->words[1], &b) < 0)
                return session_fail(s);
        if (ask_if_named(s, b) != 0)
                return CTL_FAILED;
        if (prune_backup(s->repo, b) < 0)
                return session_fail(s);
        session_print(s, stdout, json_pack("{s:s}", "id", b->name),
                      "removed backup %.8s; `coterie repo prune DIR` frees its chunks", b->name);
        return 0;
}
