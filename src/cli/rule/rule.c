/* rule.c: `coterie rule`: adds, lists and removes path rules. */
#include "commands.h"
#include "pmxcfs_rules.h"
#include "txn/submit.h"

#include "base/resolve.h"
#include "base/units.h"
#include "core/rule.h"
#include "txn/tree_path.h"

#include <glib.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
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

/* --- the text. Every node must read it alike, so it holds numeric ids, plain units and ASCII. */

static const char *value_of(const char *word, const char *key) {
        return strncmp(word, key, strlen(key)) == 0 ? word + strlen(key) : NULL;
}

static bool is_name(const char *value) {
        return value && value[strspn(value, "0123456789")];
}

static int append_after(const struct cli *cli, GString *text, const char *value) {
        uint64_t ms = 0;

        if (parse_duration(value, &ms) < 0 || ms == DURATION_NEVER)
                return cli_bad_value(cli, "after", value, DURATION_SYNTAX);
        if (ms % 1000 == 0)
                g_string_append_printf(text, "after=%" PRIu64 "s", ms / 1000);
        else
                g_string_append_printf(text, "after=%" PRIu64 "ms", ms);
        return 0;
}

static void append_escaped(GString *text, const char *word) {
        for (const char *p = word; *p; p++) {
                bool escaped = p[0] == '\\' && p[1];
                p += escaped;
                if (!g_ascii_isgraph(*p) || (p == word && *p == '#'))
                        g_string_append_printf(text, "\\x%02x", (uint8_t)*p);
                else
                        g_string_append_len(text, p - escaped, 1 + escaped);
        }
}

static int append_word(const struct cli *cli, GString *text, const char *word) {
        const char *user = value_of(word, "owner="), *group = value_of(word, "group=");
        const char *after = value_of(word, "after=");
        const struct passwd *pw = is_name(user) ? getpwnam(user) : NULL;
        const struct group *gr = is_name(group) ? getgrnam(group) : NULL;

        if (is_name(user) && !pw)
                return cli_bad_value(cli, "owner", user, "a user of this machine, or a number");
        if (is_name(group) && !gr)
                return cli_bad_value(cli, "group", group, "a group of this machine, or a number");
        if ((word[0] == '/' || !strchr(word, '=')) && cli_check_pattern(cli, word, PATTERN_RULE))
                return CTL_USAGE;
        if (text->len > 0 && text->str[text->len - 1] != '\n')
                g_string_append_c(text, ' ');
        if (after)
                return append_after(cli, text, after);
        if (pw)
                g_string_append_printf(text, "owner=%u", pw->pw_uid);
        else if (gr)
                g_string_append_printf(text, "group=%u", gr->gr_gid);
        else
                append_escaped(text, word);
        return 0;
}

/* Comments are dropped. Their lines stay, so that messages give the right line numbers. */
static int append_line(const struct cli *cli, GString *text, const char *line) {
        g_auto(GStrv) words = g_strsplit_set(line, " \t\r", -1);
        int exit = 0;

        for (char **word = words; exit == 0 && *word && (*word)[0] != '#'; word++)
                exit = (*word)[0] ? append_word(cli, text, *word) : 0;
        g_string_append_c(text, '\n');
        return exit;
}

static int append_file(const struct cli *cli, GString *text, const char *file) {
        cleanup_free char *bytes = NULL;
        char why[RESOLVE_WHY];
        size_t len = 0;
        int exit = 0;

        if (resolve_read(strcmp(file, "-") == 0 ? "/dev/stdin" : file, MIB, &bytes, &len, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, why);
        if (strlen(bytes) != len)
                return cli_fail(cli, CTL_USAGE, "%s is not a text file", file);
        const char *line_end = strchr(g_strchomp(bytes), '\n') ? "\n" : "\r";
        g_auto(GStrv) lines = g_strsplit(bytes, line_end, -1);
        for (char **line = lines; exit == 0 && *line; line++)
                exit = append_line(cli, text, *line);
        return exit;
}

static int make_text(const struct cli *cli, GString *text) {
        const char *file = arg_text(&cli->args, "--file");
        char fault[RULE_FAULT_MAX];
        int exit = file ? append_file(cli, text, file) : 0;

        for (size_t i = 1; exit == 0 && i < cli->args.n; i++)
                exit = append_word(cli, text, cli->args.words[i]);
        if (!file)
                g_string_append_c(text, '\n');
        if (exit == 0 && rule_text_check(text->str, text->len, fault) < 0)
                return cli_fail(cli, CTL_USAGE, "%s", fault);
        return exit;
}

/* `word` is escaped, but the mount point in it has to be compared as it is. */
static void append_rooted(const struct cli *cli, const json_t *status, GString *text,
                          const char *word) {
        g_autoptr(GString) mount = g_string_new("");

        append_escaped(mount, cli_text(status, "mountpoint"));
        const char *rest = value_of(word, mount->str);
        g_autofree char *given =
                rest ? g_strconcat(cli_text(status, "mountpoint"), rest, NULL) : g_strdup(word);
        g_autofree char *rooted = tree_path_pattern(cli, status, given);
        append_escaped(text, rooted);
}

static int root_patterns(const struct cli *cli, GString *text) {
        g_autofree char *given = g_strdup(text->str);
        json_auto_t *status = NULL;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);

        g_string_truncate(text, 0);
        for (const char *p = given; exit == 0 && *p; p++) { /* the text ends with a newline */
                g_autofree char *word = g_strndup(p, strcspn(p, " \n"));
                append_rooted(cli, status, text, word);
                p += strlen(word);
                g_string_append_c(text, *p);
        }
        return exit;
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

/* Unlike other refusals, this one has a body: the paths. */
static int ask(const struct cli *cli, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        int exit = cli_request(cli, n, words, &r);

        if (exit != 0)
                return exit;
        if (r.len > 0)
                (void)fwrite(r.body, 1, r.len, stderr);
        return r.status == CTL_OK ? cli_done(cli, "%s", r.message)
                                  : cli_fail(cli, (int)r.status, "%s", r.message);
}

static int change(const struct cli *cli, bool adds) {
        const char *name = cli->args.words[0];
        const char *words[6] = {"rule", cli->args.command->name, name};
        g_autoptr(GString) text = g_string_new("");
        size_t n = 3;

        if (!rule_name_valid(name, strlen(name)))
                return cli_bad_value(cli, "NAME", name, "up to 64 letters, digits, '.', '_', '-'");
        int exit = adds ? make_text(cli, text) : check_removal(cli, name);
        if (exit == 0 && adds)
                exit = root_patterns(cli, text);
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
        return ask(cli, n, words);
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
                "[a-z], {a,b}, <number>, <u32> and <label>.",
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
                                       "correct wrong owners and modes instead of refusing")),
                        .syntax = SYNTAX_EMPTY),
                COMMAND("list", NULL, list, "list the rules"),
                COMMAND("remove", "NAME", remove_rule, "remove a rule",
                        .options = OPTIONS(OPTION(
                                "--fix", "correct wrong owners and modes instead of refusing")))));
