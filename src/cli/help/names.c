/* names.c: see names.h. */
#include "names.h"

#include "base/resolve.h"
#include "rollout/definition.h"

#define ANSWER_MS 500u /* somebody has pressed a key, and waits */

struct names_listing {
        const struct cli *cli;
        void (*found)(void *ctx, const char *name, const char *about);
        void *ctx;
};

static bool is_plain(const char *name) {
        return g_regex_match_simple("^[A-Za-z0-9_.][A-Za-z0-9_.=-]*\\z", name, G_REGEX_RAW, 0);
}

static void add(const struct names_listing *l, const char *name, const char *about) {
        if (is_plain(name))
                l->found(l->ctx, name, about);
}

static json_t *ask(const struct names_listing *l, const char *request) {
        char why[RESOLVE_WHY];

        if (resolve_refuses(l->cli->run_dir, why))
                return NULL;
        return cli_ask_quietly(l->cli, ANSWER_MS, 1, &request);
}

static void add_nodes(const struct names_listing *l, const json_t *nodes, bool as_ids) {
        for (size_t i = 0; i < json_array_size(nodes); i++) {
                const json_t *node = json_array_get(nodes, i);
                const char *name = cli_text(node, "name");
                g_autofree char *id =
                        g_strdup_printf("%llu", (unsigned long long)cli_number(node, "node"));
                if (as_ids || !is_plain(name))
                        add(l, id, name);
                else
                        add(l, name, "");
        }
}

static void list_nodes(const struct names_listing *l, bool as_ids) {
        json_auto_t *status = ask(l, "status");

        add_nodes(l, json_object_get(status, "members"), as_ids);
        add_nodes(l, json_object_get(status, "offline"), as_ids);
}

static void list_services(const struct names_listing *l, bool with_examples) {
        g_autoptr(GPtrArray) all = definitions_load();

        for (size_t i = 0; all && i < all->len; i++)
                add(l, ((const struct definition *)all->pdata[i])->name, "");
        for (size_t i = 0; with_examples && definition_example_name(i); i++)
                add(l, definition_example_name(i), "");
}

static void add_values(const struct names_listing *l, const json_t *setting) {
        const char *words =
                cli_number(setting, "max") == 1 ? "yes no" : cli_text(setting, "choices");
        g_auto(GStrv) choices = g_strsplit(words, " ", -1);

        for (char **choice = choices; *choice; choice++) {
                g_autofree char *word = g_strconcat(cli_text(setting, "name"), "=", *choice, NULL);
                add(l, word, "");
        }
}

static void list_settings(const struct names_listing *l, bool assigns, const char *typed) {
        json_auto_t *settings = ask(l, "get");

        for (size_t i = 0; i < json_array_size(settings); i++) {
                const json_t *setting = json_array_get(settings, i);
                g_autofree char *word =
                        g_strconcat(cli_text(setting, "name"), assigns ? "=" : "", NULL);
                if (assigns && g_str_has_prefix(typed, word))
                        add_values(l, setting);
                else
                        add(l, word, cli_text(setting, "help"));
        }
}

void names_list(const struct cli *cli, enum offer kind, const char *typed,
                void (*found)(void *ctx, const char *name, const char *about), void *ctx) {
        const struct names_listing l = {cli, found, ctx};

        if (kind == OFFER_NODES || kind == OFFER_NODE_IDS)
                list_nodes(&l, kind == OFFER_NODE_IDS);
        else if (kind == OFFER_SERVICES || kind == OFFER_ADOPTABLE)
                list_services(&l, kind == OFFER_ADOPTABLE);
        else if (kind == OFFER_SETTINGS || kind == OFFER_ASSIGNMENTS)
                list_settings(&l, kind == OFFER_ASSIGNMENTS, typed);
}
