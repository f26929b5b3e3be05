/* forget.c: see forget.h. The daemons erase by themselves (admin/eraser.h), so this only sends the
 * request, waits for them, and reports. */
#include "forget.h"

#include "base/scratch.h"
#include "common/nodes.h"
#include "common/progress.h"
#include "core/history_settings.h"
#include "ctl/service_report.h"
#include "earlier_names.h"
#include "hard_links.h"
#include "mounted/mounted.h"
#include "rollout/target_erase.h"
#include "txn/submit.h"

#include <sys/stat.h>
#include <unistd.h>

#define LIVE_SHOWN  20u
#define POLL_MIN_US 2000u /* it grows by an eighth each time */
#define POLL_MAX_US 200000u

static const char *const ask_erasure[] = {"history", "erasure"};

/* --- is there anything to forget? */

static void take_known(void *known, enum history_item kind, const char *path, struct dec *d) {
        (void)path;
        (void)d;
        *(bool *)known = kind == HISTORY_KNOWN;
}

/* The files may hold a path that was not recorded here, and other nodes may have versions of it. */
static bool may_be_unrecorded(const struct session *s) {
        for (size_t i = 0; i < s->span.n_gaps; i++) {
                const char *patterns = s->span.gaps[i].patterns;
                if (!patterns[0] || history_excludes(patterns, s->path))
                        return true;
        }
        return history_excludes(s->exclude, s->path) || scratch_matches(s->path);
}

/* The history may know only its editor's files, or know it as the temporary name of a save. */
static bool is_mentioned(const struct session *of) {
        g_autofree char *whole = g_strconcat(of->mountpoint, of->path, NULL);
        g_autofree char *directory = g_path_get_dirname(whole);
        SESSION(s, of->cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&s);

        s.quiet = true;
        if (session_open_as(&s, directory, true) != 0 || listing_fetch(&l, "") != 0)
                return false;
        for (guint i = 0; i < l.versions->len; i++) {
                const struct row *row = &g_array_index(l.versions, struct row, i);
                g_autofree char *other = row_other_path(row);
                if (row->temporary && row->version.other_len > 0)
                        other = history_temporary_path(&row->version, row->path);
                if (history_forgets_with(of->path, row->path) ||
                    (other && history_forgets_with(of->path, other)))
                        return true;
        }
        return false;
}

/* The listing has failed, which it also does if the history is off or damaged. */
static bool is_unknown(struct session *s, const json_t *erasure) {
        const char *last = cli_text(erasure, "request");
        bool known = false;

        if (strlen(last) == HISTORY_FORGET_TEXT - 1 && history_forget_names(last, s->path))
                return false; /* the command is repeated */
        if (session_ask(s, (const char *const[]){"known", s->path}, 2, true, take_known, &known))
                return false;
        return !known && !may_be_unrecorded(s) && !is_mentioned(s);
}

/* --- splits */

/* With a weak quorum, a node outside the ring may be writable too, and its tree may be the one that
 * survives. That would discard the request. `done` is what has happened so far. */
static int refuse_if_split(const struct cli *cli, const json_t *status, const char *done) {
        const json_t *offline = json_object_get(status, "offline");
        const char *weakness = cli_text(json_object_get(status, "cluster"), "weak_quorum");

        for (size_t i = 0; weakness[0] && i < json_array_size(offline); i++) {
                const json_t *node = json_array_get(offline, i);
                if (cli_flag(node, "in_ring") || strcmp(cli_text(node, "witness"), "voter") == 0)
                        continue;
                return cli_fail(
                        cli, CTL_FAILED,
                        "%s: node %s is away, and may go on by itself and keep the versions "
                        "(%s); repeat the command when it is back or removed",
                        done, node_described(status, cli_number(node, "node")), weakness);
        }
        return 0;
}

static int ask_status(const struct cli *cli, json_t **ret) {
        return cli_ask_json(cli, 1, (const char *const[]){"status"}, ret);
}

/* --- the requests */

struct requests {
        const struct history_listing *renames;
        GArray *earlier;                /* struct earlier_name */
        guint sent;                     /* of those */
        const struct hard_links *links; /* stays empty on a standalone node */
};

/* The earlier names come first, since only the path's versions lead to them. A daemon that does not
 * know the third word of a request drops the history of absent nodes anyway. */
