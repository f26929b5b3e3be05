/* corosync_check.c: see corosync_check.h. */
#include "config/corosync_check.h"

#include "base/program.h"

#include <glib.h>
#include <string.h>

#define PARSER_ERROR "parser error: /dev/stdin:"

/* Later sections override earlier ones. This keeps the trial out of the real corosync's log. */
static const char quiet[] = "\nlogging {\nto_stderr: yes\nto_logfile: no\nto_syslog: no\n}\n";

char *corosync_check(const char *text, const char *key_file, bool only_syntax) {
        g_autofree char *key =
                key_file ? g_strdup_printf("totem {\nkeyfile: %s\n}\n", key_file) : NULL;
        /* corosync's unit may create the default directory only at the first start. */
        const char *state = strstr(text, "state_dir") ? "" : "system {\nstate_dir: /\n}\n";
        g_autofree char *trial = g_strconcat(text, quiet, state, key, NULL);
        g_autofree char *output = program_run(
                (const char *const[]){"corosync", "-t", "-c", "/dev/stdin", NULL}, trial);

        if (!output)
                return NULL;
        const char *parser = strstr(output, PARSER_ERROR);
        if (parser) {
                parser += strlen(PARSER_ERROR);
                return program_one_line(
                        g_strdup_printf("line %.*s", (int)strcspn(parser, "\n"), parser));
        }
        if (only_syntax)
                return NULL;
        const char *error = strstr(output, "error   [");
        const char *message = error ? strstr(error, "] ") : NULL;
        if (!message)
                return program_one_line(g_steal_pointer(&output));
        return program_one_line(g_strndup(message + 2, strcspn(message + 2, "\n")));
}
