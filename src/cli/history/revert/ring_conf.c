/* ring_conf.c: see ring_conf.h. */
#include "ring_conf.h"

#include <sys/stat.h>

bool ring_conf_leave_out(const struct session *s, GTree *changes) {
        const struct path_change *c = g_tree_lookup(changes, RING_CONF_PATH);

        if (!c || !S_ISREG(c->to.state.mode))
                return false;
        const bool keeps_content = c->from.known && c->from.state.size == c->to.state.size &&
                                   c->from.state.check == c->to.state.check;
        if (keeps_content)
                return false;
        CLEANUP(blob_unrefp) struct blob *in_force = spared_ring_conf(s->mountpoint);
        return in_force && g_tree_remove(changes, RING_CONF_PATH);
}

int ring_conf_explain(const struct session *s, struct position then, int exit) {
        g_autofree char *path = g_strconcat(s->mountpoint, RING_CONF_PATH, NULL);
        g_autofree char *show =
                cli_command_line(s->cli, "show", path, "--at", POSITION_WORD(then), NULL);
        cleanup_free char *shown = session_shown(s, RING_CONF_PATH);

        return cli_fail(s->cli, exit,
                        "%s stays as it is, because corosync would not follow; %sto go back, save "
                        "the output of `%s`, and %s",
                        shown, exit != 0 ? "nothing was changed; " : "", show,
                        spared_ring_conf_way(s->cli));
}
