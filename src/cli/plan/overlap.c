/* overlap.c: see overlap.h. docs/reference/feed.md has the events. */
#include "overlap.h"

#include "core/feed.h"
#include "mounted/mounted.h"

#include <string.h>

struct overlap {
        const struct cli *cli;
        char position[POSITION_TEXT]; /* up to which the feed was read; "": unknown */
        uint64_t node, pid;           /* of this process, as the daemon sees it; pid 0: unknown */
        GTree *changes;               /* path -> struct overlap_change */
        bool has_gap;
};

/* Returns the events since the last call. */
static json_t *fetch_events(struct overlap *o) {
        CLEANUP(ctl_result_done) struct ctl_result reply = {0};
        const bool continues = o->position[0];
        json_t *events = json_array();

        const int exit = cli_drop(cli_try(o->cli, continues ? 2 : 1,
                                          (const char *const[]){"events", o->position}, &reply));
        for (size_t at = 0, len = 0; exit == 0 && at < reply.len; at += len + 1) {
                const char *line = (const char *)reply.body + at;
                const char *end = memchr(line, '\n', reply.len - at);
                len = end ? (size_t)(end - line) : reply.len - at;
                o->has_gap |= json_array_append_new(events, json_loadb(line, len, 0, NULL)) < 0;
        }
        const json_t *last = json_array_get(events, json_array_size(events) - 1);
        o->has_gap |= !last || (continues && !cli_flag(last, "complete"));
        (void)g_strlcpy(o->position, cli_text(last, "position"), sizeof(o->position));
        o->node = cli_number(last, "node");
        o->pid = cli_number(last, "pid");
        (void)json_array_remove(events, json_array_size(events) - 1); /* if there is one */
        return events;
}

struct overlap *overlap_new(const struct cli *cli) {
        struct overlap *o = NEW(struct overlap);

        o->cli = cli;
        o->changes = g_tree_new_full(path_compare, NULL, g_free, free);
        json_decref(fetch_events(o));
        return o;
}

void overlap_free(struct overlap *o) {
        if (!o)
                return;
        g_tree_unref(o->changes);
        free(o);
}

/* --- one event */

enum effect { CREATES, REMOVES, SETS_ATTRIBUTES, MODIFIES };

static bool is_kind(const json_t *event, const char *kind) {
        return strcmp(cli_text(event, "kind"), kind) == 0;
}

/* A name that is not printable is escaped in `text`, and exact in `hex`. */
static char *exact_path(const json_t *text, const json_t *hex) {
        GString *path = g_string_new(hex ? NULL : json_string_value(text));

        for (const char *at = json_string_value(hex); at && at[0] && at[1]; at += 2)
                g_string_append_c(path, (char)(16 * g_ascii_xdigit_value(at[0]) +
                                               g_ascii_xdigit_value(at[1])));
        return g_string_free(path, FALSE);
}

static void note(struct overlap *o, const json_t *event, const json_t *text, const json_t *hex,
                 enum effect effect) {
        g_autofree char *path = exact_path(text, hex);
        struct overlap_change *c = g_tree_lookup(o->changes, path);

        if (!c) {
                c = NEW(struct overlap_change);
                *c = (struct overlap_change){
                        .path = path, .created = effect == CREATES, .only_attributes = true};
                g_tree_insert(o->changes, steal_pointer(&path), c);
        }
        c->is_directory = cli_flag(event, "directory");
        /* An exchange does not say what the other inode is. */
        c->moved |= is_kind(event, "exchange") || (is_kind(event, "rename") && c->is_directory);
        c->removed = effect == REMOVES;
        c->only_attributes &= effect == SETS_ATTRIBUTES;
}

static enum effect effect_on_path(const json_t *event) {
        if (is_kind(event, "delete"))
                return REMOVES;
        if (is_kind(event, "attr"))
                return SETS_ATTRIBUTES;
        const bool names =
                is_kind(event, "create") || is_kind(event, "link") || is_kind(event, "rename");
        return names && !cli_flag(event, "replaced") ? CREATES : MODIFIES;
}

static void take_event(struct overlap *o, const json_t *event) {
        const json_t *path = json_object_get(event, "path"), *from = json_object_get(event, "from");
        const json_t *paths = json_object_get(event, "paths");
        const enum effect effect = effect_on_path(event);

        if (!path) { /* a setting, a file without a name, or a path that is too long to tell */
                o->has_gap |= cli_flag(event, "directory") || cli_number(event, "links") > 0 ||
                              effect == REMOVES;
                return;
        }
        if (from)
                note(o, event, from, json_object_get(event, "from_hex"),
                     is_kind(event, "rename") ? REMOVES : MODIFIES);
        note(o, event, path, json_object_get(event, "path_hex"), effect);
        for (size_t i = 1; i < json_array_size(paths); i++)
                note(o, event, json_array_get(paths, i),
                     json_array_get(json_object_get(event, "paths_hex"), i), effect);
        o->has_gap |= paths && json_array_size(paths) < cli_number(event, "links");
}

/* --- all events */

bool overlap_is_own(const struct overlap *o, uint64_t node, uint64_t pid) {
        return o->pid != 0 && pid == o->pid && node == o->node;
}

const char *overlap_position(const struct overlap *o) {
        return o->position;
}

static bool is_own(const struct overlap *o, const json_t *event) {
        return overlap_is_own(o, cli_number(event, "node"), cli_number(event, "pid"));
}

/* A gap counts wherever it is, since it may hide this process's last change. */
static void update(struct overlap *o, bool to_own) {
        json_auto_t *events = fetch_events(o);
        size_t end = json_array_size(events);

        for (size_t i = 0; i < json_array_size(events); i++) {
                o->has_gap |= is_kind(json_array_get(events, i), "gap");
                if (to_own && is_own(o, json_array_get(events, i)))
                        end = i;
        }
        for (size_t i = 0; i < end; i++)
                if (!is_own(o, json_array_get(events, i)))
                        take_event(o, json_array_get(events, i));
}

void overlap_update(struct overlap *o) {
        update(o, false);
}

void overlap_update_to_own(struct overlap *o) {
        update(o, true);
}

/* It parses no further than it must, since a transaction has an event for each path. */
char *overlap_own_position(const struct overlap *o) {
        CLEANUP(ctl_result_done) struct ctl_result reply = {};
        const char *const words[] = {"events", o->position};
        json_error_t parsed = {};

        if (cli_drop(cli_try(o->cli, 2, words, &reply)) != 0)
                return nullptr;
        for (size_t at = 0; at < reply.len; at += (size_t)parsed.position) {
                json_auto_t *event = json_loadb((const char *)reply.body + at, reply.len - at,
                                                JSON_DISABLE_EOF_CHECK, &parsed);
                if (!json_object_get(event, "kind")) /* the last line is no event */
                        break;
                if (is_own(o, event))
                        return g_strdup(cli_text(event, "position"));
        }
        return nullptr;
}

bool overlap_has_gap(const struct overlap *o) {
        return o->has_gap;
}

const char *overlap_find(const struct overlap *o,
                         bool (*matches)(const void *ctx, const struct overlap_change *change),
                         const void *ctx) {
        for (GTreeNode *n = g_tree_node_first(o->changes); n; n = g_tree_node_next(n))
                if (matches(ctx, g_tree_node_value(n)))
                        return g_tree_node_key(n);
        return NULL;
}
