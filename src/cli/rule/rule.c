/* rule.c: `coterie rule`: adds, lists and removes path rules. */
#include "cli.h"
#include "common/progress.h"
#include "pmxcfs_rules.h"

#include "base/units.h"
#include "core/rule.h"

#include <glib.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <string.h>

struct arguments {
        const char *file;
        bool replace, fix;
        GPtrArray *words; /* the verb, the name and the rule's own words */
};

static int list(const struct cli *cli) {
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
        errint_t error = 0;
        size_t len = 0;
        cleanup_free char *bytes =
                cli_read_all(strcmp(file, "-") == 0 ? "/dev/stdin" : file, MIB, &len, &error);
        int exit = 0;

        if (!bytes)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, strerror(-error));
        if (strlen(bytes) != len)
                return cli_fail(cli, CTL_USAGE, "%s is not a text file", file);
        g_auto(GStrv) lines = g_strsplit(g_strchomp(bytes), "\n", -1);
        for (char **line = lines; exit == 0 && *line; line++)
                exit = append_line(cli, text, *line);
        return exit;
}

static int make_text(const struct cli *cli, const struct arguments *a, GString *text) {
        char fault[RULE_FAULT_MAX];
        int exit = a->file ? append_file(cli, text, a->file) : 0;

        for (unsigned i = 2; exit == 0 && i < a->words->len; i++)
                exit = append_word(cli, text, a->words->pdata[i]);
        if (!a->file)
                g_string_append_c(text, '\n');
        if (exit == 0 && rule_text_check(text->str, text->len, fault) < 0)
                return cli_fail(cli, CTL_USAGE, "%s", fault);
        return exit;
}

/* A pattern that begins with the mount point is valid, but would protect nothing. */
static int check_patterns(const struct cli *cli, const char *text) {
        g_autoptr(GString) mount = g_string_new("");
        g_auto(GStrv) words = g_strsplit_set(text, " \n", -1);
        json_t *status = NULL;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);

        if (exit != 0)
                return exit;
        append_escaped(mount, cli_text(status, "mountpoint"));
        json_decref(status);
        for (char **word = words; mount->len > 1 && *word; word++) {
                const char *rest = value_of(*word, mount->str);
                if (rest && (!rest[0] || rest[0] == '/'))
                        return cli_fail(cli, CTL_USAGE,
                                        "%s begins with the mount point, but patterns start at the "
                                        "root of the tree: write %s",
                                        *word, rest[0] ? rest : "/");
        }
        return 0;
}

/* The pmxcfs profile would add its rule again, and refuse writes meanwhile. It is recognized as
 * Proxmox VE does it, by the symlink `local`: the rule allows no stored one. */
static int check_removal(const struct cli *cli, const char *name) {
        json_t *status = NULL;

        if (strcmp(name, PMXCFS_RULE_NAME) != 0)
                return 0;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);
        if (exit != 0)
                return exit;
        g_autofree char *link = g_build_filename(cli_text(status, "mountpoint"), "local", NULL);
        json_decref(status);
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
        cleanup_fd int fd = -1;

        progress_step(cli, "waiting for the daemon", 0, PROGRESS_SHARE);
        errint_t error = ctl_connect(cli->run_dir, cli->timeout_ms, &fd);
        if (error == 0)
                error = ctl_ask(fd, n, words, &r);
        progress_end();
        if (error < 0)
                return cli_fail_asking(cli, error);
        if (r.len > 0)
                (void)fwrite(r.body, 1, r.len, stderr);
        return r.status == CTL_OK ? cli_done(cli, "%s", r.message)
                                  : cli_fail(cli, (int)r.status, "%s", r.message);
}

static int change(const struct cli *cli, const struct arguments *a, bool adds) {
        const char *name = a->words->pdata[1];
        const char *words[6] = {"rule", a->words->pdata[0], name};
        g_autoptr(GString) text = g_string_new("");
        size_t n = 3;

        if (!rule_name_valid(name, strlen(name)))
                return cli_bad_value(cli, "NAME", name, "up to 64 letters, digits, '.', '_', '-'");
        int exit = adds ? make_text(cli, a, text) : check_removal(cli, name);
        if (exit == 0 && adds)
                exit = check_patterns(cli, text->str);
        if (exit != 0)
                return exit;
        if (adds)
                words[n++] = text->str;
        if (a->replace)
                words[n++] = "replace";
        if (a->fix)
                words[n++] = "fix";
        return ask(cli, n, words);
}

int cli_rule(struct cli *cli, int argc, char **argv) {
        g_autoptr(GPtrArray) words = g_ptr_array_new();
        struct arguments a = {.words = words};

        for (int i = 0; i < argc; i++) {
                const char *file = cli_value("--file", argc, argv, &i);
                if (file)
                        a.file = file;
                else if (strcmp(argv[i], "--replace") == 0)
                        a.replace = true;
                else if (strcmp(argv[i], "--fix") == 0)
                        a.fix = true;
                else if (argv[i][0] == '-')
                        return cli_usage(cli);
                else
                        g_ptr_array_add(words, argv[i]);
        }
        const char *verb = words->len > 0 ? words->pdata[0] : "";
        if (strcmp(verb, "list") == 0 && argc == 1)
                return list(cli);
        if (strcmp(verb, "remove") == 0 && words->len == 2 && !a.file && !a.replace)
                return change(cli, &a, false);
        if (strcmp(verb, "add") == 0 && (a.file ? words->len == 2 : words->len > 3))
                return change(cli, &a, true);
        if (words->len == 0)
                return cli_missing(cli, "add, list or remove");
        if (words->len == 1 && (strcmp(verb, "add") == 0 || strcmp(verb, "remove") == 0))
                return cli_missing(cli, "NAME");
        if (strcmp(verb, "add") == 0 && !a.file)
                return cli_missing(cli, words->len == 2 ? "KIND" : "PATTERN");
        return cli_usage(cli);
}