static int send_requests(const struct history_listing *l, struct requests *r) {
        const struct cli *cli = l->session->cli;

        for (; r->sent < MIN_OF(r->earlier->len, HISTORY_EARLIER_NAMES_MAX); r->sent++) {
                const struct earlier_name *name =
                        &g_array_index(r->earlier, struct earlier_name, r->sent);
                g_autofree char *seq = g_strdup_printf("%ju", (uintmax_t)name->until.seq);
                const struct cli_problem problem = cli_try(
                        cli, 4, (const char *const[]){"history", "forget", name->path, seq}, NULL);
                if (problem.exit != 0 && problem.exit != CTL_USAGE)
                        return cli_tell(cli, problem);
                if (cli_drop(problem) != 0)
                        break;
        }
        const char *const words[] = {"history", "forget", l->session->path, FORGET_PARTIAL};
        if (r->sent < r->earlier->len || r->links->possible) {
                const struct cli_problem problem = cli_try(cli, 4, words, NULL);
                if (problem.exit != CTL_USAGE)
                        return cli_tell(cli, problem);
                (void)cli_drop(problem);
        }
        return cli_ask(cli, 3, words, NULL);
}

/* --- waiting for the nodes */

static bool has_state(const json_t *node, const char *state) {
        return strcmp(cli_text(node, "state"), state) == 0;
}

static bool is_running(const json_t *erasure) {
        const json_t *nodes = json_object_get(erasure, "nodes");

        for (size_t i = 0; i < json_array_size(nodes); i++)
                if (has_state(json_array_get(nodes, i), ERASURE_RUNNING))
                        return true;
        return false;
}

static int await_nodes(const struct cli *cli, json_t **ret) {
        progress_step(cli, "erasing on all nodes", 0, PROGRESS_SHARE);
        for (gulong pause_us = POLL_MIN_US;;
             pause_us = MIN_OF(pause_us + pause_us / 8, POLL_MAX_US)) {
                json_auto_t *erasure = NULL;
                const struct cli_problem problem =
                        cli_try_json(cli, ARRAY_LEN(ask_erasure), ask_erasure, &erasure);
                if (problem.exit == 0 && cli_flag(erasure, "writable") && is_running(erasure)) {
                        g_usleep(pause_us);
                        continue;
                }
                progress_end();
                if (problem.exit != 0)
                        return cli_fail(cli, cli_drop(problem),
                                        "coteried has stopped answering before all was erased; "
                                        "repeat the command when it runs");
                if (!cli_flag(erasure, "writable"))
                        return cli_fail(cli, CTL_NO_QUORUM,
                                        "this node has become read-only before all was erased; "
                                        "see `coterie status`, then repeat the command");
                *ret = json_incref(erasure);
                return 0;
        }
}

/* --- the outcome */

struct outcome {
        const struct cli *cli;
        const struct session *session;
        const json_t *status;
        GPtrArray *unreached; /* lines of text */
        int exit;
};

static char *node_text(const struct outcome *o, const json_t *node) {
        if (strcmp(cli_text(o->status, "mode"), "cluster") != 0)
                return g_strdup("this node");
        return g_strconcat("node ", node_described(o->status, cli_number(node, "node")), NULL);
}

#define NOTE(o, ...) g_ptr_array_add((o)->unreached, g_strdup_printf(__VA_ARGS__))

static void note_away(struct outcome *o, const json_t *node) {
        g_autofree char *name = node_text(o, node);

        NOTE(o, "%s, which is not synced; it erases when it returns", name);
}

static void note_installed(struct outcome *o, const char *service, const char *node) {
        cleanup_free char *shown = cli_shown(service);

        NOTE(o,
             "the old content that the service %s still has installed on %s; see `coterie "
             "service status`",
             shown, node);
}

static int64_t forgotten_until_us(void *path, const char *source) {
        return history_path_within(source, path) ? INT64_MAX : 0;
}

/* In place of this node's runner. False: the copies of this tree's services were not found. */
static bool erase_copies_here(struct outcome *o, const char *node) {
        const struct session *s = o->session;
        const struct target_forgetting f = {forgotten_until_us, s->path, s->mountpoint};
        g_autoptr(GPtrArray) services = target_services_with_records();
        bool found = false;

        for (guint i = 0; i < services->len; i++) {
                const char *service = services->pdata[i];
                g_autofree char *record =
                        g_strconcat(cli_text(o->status, "database"), SERVICE_RECORDS "/", service,
                                    SERVICE_RECORD_SUFFIX, NULL);
                bool outdated = false;
                if (access(record, F_OK) < 0)
                        continue;
                found = true;
                g_autofree char *problem = target_erase(service, &f, &outdated);
                if (problem)
                        o->exit = cli_fail(o->cli, CTL_FAILED,
                                           "the versions are forgotten, but the service %s keeps "
                                           "its copies: %s",
                                           service, problem);
                else if (outdated)
                        note_installed(o, service, node);
        }
        return found;
}

