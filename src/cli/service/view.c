/* view.c: see view.h. */
#include "view.h"

#include "base/env.h"
#include "core/feed.h"
#include "mounted/mounted.h"
#include "rollout/target.h"
#include "txn/plan.h"

#include <string.h>
#include <unistd.h>

#define PATIENCE_MIN_MS UINT64_C(15000)

struct quiet {
        json_t *report;
        uint64_t since_ms;
};

static void quiet_free(void *quiet) {
        json_decref(((struct quiet *)quiet)->report);
        g_free(quiet);
}

static void node_clear(void *node) {
        json_decref(((struct view_node *)node)->report);
}

void view_close(struct view *v) {
        if (v->mountpoint)
                (void)close(v->root);
        g_clear_pointer(&v->mountpoint, free);
}

static void forget(struct view *v) {
        view_close(v);
        g_clear_pointer(&v->status, json_decref);
        g_clear_pointer(&v->members, json_decref);
        g_clear_pointer(&v->nodes, g_array_unref);
        g_clear_pointer(&v->changes, g_hash_table_unref);
        v->writable = false;
}

void view_done(struct view *v) {
        forget(v);
        g_clear_pointer(&v->quiet, g_hash_table_unref);
}

static const char *change_of(struct view *v, const json_t *paths, bool filtered) {
        if (!json_is_array(paths))
                return "";
        cleanup_free char *text = json_dumps(paths, JSON_COMPACT);
        g_autofree char *key = g_strdup_printf("%d%s", filtered, text);
        char *change = g_hash_table_lookup(v->changes, key);
        if (!change) {
                change = g_malloc(STATE_TEXT);
                /* "" after an error */
                (void)(filtered ? paths_change : paths_unfiltered_change)(v->root, paths, change);
                g_hash_table_insert(v->changes, g_strdup(key), change);
        }
        return change;
}

const char *view_change(struct view *v, const json_t *paths) {
        return change_of(v, paths, true);
}

/* Version 0.3.0 ignores no names. A published digest is therefore the one that it would compute,
 * with ours beside it. One that comes alone can be translated as long as it is the present one. */
static void translate_digest(struct view *v, json_t *o, const char *key, bool outward) {
        g_autofree char *beside = g_strconcat("filtered_", key, NULL);
        const json_t *paths = json_object_get(o, "paths");

        if (outward)
                (void)json_object_set(o, beside, json_object_get(o, key));
        if (!outward && json_object_set(o, key, json_object_get(o, beside)) == 0)
                (void)json_object_del(o, beside);
        else if (cli_text(o, key)[0] && strcmp(cli_text(o, key), change_of(v, paths, outward)) == 0)
                (void)json_object_set_new(o, key, json_string(change_of(v, paths, !outward)));
}

static json_t *translate(struct view *v, json_t *report, bool outward) {
        translate_digest(v, report, "change", outward);
        translate_digest(v, json_object_get(report, "failure"), "change", outward);
        translate_digest(v, json_object_get(report, "failure"), "after", outward);
        return report;
}

json_t *view_export(struct view *v, const json_t *report) {
        return translate(v, json_deep_copy(report), true);
}

/* A runner of 0.3.0 that follows a newer one repeats the keys that it does not know. */
static json_t *import(struct view *v, const char *text) {
        static const char *const newer[] = {"filtered_change", "answered",   "stopped", "health",
                                            "standby",         "good_state", "revert",  "missing",
                                            "local",           "targets",    "defers"};
        json_t *report = json_loads(text, 0, NULL);

        if (cli_number(report, "echo") != cli_number(report, "beat"))
                for (size_t i = 0; i < ARRAY_LEN(newer); i++)
                        (void)json_object_del(report, newer[i]);
        return translate(v, report, false);
}

static json_t *ask_members(const struct view *v, const char *prefix) {
        g_autofree char *key = g_strconcat(prefix ?: "", v->service, NULL);

        return cli_ask_quietly(v->cli, v->cli->timeout_ms, prefix ? 4 : 3,
                               (const char *const[]){"node", "get", "", key});
}

const char *member_value(const json_t *member) {
        return json_string_value(
                json_object_get(json_array_get(json_object_get(member, "keys"), 0), "value"));
}

