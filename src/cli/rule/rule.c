/* rule.c: `coterie rule`: adds, lists and removes path rules. */
#include "commands.h"
#include "outsiders.h"
#include "plan/review.h"
#include "pmxcfs_rules.h"
#include "rule_fix.h"
#include "rule_text.h"
#include "txn/submit.h"

#include "core/rule.h"

#include <glib.h>
#include <string.h>

static int list(struct cli *cli) {
        json_t *rules = NULL, *rule = NULL, *line = NULL;
        size_t i = 0, j = 0;
        int width = 0;
        int exit = cli_ask_json(cli, 2, (const char *const[]){"rule", "list"}, &rules);

        if (exit != 0)
                return exit;
        if (cli->json) {
                cli_print_json(rules);
                json_decref(rules);
                return 0;
        }
        json_array_foreach(rules, i, rule) {
                width = MAX_OF(width, (int)strlen(cli_text(rule, "name")));
        }
        json_array_foreach(rules, i, rule) {
                json_array_foreach(json_object_get(rule, "lines"), j, line) {
                        (void)printf("%-*s  %s\n", width, cli_text(rule, "name"),
                                     json_string_value(line));
                }
        }
        json_decref(rules);
        return 0;
}

/* The pmxcfs profile would add its rule again, and refuse writes meanwhile. It is recognized as
 * Proxmox VE does it, by the symlink `local`: the rule allows no stored one. */
static int check_removal(const struct cli *cli, const char *name) {
        cleanup_free char *mountpoint = NULL;

        if (strcmp(name, PMXCFS_RULE_NAME) != 0)
                return 0;
        int exit = cli_mountpoint(cli, &mountpoint);
        if (exit != 0)
                return exit;
        g_autofree char *link = g_build_filename(mountpoint, "local", NULL);
        if (!g_file_test(link, G_FILE_TEST_IS_SYMLINK))
                return 0;
        return cli_fail(
                cli, CTL_FAILED,
                "the pmxcfs profile needs this rule to keep priv private and guest ids "
                "unique; to change it, use `coterie rule add pmxcfs --replace --file FILE`");
}

/* --- changes */

/* Unlike other refusals, this one has a body: the paths. Removed symlinks are listed too. The last
 * word may be about the users, which a daemon that takes no directories back does not know. */
static int ask(const struct cli *cli, size_t n, const char *const *words, bool names_users) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        int exit = cli_request(cli, n, words, &r);

        if (exit == 0 && names_users && r.status == CTL_USAGE &&
            g_str_has_prefix(r.message, "usage:")) {
                if (arg_given(&cli->args, "--take-back"))
                        return cli_fail(cli, CTL_FAILED,
                                        "the running daemon is too old for --take-back; nothing "
                                        "was changed; run `coterie restart` first");
                ctl_result_done(&r);
                exit = cli_request(cli, n - 1, words, &r);
        }
        if (exit != 0)
                return exit;
        if (r.len > 0)
                (void)fwrite(r.body, 1, r.len, stderr);
        if (r.status != CTL_OK)
                return cli_fail(cli, (int)r.status, "%s", r.message);
        (void)cli_done(cli, "%s", r.message);
        return cli_changed(cli, !strstr(r.message, RULE_UNCHANGED));
}

static int change(const struct cli *cli, bool adds) {
        const char *name = cli->args.words[0];
        const char *words[7] = {"rule", cli->args.command->name, name};
        g_autoptr(GString) text = g_string_new("");
        size_t n = 3;

        if (!rule_name_valid(name, strlen(name)))
                return cli_bad_value(cli, "NAME", name, "up to 64 letters, digits, '.', '_', '-'");
        int exit = adds ? rule_text_from_arguments(cli, text) : check_removal(cli, name);
        if (exit != 0)
                return exit;
        if (adds)
                words[n++] = text->str;
        if (arg_given(&cli->args, "--replace"))
                words[n++] = "replace";
        if (arg_given(&cli->args, "--fix"))
                words[n++] = "fix";
        /* The daemon words its answer by the rules that it has now. */
        (void)cli_drop(submit_try_catch_up(cli));
        if (arg_given(&cli->args, "--fix"))
                exit = cli_tell(cli, rule_fix_review(cli, name, text->str));
        if (exit != 0)
                return exit;
        g_autofree char *users = arg_given(&cli->args, "--take-back")
                                         ? g_strdup("take-back")
                                         : outsiders_word(cli, text->str);
        if (users)
                words[n++] = users;
        return ask(cli, n, words, users != nullptr);
}

