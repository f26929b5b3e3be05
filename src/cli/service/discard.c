/* discard.c: `coterie service discard`: puts the installed files back, and has the service load
 * them.
 *
 * It is a turn at the targets (rollout/target.h) that needs neither the daemon nor the runner, so
 * it also works while a change is held. If the service works only with the local changes, they
 * return. If it fails either way, they are not the cause, and are discarded with a warning. */
#include "base/env.h"
#include "common/interrupt.h"
#include "rollout/command.h"
#include "selection.h"
#include "service.h"

#define HEALTH_MS 1000UL /* before each try; a reload may return before it takes effect */

struct discard_load {
        const struct definition *definition;
        const char *step; /* the last one */
        struct command_result result;
        bool reloaded; /* `reload` was started */
};

static bool run(struct discard_load *l, const char *step, const char *command) {
        if (!command)
                return true;
        l->step = step;
        command_run(&(struct command){.text = command, .timeout_ms = l->definition->timeout_ms},
                    &l->result);
        return l->result.end == COMMAND_SUCCEEDED;
}

static bool reload(struct discard_load *l) {
        const struct definition *d = l->definition;

        if (d->standby && run(l, "standby", d->standby))
                return true;
        l->reloaded = !d->standby || l->result.answered;
        if (!l->reloaded || !run(l, "reload", d->reload))
                return false;
        for (const uint64_t deadline = env_now_ms() + d->timeout_ms; d->health;) {
                g_usleep(HEALTH_MS * 1000);
                if (run(l, "health", d->health))
                        break;
                if (env_now_ms() >= deadline || interrupted())
                        return false;
        }
        return true;
}

/* Runs the steps again that `failed` has reached. */
static bool passes_now(const struct discard_load *failed) {
        struct discard_load l = {.definition = failed->definition};

        return run(&l, "check", l.definition->check) &&
               (strcmp(failed->step, "check") == 0 || reload(&l));
}

static void print_failure(const struct cli *cli, const struct discard_load *l,
                          const char *consequence) {
        g_auto(GStrv) lines = g_strsplit(l->result.output, "\n", -1);

        (void)cli_fail(cli, 0, "%s: without the local changes, %s %s; %s", l->definition->name,
                       l->step, l->result.reason, consequence);
        for (char **line = lines; *line; line++)
                (void)fprintf(stderr, "    %s\n", *line);
}

static int change_files(const struct selection *s, bool back) {
        const char *name = s->definition->name;
        g_autofree char *note = NULL;
        char *problem = back ? target_restore(name, &note) : target_discard(name, s->named, &note);

        if (note)
                (void)cli_fail(s->cli, 0, "%s", note);
        return service_fail(s->cli, problem);
}

static int discard(const struct selection *s) {
        struct discard_load l = {.definition = s->definition};

        interrupt_catch(); /* the turn must not stay open */
        if (change_files(s, false) != 0)
                return CTL_FAILED;
        const bool passed = run(&l, "check", l.definition->check) && reload(&l);
        if (!passed) {
                if (change_files(s, true) != 0)
                        return CTL_FAILED;
                if (passes_now(&l) || interrupted()) {
                        print_failure(s->cli, &l,
                                      "they were put back; correct the cause, or publish them");
                        return CTL_FAILED;
                }
                print_failure(s->cli, &l,
                              "it fails with them too; repair the service, and reload it");
                if (change_files(s, false) != 0)
                        return CTL_FAILED;
        }
        if (service_fail(s->cli, target_confirm_discard(s->definition->name)) != 0)
                return CTL_FAILED;
        json_auto_t *result = selection_to_json(s);
        if (s->cli->json)
                cli_print_json(result);
        return cli_done(s->cli, "restored %s; the service %s",
                        counted((uint64_t)g_tree_nnodes(s->chosen), "file", "files").text,
                        !passed      ? "has not loaded the result"
                        : l.reloaded ? "was reloaded"
                                     : "is on standby");
}

int service_discard(struct cli *cli) {
        return selection_run(cli, SELECT_NO_NEW, discard);
}
