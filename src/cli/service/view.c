/* view.c: see view.h. */
#include "view.h"

#include "base/env.h"
#include "mounted/mounted.h"
#include "txn/plan.h"

#include <string.h>
#include <unistd.h>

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

const char *view_change(struct view *v, const json_t *paths) {
        if (!json_is_array(paths))
                return "";
        cleanup_free char *key = json_dumps(paths, JSON_COMPACT);
        char *change = g_hash_table_lookup(v->changes, key);
        if (!change) {
                change = g_malloc(STATE_TEXT);
                (void)paths_change(v->root, paths, change); /* "" after an error */
                g_hash_table_insert(v->changes, g_strdup(key), change);
        }
        return change;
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
        const json_t *item = json_array_get(json_object_get(member, "keys"), 0);
        json_t *report = json_loads(cli_text(item, "value"), 0, NULL);

        if (report)
                view_add(v, member, report);
}

const char *view_refresh(struct view *v) {
        g_autofree char *key = g_strconcat(SERVICE_KEY, v->service, NULL);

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
        v->members = cli_ask_quietly(v->cli, v->cli->timeout_ms, 4,
                                     (const char *const[]){"node", "get", "", key});
        if (!v->members)
                return "coteried does not know this node's id yet";
        if (!plan_open_mount(cli_text(v->status, "mountpoint"), &v->mountpoint, &v->root))
                return "the daemon's tree is not mounted here";
        v->writable = cli_flag(v->status, "primary");
        v->position = (struct position){cli_number(v->status, "epoch"),
                                        cli_number(v->status, "sequence")};
        for (size_t i = 0; i < json_array_size(v->members); i++)
                add_node(v, json_array_get(v->members, i));
        return NULL;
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
        const char *outcome = cli_text(failure, "outcome");
        GString *text = g_string_new(NULL);

        g_string_printf(text, "%s on %s %s", cli_text(failure, "step"), cli_text(failure, "name"),
                        cli_text(failure, "reason"));
        if (author)
                g_string_append_printf(text, " (changed by %s on %s with %s at %s)",
                                       cli_text(author, "user"), cli_text(author, "name"),
                                       cli_text(author, "program"), cli_text(author, "position"));
        if (outcome[0])
                g_string_append_printf(text, "; %s", outcome);
        return g_string_free(text, false);
}
