/* ring_conf.c: see ring_conf.h. */
#include "ring_conf.h"

#include "base/resolve.h"
#include "common/profile_host.h"
#include "config/corosync_conf.h"
#include "config/options.h"

#include <sys/stat.h>

static bool is_in_force(const struct session *s) {
        g_autofree char *path = g_strconcat(s->mountpoint, RING_CONF_PATH, NULL);
        cleanup_free char *shared = NULL, *installed = NULL;
        size_t shared_len = 0, installed_len = 0;
        char why[RESOLVE_WHY];

        return resolve_read(COROSYNC_CONF, CONF_TEXT_MAX, &installed, &installed_len, why) == 0 &&
               resolve_read(path, CONF_TEXT_MAX, &shared, &shared_len, why) == 0 &&
               shared_len == installed_len && memcmp(shared, installed, shared_len) == 0;
}

bool ring_conf_leave_out(const struct session *s, GTree *changes) {
        const struct path_change *c = g_tree_lookup(changes, RING_CONF_PATH);

        if (!c || !S_ISREG(c->to.state.mode))
                return false;
        const bool keeps_content = c->from.known && c->from.state.size == c->to.state.size &&
                                   c->from.state.check == c->to.state.check;
        return !keeps_content && is_in_force(s) && g_tree_remove(changes, RING_CONF_PATH);
}

int ring_conf_explain(const struct session *s, struct position then, int exit) {
        g_autofree char *path = g_strconcat(s->mountpoint, RING_CONF_PATH, NULL);
        g_autofree char *show =
                cli_command_line(s->cli, "show", path, "--at", POSITION_WORD(then), NULL);
        cleanup_free char *shown = session_shown(s, RING_CONF_PATH);
        const char *install = "give it to `coterie cluster conf apply FILE --force`";

        if (profile_host_is_addressed(s->cli))
                install = "copy it there with a config_version above the present one";
        return cli_fail(s->cli, exit,
                        "%s stays as it is, because corosync would not follow; %sto go back, save "
                        "the output of `%s`, and %s",
                        shown, exit != 0 ? "nothing was changed; " : "", show, install);
}
