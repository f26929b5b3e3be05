/* nodes.c: see nodes.h. */
#include "nodes.h"

#include <inttypes.h>

static const char *id_text(uint64_t id) {
        char text[24];

        (void)snprintf(text, sizeof(text), "%" PRIu64, id);
        return g_intern_string(text);
}

static const char *name_in(const json_t *status, uint64_t id) {
        const json_t *node = cli_node(json_object_get(status, "members"), id)
                                     ?: cli_node(json_object_get(status, "offline"), id);
        cleanup_free char *name = cli_shown(cli_text(node, "name"));

        return name[0] ? g_intern_string(name) : id_text(id);
}

const char *node_name(const struct cli *cli, uint64_t id) {
        static GData *names;
        const char *name = g_datalist_get_data(&names, id_text(id));

        if (!name) {
                json_auto_t *status =
                        cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});
                name = name_in(status, id);
                g_datalist_set_data(&names, id_text(id), (void *)(uintptr_t)name);
        }
        return name;
}

const char *node_listed(const struct cli *cli, uint64_t id) {
        return cli_terminal_width() > 0 ? node_name(cli, id) : id_text(id);
}

const char *node_described(const json_t *status, uint64_t id) {
        const char *name = name_in(status, id);

        if (cli_terminal_width() == 0 || name == id_text(id))
                return id_text(id);
        g_autofree char *both = g_strdup_printf("%" PRIu64 " (%s)", id, name);
        return g_intern_string(both);
}
