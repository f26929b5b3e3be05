/* fuzz_corosync_conf.c: corosync.conf. Input: the file.
 *
 * Checked: a refusal has a printable reason; what is accepted is still accepted after each edit. */
#include "base/text.h"
#include "config/corosync_conf.h"

#include <glib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_edit(char *edited, size_t nodes) {
        g_autofree char *text = edited;
        g_autofree struct conf *c = NEW(struct conf);
        char reason[200];

        POST(conf_parse(text, strlen(text), c, reason, sizeof(reason)) == 0 && c->n == nodes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        static const char *const addresses[CONF_LINKS_MAX] = {"192.0.2.9"};
        g_autofree struct conf *c = NEW(struct conf);
        char reason[200] = "";

        if (conf_parse((const char *)data, size, c, reason, sizeof(reason)) < 0) {
                POST(reason[0] && text_is_printable(reason, strlen(reason)));
                return 0;
        }
        check_edit(conf_with_version(c, 7), c->n);
        check_edit(conf_renamed(c, &c->nodes[0], "other"), c->n);
        check_edit(conf_with_vote(c, &c->nodes[0]), c->n);
        if (c->n > 1)
                check_edit(conf_without(c, &c->nodes[0]), c->n - 1);
        if (c->n < CONF_NODES_MAX && !conf_node_by(c, "4000000000"))
                check_edit(conf_with_node(c, 4000000000u, "new", addresses), c->n + 1);
        return 0;
}