static void judge_node(struct outcome *o, const json_t *node) {
        g_autofree char *name = node_text(o, node);
        cleanup_free char *reason = cli_shown(cli_text(node, "reason"));
        g_auto(GStrv) services = g_strsplit(cli_text(node, "installed"), " ", -1);
        const json_t *copies = json_object_get(node, "copies");

        if (has_state(node, ERASURE_AWAY))
                note_away(o, node);
        else if (!has_state(node, ERASURE_DONE))
                o->exit = cli_fail(o->cli, CTL_FAILED,
                                   "the versions are forgotten, but %s has not erased them: %s, "
                                   "then repeat the command",
                                   name, reason);
        if (cli_flag(node, "runner_stopped") &&
            !(cli_flag(node, "self") && erase_copies_here(o, name)))
                NOTE(o, "the copies of services on %s; its runner erases them when it starts",
                     name);
        for (char **service = services; *service; service++)
                note_installed(o, *service, name);
        for (size_t i = 0; i < json_array_size(copies); i++) {
                cleanup_free char *path =
                        cli_shown(json_string_value(json_array_get(copies, i)) ?: "");
                NOTE(o, "the old database in %s on %s; delete it if you do not need it", path,
                     name);
        }
        if (cli_number(node, "more_copies") > 0)
                NOTE(o, "%ju more old databases in the same places on %s",
                     (uintmax_t)cli_number(node, "more_copies"), name);
}

static void note_conflicts(struct outcome *o, const json_t *node) {
        g_autofree char *name = node ? node_text(o, node) : g_strdup("this node");

        NOTE(o, "the conflict records on %s; see `coterie conflicts` there", name);
}

static void judge(struct outcome *o, const json_t *erasure) {
        const json_t *nodes = json_object_get(erasure, "nodes");
        const json_t *offline = json_object_get(o->status, "offline");
        const json_t *holders = json_object_get(o->status, "conflicts_elsewhere");
        const json_t *own = json_object_get(o->status, "conflicts");

        for (size_t i = 0; i < json_array_size(nodes); i++)
                judge_node(o, json_array_get(nodes, i));
        for (size_t i = 0; i < json_array_size(offline); i++)
                if (strcmp(cli_text(json_array_get(offline, i), "witness"), "voter") != 0)
                        note_away(o, json_array_get(offline, i));
        if (cli_number(own, "records") + cli_number(own, "waiting") + cli_number(own, "bytes") > 0)
                note_conflicts(o, NULL);
        for (size_t i = 0; i < json_array_size(holders); i++)
                note_conflicts(o, json_array_get(holders, i));
        NOTE(o, "what the tree holds now, copies of the file, backups, and freed disk blocks");
}

static void note_earlier_names(struct outcome *o, const struct requests *r) {
        for (guint i = 0; i < r->sent; i++) {
                const struct earlier_name *name =
                        &g_array_index(r->earlier, struct earlier_name, i);
                cleanup_free char *shown = session_shown(o->session, name->path);
                if (history_excludes(o->session->exclude, name->path))
                        NOTE(o, "perhaps a name before %s, which history_exclude matches", shown);
                if (name->deletion.seq != 0)
                        NOTE(o,
                             "the earlier %s, which was deleted at %s; if it held the secret, "
                             "forget that path too",
                             shown, POSITION_WORD(name->deletion));
        }
        for (guint i = r->sent; i < MIN_OF(r->earlier->len, r->sent + LIVE_SHOWN); i++) {
                cleanup_free char *shown = session_shown(
                        o->session, g_array_index(r->earlier, struct earlier_name, i).path);
                NOTE(o, "the earlier name %s; forget it too", shown);
        }
        if (r->earlier->len > r->sent + LIVE_SHOWN)
                NOTE(o, "%u more earlier names; forget the directories that they were in",
                     r->earlier->len - r->sent - LIVE_SHOWN);
}

static void note_hard_links(struct outcome *o, const GPtrArray *paths) {
        for (guint i = 0; i < MIN_OF(paths->len, LIVE_SHOWN); i++) {
                cleanup_free char *shown = session_shown(o->session, paths->pdata[i]);
                NOTE(o, "perhaps the hard link %s, on a node that has been away; forget it too",
                     shown);
        }
        if (paths->len > LIVE_SHOWN)
                NOTE(o, "%u more hard links", paths->len - LIVE_SHOWN);
}

