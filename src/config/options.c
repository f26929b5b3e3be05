/* options.c: the table, setting values from text, the command line. */
#include "config/options.h"

#include "base/nearest.h"
#include "base/pattern.h"
#include "base/wrap.h"
#include "core/history_settings.h"
#include "core/settings.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

static const struct option_info table[] = {
#define X(field, type, name, def, min, max, choices, help) {name, type, def, choices, help, min, max, offsetof(struct options, field)},
        OPTIONS_TABLE(X)
#undef X
};

size_t options_count(void) {
        return ARRAY_LEN(table);
}

const struct option_info *options_info(size_t i) {
        PRE(i < ARRAY_LEN(table));
        return &table[i];
}

static struct option_value *value_of(const struct options *o, const struct option_info *info) {
        return (struct option_value *)(void *)((char *)(uintptr_t)o + info->offset);
}

static bool has_text(const struct option_info *info) {
        return info->type == OPTION_TEXT || info->type == OPTION_GROUP;
}

static bool same_name(const char *a, const char *b) {
        for (; *a && *b; a++, b++)
                if ((*a == '-' ? '_' : g_ascii_tolower(*a)) != *b)
                        return false;
        return *a == *b;
}

const struct option_info *options_find(const char *name) {
        for (size_t i = 0; i < ARRAY_LEN(table); i++)
                if (same_name(name, table[i].name))
                        return &table[i];
        return NULL;
}

static errint_t unknown(const char *name, char reason[OPTIONS_REASON]) {
        struct nearest near;
        char quoted[80];

        nearest_begin(&near, name);
        for (size_t i = 0; i < ARRAY_LEN(table); i++) {
                nearest_offer(&near, name, table[i].name);
                if (strncmp(name, "no", 2) == 0)
                        nearest_offer(&near, name + 2, table[i].name);
        }
        (void)log_quote(name, strlen(name), quoted, sizeof(quoted));
        if (settings_find(name, strlen(name)))
                (void)snprintf(reason, OPTIONS_REASON, "%s is a cluster-wide setting; change it with `coterie set`", name);
        else if (near.name)
                (void)snprintf(reason, OPTIONS_REASON, "unknown option %s; did you mean \"%s\"?", quoted, near.name);
        else
                (void)snprintf(reason, OPTIONS_REASON, "unknown option %s; coteried --help lists them", quoted);
        return -EINVAL;
}

static errint_t choice(const char *choices, const char *text, uint64_t *ret) {
        size_t len = strlen(text);
        uint64_t i = 0;

        for (const char *p = choices; *p; i++) {
                size_t n = strcspn(p, " ");
                if (n == len && strncasecmp(p, text, n) == 0) {
                        *ret = i;
                        return 0;
                }
                p += n + (p[n] == ' ');
        }
        return -EINVAL;
}

static errint_t parse_value(const struct option_info *info, const char *text, uint64_t *ret) {
        switch (info->type) {
        case OPTION_BOOL:
                if (info->max == OPTION_AUTO && strcasecmp(text, "auto") == 0) {
                        *ret = OPTION_AUTO;
                        return 0;
                }
                return parse_bool(text, ret);
        case OPTION_BYTES:
                return parse_bytes(text, ret);
        case OPTION_DURATION:
                return parse_duration(text, ret);
        case OPTION_CHOICE:
                return choice(info->choices, text, ret);
        case OPTION_NUMBER: {
                errint_t error = parse_bytes(text, ret);
                return error == 0 && text[strspn(text, "0123456789")] != '\0' ? -EINVAL : error;
        }
        case OPTION_GROUP:
                return parse_group(text, ret);
        case OPTION_TEXT:
                *ret = strlen(text);
                return 0;
        }
        return -EINVAL;
}

