/* adopt_peers.c: see adopt_peers.h. */
#include "adopt_peers.h"

#include "rollout/definition_digest.h"
#include "service/view.h"

#include <string.h>
#include <unistd.h>

/* After a failure, it has no nodes. */
#define VIEW(view_, cli_, node)                                                                    \
        CLEANUP(view_done)                                                                         \
        struct view view_ = {.cli = (cli_), .service = (node)->draft.definition->name};            \
        (void)view_refresh(&(view_))

char *adopt_peers_refuse_guess(const struct cli *cli, const struct adopt_node *n) {
        const struct draft *d = &n->draft;
        const char *name = d->definition->name, *elsewhere = NULL;

        if (!d->is_assumed || !n->is_shared)
                return NULL;
        VIEW(v, cli, n);
        FOR_NODES (peer, &v) {
                if (peer->self || !peer->report.targets[0])
                        continue;
                if (definition_has_targets(d->definition, peer->report.targets))
                        return NULL;
                elsewhere = elsewhere ?: peer->name;
        }
        if (elsewhere)
                return g_strdup_printf(
                        "cannot tell where %s reads its files; run `coterie service adopt %s "
                        "--all` on %s, which copies its definition, or name the DIRECTORY",
                        name, name, elsewhere);
        if (access(d->local, F_OK) == 0)
                return NULL;
        return g_strdup_printf(
                "cannot tell where %s reads the files of %s; install the service, or name its "
                "DIRECTORY, or run `coterie service adopt %s --all` on a node that has it",
                name, d->path, name);
}

/* What a node of version 0.4.0 would report if it had been given the draft. */
static struct definition_digests digests_of_0_4(const struct adopt_node *n) {
        g_autoptr(GString) text = g_string_new(n->draft.old_offer);
        g_autofree char *mount = g_strconcat(n->mountpoint, "/", NULL);

        (void)g_string_replace(text, USUAL_MOUNT "/", mount, 0);
        FILE *f = fmemopen(text->str, text->len, "r");
        POST(f != NULL);
        struct definition *old = definition_parse(n->draft.definition->name, n->draft.file, f);
        const struct definition_digests digests = definition_digests_of(old);
        (void)fclose(f); /* only read */
        definition_free(old);
        return digests;
}

char *adopt_peers_other_definition(const struct cli *cli, const struct adopt_node *n) {
        const struct definition_digests old = digests_of_0_4(n);
        char digest[STATE_TEXT];

        VIEW(v, cli, n);
        definition_digest(n->draft.definition, n->mountpoint, digest);
        FOR_NODES (peer, &v) {
                const struct report *r = &peer->report;
                const bool differs =
                        r->definition[0] ? strcmp(r->definition, digest) != 0
                                         : r->targets[0] && strcmp(r->commands, old.commands) != 0;
                if (differs && !peer->self)
                        return g_strdup(peer->name);
        }
        return NULL;
}

bool adopt_peers_is_at_rest(const struct cli *cli, const struct adopt_node *n) {
        const struct definition_digests own = definition_digests_of(n->draft.definition);

        VIEW(v, cli, n);
        FOR_NODES (peer, &v)
                if (peer->self)
                        return !peer->behind && peer->report.loaded.state[0] &&
                               strcmp(peer->report.targets, own.targets) == 0;
        return false;
}

bool adopt_peers_runs_draft(const struct cli *cli, const struct adopt_node *n) {
        char digest[STATE_TEXT];

        VIEW(v, cli, n);
        definition_digest(n->draft.definition, n->mountpoint, digest);
        FOR_NODES (peer, &v)
                if (peer->self)
                        return strcmp(peer->report.definition, digest) == 0;
        return false;
}