static void print_earlier_names(const struct session *s, const struct requests *r) {
        for (guint i = 0; i < r->sent; i++) {
                const struct earlier_name *name =
                        &g_array_index(r->earlier, struct earlier_name, i);
                cleanup_free char *shown = session_shown(s, name->path);
                (void)printf("Erased what it held as %s, until %s%s.\n", shown,
                             POSITION_WORD(name->until),
                             name->is_shared ? "; files that had left that name keep their versions"
                                             : "");
        }
}

/* Whatever has replaced a file under its new name may still have the content. */
static void print_later_names(const struct history_listing *l) {
        const struct session *s = l->session;
        g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        const struct row *last = NULL;

        for (guint i = 0; i < l->versions->len && g_hash_table_size(seen) < LIVE_SHOWN; i++) {
                const struct row *row = &g_array_index(l->versions, struct row, i);
                g_autofree char *later = row_other_path(row);
                if (!later || !history_hands_on_name(&row->version, row->path) ||
                    history_path_within(later, s->path) || g_hash_table_contains(seen, later) ||
                    (last && position_cmp(last->version.at.pos, row->version.at.pos) == 0))
                        continue;
                cleanup_free char *shown = session_shown(s, later);
                (void)printf("It was renamed to %s, which keeps its later versions.\n", shown);
                (void)g_hash_table_add(seen, g_steal_pointer(&later));
                last = row;
        }
}

/* Names the files of the listed versions that now exist outside the session's path. */
static void print_live_names(const struct history_listing *l) {
        const struct session *s = l->session;
        g_autoptr(GHashTable) index = NULL;
        unsigned found = 0;

        for (guint i = 0; s->path[1] && i < l->versions->len; i++) {
                const struct row *row = &g_array_index(l->versions, struct row, i);
                const struct path_state *was = &row->version.was;
                if (!S_ISREG(was->mode))
                        continue;
                index = index ?: mounted_index(s->root);
                const GPtrArray *names = g_hash_table_lookup(index, &was->ino);
                for (guint k = 0; names && k < names->len; k++) {
                        if (history_path_within(names->pdata[k], s->path) || found++ >= LIVE_SHOWN)
                                continue;
                        cleanup_free char *shown = session_shown(s, names->pdata[k]);
                        (void)printf("%s still exists and may hold that content; replace or delete "
                                     "it, then forget it too.\n",
                                     shown);
                }
                (void)g_hash_table_remove(index, &was->ino);
        }
        if (found > LIVE_SHOWN)
                (void)printf("So do %u more paths.\n", found - LIVE_SHOWN);
}

static void print_not_forgotten(const struct history_listing *l, const char *shown) {
        const struct session *s = l->session;
        const uint32_t type = mounted_type(s->root, s->path);
        bool pruned = l->pruned->len > 0, missed = false;

        if (l->versions->len == 0 && !pruned)
                (void)puts("This node had no version of it; check the path if you expected some.");
        if (S_ISLNK(type))
                (void)printf("%s is a symlink; the history of its target is not forgotten.\n",
                             shown);
        print_live_names(l);
        for (guint i = 0; i < l->versions->len; i++) {
                const struct history_version *v =
                        &g_array_index(l->versions, struct row, i).version;
                pruned |= history_follows_gap(v);
                missed |= v->what & VERSION_CAUGHT_UP &&
                          v->what & (VERSION_CREATED | VERSION_REPLACED);
        }
        if (missed && s->path[1])
                (void)puts(
                        "It came while this node was away, so a name that it had before may keep "
                        "its content; see `coterie history` on another node.");
        if (pruned && s->path[1])
                (void)puts("Its older versions were already gone, so a name that it had back then "
                           "may keep its content.");
}

static void print_json(const struct history_listing *l, const GPtrArray *unreached) {
        json_auto_t *lines = json_array();

        for (guint i = 0; i < unreached->len; i++)
                (void)json_array_append_new(lines, json_string(unreached->pdata[i]));
        json_auto_t *o =
                json_pack("{sIsO}", "forgotten", (json_int_t)l->versions->len, "unreached", lines);
        cli_dump_json(o, stdout, 0);
}