uint64_t view_asked(const struct view *v) {
        json_auto_t *members = ask_members(v, SERVICE_WAIT_KEY);
        uint64_t highest = 0;

        for (size_t i = 0; i < json_array_size(members); i++) {
                const uint64_t n =
                        strtoull(member_value(json_array_get(members, i)) ?: "", NULL, 10);
                highest = MAX_OF(highest, n);
        }
        return highest;
}

const json_t *report_revert(const json_t *report) {
        const json_t *failure = json_object_get(report, "failure"); /* all that 0.3.0 has */

        return json_object_get(report, "revert")
                       ?: json_object_get(failure, "after") ? failure
                                                            : NULL;
}

bool view_revert_stands(struct view *v, const json_t *revert) {
        const char *change = view_change(v, json_object_get(revert, "paths"));

        if (json_object_get(revert, "after"))
                return strcmp(change, cli_text(revert, "after")) == 0;
        return change[0] && strcmp(change, cli_text(revert, "change")) != 0;
}

json_t *view_reverts(struct view *v) {
        json_auto_t *members = ask_members(v, NULL);
        json_t *reverts = members ? json_array() : NULL;
        const json_t *member, *item;
        size_t i, k;

        json_array_foreach(members, i, member) {
                json_array_foreach(json_object_get(member, "keys"), k, item) {
                        if (!g_str_has_prefix(cli_text(item, "key"), SERVICE_KEY))
                                continue;
                        json_auto_t *report = import(v, cli_text(item, "value"));
                        const json_t *revert = report_revert(report);
                        if (view_revert_stands(v, revert))
                                (void)json_array_append_new(
                                        reverts,
                                        json_pack("{sssO}", "service",
                                                  cli_text(item, "key") + strlen(SERVICE_KEY),
                                                  "paths", json_object_get(revert, "paths")));
                }
        }
        return reverts;
}

const json_t *view_latest(const struct view *v, const json_t *own, const char *key,
                          const json_t *paths) {
        struct position latest = {0}, at;
        const json_t *best = NULL;

        for (guint i = 0; i <= v->nodes->len; i++) {
                const json_t *report = i < v->nodes->len
                                               ? g_array_index(v->nodes, struct view_node, i).report
                                               : own;
                if (position_parse(cli_text(report, key), &at) < 0 ||
                    position_cmp(at, latest) < 0 ||
                    (paths && !json_equal(paths, json_object_get(report, "paths"))))
                        continue;
                if (position_cmp(at, v->position) > 0)
                        continue; /* recorded for a tree that has been replaced */
                latest = at;
                best = report;
        }
        return best;
}

json_t *report_local_changes(const struct definition *d) {
        json_auto_t *changes = NULL;

        g_free(target_local_changes(d, &changes)); /* `doctor` and `service diff` show a problem */
        if (json_array_size(changes) == 0)
                return NULL;
        return json_pack("{sIss}", "count", (json_int_t)json_array_size(changes), "path",
                         cli_text(json_array_get(changes, 0), "path"));
}

bool view_blocks(struct view *v, const json_t *failure) {
        const char *change = view_change(v, json_object_get(failure, "paths"));

        return change[0] && strcmp(change, cli_text(failure, "change")) == 0 &&
               !json_object_get(failure, "after");
}

bool report_is(const json_t *report, const char *phase) {
        return strcmp(cli_text(report, "phase"), phase) == 0;
}

static bool is_behind(struct view *v, const json_t *report) {
        if (json_object_get(report, "answered") && cli_number(report, "answered") < v->request)
                return true;
        if (report_is(report, PHASE_INVALID))
                return false;
        const char *change = view_change(v, json_object_get(report, "paths"));
        return report_is(report, PHASE_WAITING) || report_is(report, PHASE_RUNNING) || !change[0] ||
               strcmp(change, cli_text(report, "change")) != 0;
}

/* By this node's monotonic clock, so no other clock matters. */
static uint64_t quiet_for(struct view *v, const struct view_node *n) {
        void *key = GUINT_TO_POINTER((guint)n->id);
        struct quiet *q = g_hash_table_lookup(v->quiet, key);

        if (!n->behind) {
                g_hash_table_remove(v->quiet, key);
                return 0;
        }
        if (!q || !json_equal(q->report, n->report)) {
                q = g_new(struct quiet, 1);
                *q = (struct quiet){json_incref(n->report), env_now_ms()};
                g_hash_table_insert(v->quiet, key, q);
        }
        return env_now_ms() - q->since_ms;
}

