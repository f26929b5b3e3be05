/* rule_text.c: see rule_text.h. */
#include "rule_text.h"

#include "base/units.h"
#include "common/pattern_file.h"
#include "core/rule.h"
#include "txn/tree_path.h"

#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <string.h>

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
        const bool is_key = word[0] != '/' && strchr(word, '=') && !pattern_invisible_mistake(word);
        if (!is_key && cli_check_pattern(cli, word, PATTERN_RULE))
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
static int append_line(const struct cli *cli, GString *text, const char *file, size_t index,
                       const char *line) {
        g_auto(GStrv) words = g_strsplit_set(line, " \t", -1);
        int exit = 0;

        for (char **word = words; exit == 0 && *word && (*word)[0] != '#'; word++) {
                /* In any word, since it may stand for the space before a pattern. */
                const char *mistake = pattern_invisible_mistake(*word);
                if (mistake)
                        return cli_tell(cli, pattern_file_problem(file, index, *word, mistake));
                if ((*word)[0])
                        exit = append_word(cli, text, *word);
        }
        g_string_append_c(text, '\n');
        return exit;
}

static int append_file(const struct cli *cli, GString *text, const char *file) {
        g_auto(GStrv) lines = nullptr;
        int exit = cli_tell(cli, pattern_file_read(file, &lines));

        if (exit != 0)
                return exit;
        guint n = g_strv_length(lines);
        while (n > 1 && !lines[n - 1][strspn(lines[n - 1], " \t")])
                n--;
        for (guint i = 0; exit == 0 && i < n; i++)
                exit = append_line(cli, text, file, i, lines[i]);
        return exit;
}

static int make_text(const struct cli *cli, GString *text) {
        const char *file = arg_text(&cli->args, "--file");
        char fault[RULE_FAULT_MAX];
        int exit = file ? append_file(cli, text, file) : 0;

        for (size_t i = 1; exit == 0 && i < cli->args.n; i++)
                exit = append_word(cli, text, cli->args.words[i]);
        if (!g_str_has_suffix(text->str, "\n"))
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

int rule_text_from_arguments(const struct cli *cli, GString *text) {
        const int exit = make_text(cli, text);

        if (exit != 0)
                return exit;
        return root_patterns(cli, text);
}