static int report(const struct history_listing *l, const char *shown,
                  const struct requests *requests, const json_t *erasure) {
        const struct cli *cli = l->session->cli;
        g_autoptr(GPtrArray) unreached = g_ptr_array_new_with_free_func(g_free);
        json_auto_t *status = NULL;
        int exit = ask_status(cli, &status);
        struct outcome o = {
                .cli = cli, .session = l->session, .status = status, .unreached = unreached};

        if (exit == 0)
                exit = refuse_if_split(cli, status, "the versions are forgotten only on this side");
        if (exit != 0)
                return exit;
        note_earlier_names(&o, requests);
        if (requests->links->paths)
                note_hard_links(&o, requests->links->paths);
        judge(&o, erasure);
        if (o.exit != 0)
                return o.exit;
        if (cli->json) {
                print_json(l, unreached);
                return 0;
        }
        (void)printf("Erased the history of %s (versions on this node: %u).\n", shown,
                     l->versions->len);
        print_earlier_names(l->session, requests);
        print_later_names(requests->renames);
        print_not_forgotten(l, shown);
        for (guint i = 0; i < unreached->len; i++)
                (void)printf("Not reached: %s.\n", (const char *)unreached->pdata[i]);
        return 0;
}

/* --- the command */

static bool any_is_below(const GArray *rows, const char *top) {
        for (guint i = 0; i < rows->len; i++) {
                const struct row *row = &g_array_index(rows, struct row, i);
                if (strcmp(row->path, top) != 0 || S_ISDIR(row->version.was.mode))
                        return true;
        }
        return false;
}

/* Now, or at any time in this node's history. */
static bool is_directory(const struct history_listing *l) {
        const struct session *s = l->session;

        return S_ISDIR(mounted_type(s->root, s->path)) || any_is_below(l->versions, s->path) ||
               any_is_below(l->pruned, s->path) || any_is_below(l->damaged, s->path);
}

static int forget(struct history_listing *l) {
        struct session *s = l->session;
        const struct cli *cli = s->cli;
        cleanup_free char *shown = session_shown(s, s->path);
        json_auto_t *before = NULL, *status = NULL, *erasure = NULL;

        if (!s->path[1] && !arg_given(&cli->args, "--all"))
                return cli_fail(cli, CTL_USAGE,
                                "%s is the whole tree; give --all to forget all history on all "
                                "nodes, or name a path in it",
                                shown);
        /* If the daemon does not answer, the next request says so. */
        (void)cli_drop(cli_try_json(cli, ARRAY_LEN(ask_erasure), ask_erasure, &before));
        s->quiet = true;
        if (listing_fetch(l, "") != 0 && is_unknown(s, before))
                return cli_fail(cli, CTL_FAILED,
                                "%s is neither in the tree nor in this node's history; check the "
                                "path. If it is right, create it as an empty file and forget that",
                                shown);
        if (is_directory(l) && !arg_given(&cli->args, "--all"))
                return cli_fail(cli, CTL_USAGE,
                                "%s is or was a directory; give --all to forget everything below "
                                "it on all nodes, or name a file in it",
                                shown);
        CLEANUP(listing_done) struct history_listing renames = listing_of(s);
        CLEANUP(hard_links_done) struct hard_links links = {};
        struct requests requests = {.renames = listing_fetch_renames(&renames) == 0 ? &renames : l,
                                    .links = &links};
        g_autoptr(GArray) earlier = requests.earlier = earlier_names_find(requests.renames);
        int exit = ask_status(cli, &status);
        if (exit == 0 && cli_flag(status, "writable")) /* else the request is refused for that */
                exit = refuse_if_split(cli, status, "nothing is forgotten");
        if (exit == 0 && strcmp(cli_text(status, "mode"), "cluster") == 0)
                links = hard_links_find(l, earlier);
        if (exit == 0)
                exit = send_requests(l, &requests);
        if (exit == 0)
                exit = await_nodes(cli, &erasure);
        return exit != 0 ? exit : report(l, shown, &requests, erasure);
}

int cli_history_forget(struct cli *cli) {
        SESSION(s, cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&s);
        g_autofree char *path = g_strdup(cli->args.words[0]);

        /* Forgetting cannot be undone, so a slash does not extend it to a symlink's target. */
        while (g_str_has_suffix(path, "/") && path[1])
                path[strlen(path) - 1] = '\0';
        s.forgets = true;
        int exit = submit_catch_up(cli); /* for the symlinks in the path */
        if (exit == 0)
                exit = session_open(&s, path);
        return exit != 0 ? exit : forget(&l);
}