static int by_id(const void *a, const void *b) {
        const uint64_t x = ((const struct view_node *)a)->id, y = ((const struct view_node *)b)->id;

        return (x > y) - (x < y);
}

void view_add(struct view *v, const json_t *member, json_t *report) {
        struct view_node n = {.id = cli_number(member, "node"),
                              .name = cli_text(member, "name"),
                              .self = cli_flag(member, "self"),
                              .report = report,
                              .behind = is_behind(v, report)};

        n.quiet_ms = quiet_for(v, &n);
        g_array_append_val(v->nodes, n);
        g_array_sort(v->nodes, by_id);
}

static void add_node(struct view *v, const json_t *member) {
        json_t *report = import(v, member_value(member));

        if (report)
                view_add(v, member, report);
}

const char *view_refresh(struct view *v) {
        forget(v);
        v->quiet = v->quiet ?: g_hash_table_new_full(NULL, NULL, NULL, quiet_free);
        v->changes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        v->nodes = g_array_new(false, false, sizeof(struct view_node));
        g_array_set_clear_func(v->nodes, node_clear);
        v->status = cli_ask_quietly(v->cli, v->cli->timeout_ms, 1, (const char *const[]){"status"});
        if (!v->status)
                return "coteried does not answer";
        if (json_is_false(json_object_get(v->status, "has_tree")))
                return "this node has not received the tree yet";
        v->members = ask_members(v, SERVICE_KEY);
        if (!v->members)
                return "coteried does not know this node's id yet";
        if (!plan_open_mount(cli_text(v->status, "mountpoint"), &v->mountpoint, &v->root))
                return "the daemon's tree is not mounted here";
        const json_t *cluster = json_object_get(v->status, "cluster");
        v->ring_ms = cli_number(cluster, "token_ms") + cli_number(cluster, "consensus_ms");
        v->writable = cli_flag(v->status, "primary");
        v->position = (struct position){cli_number(v->status, "epoch"),
                                        cli_number(v->status, "sequence")};
        for (size_t i = 0; i < json_array_size(v->members); i++)
                add_node(v, json_array_get(v->members, i));
        return NULL;
}

/* A third of a lease may have passed when the change begins. */
uint64_t view_patience_ms(const struct view *v) {
        return MAX_OF(PATIENCE_MIN_MS, (v->ring_ms + 1000) * 3 / 2);
}

const char *view_node_name(const struct view *v, uint64_t id) {
        return cli_node(v->members, id) ? cli_text(cli_node(v->members, id), "name") : NULL;
}

char *view_missing_path(const struct view *v, const json_t *report) {
        const json_t *paths = json_object_get(report, "paths");

        for (size_t i = 0; i < json_array_size(paths); i++) {
                const char *path = json_string_value(json_array_get(paths, i));
                if (path && mounted_type(v->root, path) == 0) {
                        g_autofree char *whole = g_strconcat(v->mountpoint, path, NULL);
                        return cli_shown(whole);
                }
        }
        return NULL;
}

static int by_text(const void *a, const void *b) {
        return strcmp(*(char *const *)a, *(char *const *)b);
}

GPtrArray *report_names(const json_t *members) {
        GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

        for (size_t i = 0; i < json_array_size(members); i++) {
                const json_t *keys = json_object_get(json_array_get(members, i), "keys");
                for (size_t k = 0; k < json_array_size(keys); k++) {
                        const char *key = cli_text(json_array_get(keys, k), "key");
                        if (!g_str_has_prefix(key, SERVICE_KEY))
                                continue;
                        const char *name = key + strlen(SERVICE_KEY);
                        if (!g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL))
                                g_ptr_array_add(names, g_strdup(name));
                }
        }
        g_ptr_array_sort(names, by_text);
        return names;
}

char *failure_text(const json_t *failure) {
        const json_t *author = json_object_get(failure, "author");
        const char *outcome = cli_text(failure, "outcome"), *program = cli_text(author, "program");
        GString *text = g_string_new(NULL);

        g_string_printf(text, "%s on %s %s", cli_text(failure, "step"), cli_text(failure, "name"),
                        cli_text(failure, "reason"));
        if (author)
                g_string_append_printf(text, " (changed by %s on %s%s%s at %s)",
                                       cli_text(author, "user"), cli_text(author, "name"),
                                       program[0] ? " with " : "", program,
                                       cli_text(author, "position"));
        if (outcome[0])
                g_string_append_printf(text, "; %s", outcome);
        return g_string_free(text, false);
}