void options_valid(const struct option_info *info, char *buf, size_t size) {
        char low[32], high[32];

        switch (info->type) {
        case OPTION_BOOL:
                (void)snprintf(buf, size, "%s", info->max == OPTION_AUTO ? "yes, no or auto" : "yes or no");
                break;
        case OPTION_CHOICE:
                (void)snprintf(buf, size, "one of: %s", info->choices);
                break;
        case OPTION_NUMBER:
                (void)snprintf(buf, size, "%llu to %llu", (unsigned long long)info->min, (unsigned long long)info->max);
                break;
        case OPTION_BYTES:
                format_bytes(info->min, low, sizeof(low));
                format_bytes(info->max, high, sizeof(high));
                (void)snprintf(buf, size, "%s to %s", low, high);
                break;
        case OPTION_DURATION:
                format_duration(info->min, low, sizeof(low));
                format_duration(info->max, high, sizeof(high));
                (void)snprintf(buf, size, info->max == DURATION_NEVER ? "at least %s, or %s" : "%s to %s", low, high);
                break;
        case OPTION_GROUP:
                (void)snprintf(buf, size, "a group name or number on this system, or empty");
                break;
        case OPTION_TEXT:
                (void)snprintf(buf, size, "%llu to %llu bytes of text", (unsigned long long)info->min, (unsigned long long)info->max);
                break;
        }
}

errint_t options_set(struct options *o, const char *name, const char *value, char reason[OPTIONS_REASON]) {
        const struct option_info *info = options_find(name);
        uint64_t v = 0;

        if (!info)
                return unknown(name, reason);
        const bool deferred = info->type == OPTION_GROUP && o->defers_group && value[strspn(value, "0123456789")] != '\0';
        errint_t error = parse_value(info, deferred ? "" : value, &v);
        if (error < 0 || v < info->min || v > info->max) {
                char quoted[96], valid[160];
                const char *syntax = info->type == OPTION_BYTES ? ", as " BYTES_SYNTAX : info->type == OPTION_DURATION ? ", as " DURATION_SYNTAX : "";
                options_valid(info, valid, sizeof(valid));
                (void)snprintf(reason, OPTIONS_REASON, "%s: bad value %s; valid: %s%s", info->name,
                               log_quote(value, strlen(value), quoted, sizeof(quoted)), valid, error == -EINVAL ? syntax : "");
                return -EINVAL;
        }
        struct option_value *to = value_of(o, info);
        const char *fault = to == &o->lazy_paths ? history_exclude_fault(value, strlen(value)) : NULL;
        if (fault) {
                (void)snprintf(reason, OPTIONS_REASON, "%s: %s", info->name, pattern_invisible_mistake(value) ?: fault);
                return -EINVAL;
        }
        to->number = v;
        to->set = true;
        if (has_text(info)) {
                free(to->text);
                to->text = xstrdup(value);
        }
        return 0;
}

void options_text(const struct options *o, const struct option_info *info, char *buf, size_t size) {
        const struct option_value *v = value_of(o, info);

        switch (info->type) {
        case OPTION_BOOL:
                (void)snprintf(buf, size, "%s", v->number == OPTION_AUTO ? "auto" : v->number ? "yes" : "no");
                break;
        case OPTION_CHOICE: {
                const char *p = info->choices;
                for (uint64_t i = 0; i < v->number; i++)
                        p = strchr(p, ' ') + 1; /* the number came from this list */
                (void)snprintf(buf, size, "%.*s", (int)strcspn(p, " "), p);
                break;
        }
        case OPTION_NUMBER:
                (void)snprintf(buf, size, "%llu", (unsigned long long)v->number);
                break;
        case OPTION_BYTES:
                format_bytes(v->number, buf, size);
                break;
        case OPTION_DURATION:
                format_duration(v->number, buf, size);
                break;
        case OPTION_GROUP:
        case OPTION_TEXT:
                (void)snprintf(buf, size, "%s", v->text);
                break;
        }
}

void options_init(struct options *o) {
        memset(o, 0, sizeof(*o));
        for (size_t i = 0; i < ARRAY_LEN(table); i++) {
                struct option_value *v = value_of(o, &table[i]);
                if (has_text(&table[i]))
                        v->text = xstrdup(table[i].def);
                if (table[i].type != OPTION_TEXT) {
                        errint_t error = parse_value(&table[i], table[i].def, &v->number);
                        POST(error == 0 && v->number >= table[i].min && v->number <= table[i].max);
                }
        }
        char own[RUN_DIR_MAX + 1];
        if (user_run_dir(own) && access(RUN_DIR_SYSTEM, W_OK) < 0) {
                free(o->run_dir.text);
                o->run_dir.text = xstrdup(own);
        }
}

