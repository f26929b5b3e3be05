/* roster.c: see roster.h. */
#include "roster.h"

#include <string.h>

int roster_publish(const struct cli *cli, const GPtrArray *definitions) {
        g_autoptr(GString) names = g_string_new(NULL);

        for (guint i = 0; i < definitions->len; i++) {
                const struct definition *d = definitions->pdata[i];
                if (definition_name_is_valid(d->name))
                        g_string_append_printf(names, "%s%s", names->len ? " " : "", d->name);
        }
        return cli_ask(cli, 4, (const char *const[]){"node", "set", SERVICE_NAMES_KEY, names->str},
                       NULL);
}

static bool reports(const struct view *v, uint64_t id) {
        FOR_NODES (n, v)
                if (n->id == id)
                        return true;
        return false;
}

static bool has_withdrawn(const struct view *v, uint64_t id) {
        const char *name = view_node_name(v, id);

        if (!name || reports(v, id))
                return false;
        json_auto_t *members =
                cli_ask_quietly(v->cli, v->cli->timeout_ms, 4,
                                (const char *const[]){"node", "get", name, SERVICE_NAMES_KEY});
        const json_t *item = json_array_get(json_object_get(json_array_get(members, 0), "keys"), 0);
        g_auto(GStrv) names = g_strsplit(cli_text(item, "value"), " ", -1);
        return item && !g_strv_contains((const char *const *)names, v->service);
}

static uint64_t id_at(const json_t *ids, size_t i) {
        return (uint64_t)json_integer_value(json_array_get(ids, i));
}

static bool contains(const json_t *ids, uint64_t id) {
        for (size_t i = 0; i < json_array_size(ids); i++)
                if (id_at(ids, i) == id)
                        return true;
        return false;
}

static void add(json_t *ids, uint64_t id) {
        if (!contains(ids, id))
                (void)json_array_append_new(ids, json_integer((json_int_t)id));
}

static void add_listed(json_t *ids, const json_t *report) {
        const json_t *listed = json_object_get(report, "nodes");

        for (size_t i = 0; i < json_array_size(listed); i++)
                add(ids, id_at(listed, i));
}

/* `own` may be NULL. */
static json_t *collect(const struct view *v, const json_t *own) {
        json_t *ids = json_array();

        add_listed(ids, own);
        FOR_NODES (n, v) {
                add(ids, n->id);
                add_listed(ids, n->report);
        }
        for (size_t i = json_array_size(ids); i-- > 0;)
                if (has_withdrawn(v, id_at(ids, i)))
                        (void)json_array_remove(ids, i);
        return ids;
}

void roster_update(const struct view *v, json_t *report) {
        (void)json_object_set_new(report, "nodes", collect(v, report));
}

static bool is_defined_here(const char *service) {
        g_autoptr(GPtrArray) definitions = definitions_load();

        for (guint i = 0; definitions && i < definitions->len; i++)
                if (strcmp(((const struct definition *)definitions->pdata[i])->name, service) == 0)
                        return true;
        return false;
}

void roster_add_unreported(struct view *v) {
        json_auto_t *ids = collect(v, NULL);

        for (size_t i = 0; i < json_array_size(v->members); i++) {
                const json_t *member = json_array_get(v->members, i);
                const uint64_t id = cli_number(member, "node");
                if (reports(v, id))
                        continue;
                if (contains(ids, id) || (cli_flag(member, "self") && is_defined_here(v->service)))
                        view_add(v, member, json_object());
        }
}
