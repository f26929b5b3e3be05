/* message.c: see message.h. */
#include "message.h"

#include "core/txn_message.h"

static bool takes_message(const struct cli_command *command) {
        const struct cli_option wanted = OPTION_MESSAGE;

        FOR_OPTIONS (o, command)
                if (strcmp(o->spec, wanted.spec) == 0)
                        return true;
        return false;
}

int message_take(struct cli *cli) {
        if (!takes_message(cli->args.command) || !arg_given(&cli->args, "-m"))
                return 0;
        g_autoptr(GString) lines = g_string_new(nullptr);
        for (size_t i = 0; i < arg_count(&cli->args, "-m"); i++)
                g_string_append_printf(lines, "%s\n", arg_nth(&cli->args, "-m", i));
        const char *text = g_strstrip(lines->str);
        if (!text[0])
                return cli_usage(cli, "the message is blank; give a text, or leave out -m");
        if (strlen(text) > TXN_MESSAGE_MAX)
                return cli_fail(cli, CTL_USAGE,
                                "the message has %zu bytes, and the limit is %u; shorten it; "
                                "nothing was changed",
                                strlen(text), TXN_MESSAGE_MAX);
        cli->message = g_strdup(text);
        return 0;
}