void options_done(struct options *o) {
        for (size_t i = 0; i < ARRAY_LEN(table); i++)
                free(value_of(o, &table[i])->text);
        free(o->mountpoint);
        free(o->config_file);
        for (size_t i = 0; i < o->n_late; i++) {
                free(o->late[i].name);
                free(o->late[i].value);
        }
        free(o->late);
        memset(o, 0, sizeof(*o));
}

/* --- -o */

/* Words that mount(8), systemd and fstab use among themselves, or that say what is so anyway. */
static bool is_foreign_word(const char *word) {
        static const char *const words[] = {"defaults", "auto",       "noauto",   "user",       "nouser", "users", "owner",
                                            "group",    "nofail",     "fail",     "_netdev",    "rw",     "atime", "noatime",
                                            "relatime", "norelatime", "diratime", "nodiratime", "async",  "loud",  "silent",
                                            "lazytime", "nolazytime", "strictatime", "nostrictatime", "iversion", "noiversion", "nomand",
                                            "allow_other", "default_permissions", "nonempty"};
        static const char *const prefixes[] = {"x-", "comment=", "user=", "user_id=", "group_id=", "max_read="};
        for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
                if (strncasecmp(word, prefixes[i], strlen(prefixes[i])) == 0)
                        return true;
        for (size_t i = 0; i < ARRAY_LEN(words); i++)
                if (strcmp(word, words[i]) == 0)
                        return true;
        return false;
}

static errint_t set_word(struct options *o, char *word, char reason[OPTIONS_REASON]) {
        char *value = strchr(word, '=');
        const struct option_info *info;

        if (is_foreign_word(word))
                return 0;
        if (strcmp(word, "ro") == 0)
                return options_set(o, "read_only", "yes", reason);
        if (strcmp(word, "sync") == 0 || strcmp(word, "dirsync") == 0)
                return options_set(o, "sync_level", "file", reason);
        if (strncmp(word, "fsname=", strlen("fsname=")) == 0)
                return options_set(o, "source", value + 1, reason);
        if (strcmp(word, "remount") == 0) {
                (void)snprintf(reason, OPTIONS_REASON, "mount options cannot be changed while mounted: unmount and mount again");
                return -EINVAL;
        }
        if (value) {
                *value++ = '\0';
                if (options_find(word) == options_find("lazy_paths") && value[0] == '"' && g_str_has_suffix(value + 1, "\""))
                        *strrchr(++value, '"') = '\0'; /* a context keeps its quotes, for the kernel */
                return options_set(o, word, value, reason);
        }
        info = options_find(word);
        if (info && info->type == OPTION_BOOL)
                return options_set(o, word, "yes", reason);
        if (strncmp(word, "no", 2) == 0 && (info = options_find(word + 2)) && info->type == OPTION_BOOL)
                return options_set(o, word + 2, "no", reason);
        if (info) {
                (void)snprintf(reason, OPTIONS_REASON, "%s needs a value: %s=…", info->name, info->name);
                return -EINVAL;
        }
        return unknown(word, reason);
}

errint_t options_set_list(struct options *o, const char *list, char reason[OPTIONS_REASON]) {
        cleanup_free char *copy = xstrdup(list);

        for (char *rest = copy; rest;) {
                char *word = rest, *value = word + strcspn(word, "=,");
                if (g_str_has_prefix(value, "=\"")) /* may contain commas, as an SELinux context does */
                        rest = strstr(value + 2, "\"") ?: word;
                (void)strsep(&rest, ",");
                errint_t error = word[0] ? set_word(o, word, reason) : 0;
                if (error < 0)
                        return error;
        }
        return 0;
}

/* --- the command line */

/* name NULL: a list. */
static errint_t set_late(struct options *o, const char *name, const char *value, char reason[OPTIONS_REASON]) {
        return name ? options_set(o, name, value, reason) : options_set_list(o, value, reason);
}