static int add(struct cli *cli) {
        const size_t n = cli->args.n;

        if (arg_given(&cli->args, "--file"))
                return n == 1 ? change(cli, true) : cli_usage(cli, "give either a rule or --file");
        return n > 2 ? change(cli, true)
                     : cli_usage(cli, n == 1 ? "KIND is missing" : "PATTERN is missing");
}

static int remove_rule(struct cli *cli) {
        return change(cli, false);
}

#define OPTION_TAKE_BACK                                                                           \
        OPTION("--take-back", "take a directory back, also from a user who has left control_group")

const struct cli_command command_rule = COMMAND(
        "rule", NULL, NULL,
        "manage path rules: forced owners and modes, unique names, lock directories",
        .help = "Rules are replicated and apply on every node. A rule that the tree violates "
                "is refused, with the paths. The kinds are:\n\n"
                "  mode PATTERN… [owner=USER] [group=GROUP] [file=MODE] [dir=MODE] [add=BITS]\n"
                "       [quiet=yes]\n"
                "      force owner and mode at and below the paths; add= sets bits only on "
                "files that match the pattern. With quiet=yes, a chmod or chown to other values "
                "succeeds, and the forced values stay\n"
                "  plain PATTERN…\n"
                "      allow no links, special files or extended attributes at and below the "
                "paths\n"
                "  unique PATTERN… [type=file|dir]\n"
                "      no two matching entries have the same name; a move is allowed\n"
                "  lock PATTERN… after=TIME\n"
                "      matching directories are locks. Setting the mtime renews one, but only "
                "on the node that created it; setting it to 0 breaks one that was not "
                "renewed for TIME\n\n"
                "A PATTERN is a path, with or without the mount point. Its names may hold *, ?, "
                "[a-z], {a,b}, <number>, <u32> and <label>.\n\n"
                "A mode rule without wildcards that forces an owner and a group hands a directory "
                "over, if that owner is in control_group. No rule may then keep paths in it from "
                "that user. Replacing or removing the rule with --fix or --take-back takes the "
                "directory back: the user "
                "loses its files, others lose permission to write, and symlinks that lead outside "
                "are removed. They are only listed if a rule gives the directory to root already.",
        .examples = "coterie rule add secrets mode /secrets owner=root file=0600 dir=0700 --fix\n"
                    "coterie rule add ids unique '/hosts/*/*.conf'\n"
                    "coterie rule add locks lock '/locks/*' after=120s\n"
                    "coterie rule list\n"
                    "coterie rule remove ids",
        .options = OPTIONS(OPTION_JSON),
        .subcommands = SUBCOMMANDS(
                COMMAND("add", "NAME [KIND PATTERN…]", add, "add a rule",
                        .hint = {"KIND", .words = "mode plain unique lock"},
                        .options = OPTIONS(
                                OPTION("--file FILE",
                                       "read the rule's lines from FILE (- for standard input); they take effect together"),
                                OPTION("--replace", "replace a rule of this name"),
                                OPTION("--fix",
                                       "correct wrong owners and modes instead of refusing"),
                                OPTION_EXPOSE, OPTION_TAKE_BACK),
                        .syntax = SYNTAX_EMPTY),
                COMMAND("list", NULL, list, "list the rules"),
                COMMAND("remove", "NAME", remove_rule, "remove a rule",
                        .options = OPTIONS(
                                OPTION("--fix",
                                       "correct wrong owners and modes instead of refusing"),
                                OPTION_EXPOSE, OPTION_TAKE_BACK))));