/* Now, so that a fault is told at once, and again after the file, over what stands there. */
static errint_t take_value(struct options *o, const char *name, const char *value, char reason[OPTIONS_REASON]) {
        o->late = xrealloc(o->late, (o->n_late + 1) * sizeof(*o->late));
        o->late[o->n_late++] = (struct option_late){.name = name ? xstrdup(name) : NULL, .value = xstrdup(value)};
        return set_late(o, name, value, reason);
}

static errint_t set_all_late(struct options *o, const struct options *from, char reason[OPTIONS_REASON]) {
        errint_t error = 0;

        for (size_t i = 0; i < from->n_late && error == 0; i++)
                error = set_late(o, from->late[i].name, from->late[i].value, reason);
        return error;
}

static errint_t needs_value(const char *arg, char reason[OPTIONS_REASON]) {
        char quoted[80];
        (void)snprintf(reason, OPTIONS_REASON, "%s needs a value; coteried --help shows the usage",
                       log_quote(arg, strlen(arg), quoted, sizeof(quoted)));
        return -EINVAL;
}

static bool take_flag(struct options *o, const char *arg) {
        if (strcmp(arg, "-f") == 0 || strcmp(arg, "--foreground") == 0)
                o->foreground = true;
        else if (strcmp(arg, "--check-config") == 0)
                o->check_config = true;
        else if (strcmp(arg, "--keep-network") == 0)
                o->keep_network = true;
        else if (strcmp(arg, "--seal") == 0)
                o->seal = true;
        else if (strcmp(arg, "--unseal") == 0)
                o->unseal = true;
        else if (strcmp(arg, "--help") == 0 || strcmp(arg, "-h") == 0)
                o->help = true;
        else if (strcmp(arg, "--version") == 0 || strcmp(arg, "-V") == 0)
                o->version = true;
        else
                return false;
        return true;
}

/* --name, --name=value, --name value; *i moves over what was taken. */
/* Such a word is not taken as a value: the value was probably an unset variable. */
static bool is_option(const char *arg) {
        cleanup_free char *name = strndup(arg, strcspn(arg, "="));

        POST(name != NULL);
        return take_flag(&(struct options){0}, arg) || strcmp(arg, "-o") == 0 || strcmp(arg, "--") == 0 || strcmp(name, "--config") == 0 ||
               (strncmp(name, "--", 2) == 0 && options_find(name + 2));
}

static errint_t take_long(struct options *o, int argc, char **argv, int *i, char reason[OPTIONS_REASON]) {
        cleanup_free char *name = xstrdup(argv[*i] + 2);
        char *value = strchr(name, '=');
        const struct option_info *info;

        if (value)
                *value++ = '\0';
        info = options_find(name);
        if (!info && strcmp(name, "config") != 0)
                return unknown(name, reason);
        if (!value && info && info->type == OPTION_BOOL) {
                value = (char *)(uintptr_t) "yes";
        } else if (!value) {
                if (*i + 1 >= argc || is_option(argv[*i + 1]))
                        return needs_value(argv[*i], reason);
                value = argv[++*i];
        }
        if (!info) {
                free(o->config_file);
                o->config_file = xstrdup(value);
                return 0;
        }
        return take_value(o, info->name, value, reason);
}

static errint_t take_argument(struct options *o, const char *arg, char reason[OPTIONS_REASON]) {
        char quoted[96];

        if (o->mountpoint) {
                (void)snprintf(reason, OPTIONS_REASON, "unexpected argument %s after the mount point",
                               log_quote(arg, strlen(arg), quoted, sizeof(quoted)));
                return -EINVAL;
        }
        o->mountpoint = xstrdup(arg);
        return 0;
}

static errint_t take(struct options *o, int argc, char **argv, int *i, char reason[OPTIONS_REASON]) {
        const char *arg = argv[*i];

        if (take_flag(o, arg))
                return 0;
        if (strncmp(arg, "-o", 2) == 0) {
                const char *list = arg[2] ? arg + 2 : *i + 1 < argc ? argv[++*i] : NULL;
                if (!list)
                        return needs_value("-o", reason);
                return take_value(o, NULL, list, reason);
        }
        if (strncmp(arg, "--", 2) == 0 && arg[2])
                return take_long(o, argc, argv, i, reason);
        if (arg[0] == '-' && arg[1] && arg[1] != '-')
                return unknown(arg, reason);
        return take_argument(o, arg, reason);
}

errint_t options_parse(struct options *o, int argc, char **argv, char reason[OPTIONS_REASON]) {
        bool only_arguments = false;
        errint_t error = 0;

        for (int i = 1; i < argc && error == 0; i++) {
                if (!only_arguments && strcmp(argv[i], "--") == 0)
                        only_arguments = true;
                else
                        error = only_arguments ? take_argument(o, argv[i], reason) : take(o, argc, argv, &i, reason);
        }
        if (error < 0 || o->help || o->version || o->keep_network)
                return error;
        if (o->check_config && !o->config_file && o->n_late == 0 && !o->mountpoint)
                o->config_file = xstrdup(config_installed());
        o->defers_group &= !o->check_config;
        if (o->config_file || o->check_config) {
                error = o->config_file ? config_read(o, o->config_file, reason) : 0;
                if (error < 0 || (error = set_all_late(o, o, reason)) < 0)
                        return error;
        }
        if (o->check_config)
                return 0;
        if (!o->mountpoint && o->mount_at.text[0])
                o->mountpoint = xstrdup(o->mount_at.text);
        if (!o->mountpoint) {
                (void)snprintf(reason, OPTIONS_REASON, "no mount point given; usage: coteried --standalone --db FILE MOUNTPOINT");
                return -EINVAL;
        }
        if (!o->db.text[0] && !o->seal && !o->unseal) {
                (void)snprintf(reason, OPTIONS_REASON, "no database given; add --db FILE, or db = FILE to the configuration file");
                return -EINVAL;
        }
        return 0;
}

errint_t options_reload(const struct options *from, struct options *ret, char reason[OPTIONS_REASON]) {
        errint_t error = 0;

        options_init(ret);
        ret->defers_group = true;
        if (from->config_file)
                error = config_read(ret, from->config_file, reason);
        return error < 0 ? error : set_all_late(ret, from, reason);
}

static void print_row(int fd, const char *head, const char *text) {
        cleanup_free char *row = wrap_beside(head, text, wrap_help_width(fd));

        dprintf(fd, "%s\n", row);
}

void options_usage(int fd) {
        print_row(fd, "usage: coteried ", "[--standalone] --db FILE [OPTIONS] MOUNTPOINT");
        print_row(fd, "", "Mount a Coterie tree; returns when it is ready. Stop it with SIGTERM or `coterie stop`.\n");
        print_row(fd, "  -f, --foreground     ", "stay in the foreground, log to standard error");
        print_row(fd, "      --config FILE    ", "read options from FILE (name = value); the command line overrides them");
        print_row(fd, "      --check-config   ", "only check the options and the file; by itself, the installed file");
        print_row(fd, "      --keep-network   ", "for the unit files: pass the network namespace to the service manager");
        print_row(fd, "      --seal           ", "for the unit files: make the empty directory below the mount immutable");
        print_row(fd, "      --unseal         ", "make that directory writable again");
        print_row(fd, "      --restart DIR    ", "for package scripts: the same as `coterie --run-dir DIR restart`");
        print_row(fd, "  -o NAME=VALUE,…      ", "options as for mount(8)");
        print_row(fd, "  -h, --help           ", "show this help");
        print_row(fd, "  -V, --version        ", "print the version\n");
        print_row(fd, "", "Options, as --name-of-option=VALUE, in -o or in the file:");
        for (size_t i = 0; i < ARRAY_LEN(table); i++) {
                char valid[160], head[64], values[256];
                options_valid(&table[i], valid, sizeof(valid));
                (void)snprintf(head, sizeof(head), "  %-16s ", table[i].name);
                print_row(fd, head, table[i].help);
                (void)snprintf(head, sizeof(head), "  %-16s ", "");
                (void)snprintf(values, sizeof(values), "(%s%s%s)", valid, table[i].def[0] ? "; default " : "", table[i].def);
                print_row(fd, head, values);
        }
        cleanup_free char *example = wrap_command("coteried --standalone --db /var/lib/coterie/tree.db /etc/cluster.d", wrap_help_width(fd));
        dprintf(fd, "\nexample:\n%s\n", example);
}
