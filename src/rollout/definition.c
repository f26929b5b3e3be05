/* definition.c: see definition.h. */
#include "rollout/definition.h"

#include "base/keyfile.h"
#include "base/log.h"
#include "base/nearest.h"
#include "base/pattern.h"
#include "base/resolve.h"
#include "base/text.h"
#include "base/units.h"

#include <fnmatch.h>
#include <string.h>

#define DURATION_MAX_MS (3600U * 1000U)

static const char *const keys[] = {"path",       "target",  "owner",        "install", "standby",
                                   "check",      "reload",  "health",       "settle",  "timeout",
                                   "on_failure", "exclude", "check_readers"};

void definition_free(void *definition) {
        struct definition *d = definition;

        if (!d)
                return;
        g_free(d->name);
        g_free(d->problem);
        g_free(d->mistake);
        g_ptr_array_unref(d->paths);
        g_strfreev(d->excluded);
        g_free(d->check);
        g_free(d->reload);
        g_free(d->health);
        g_free(d->standby);
        g_free(d->check_readers);
        for (size_t i = 0; i < d->n_targets; i++) {
                g_free(d->targets[i].local);
                g_free(d->targets[i].user);
                g_free(d->targets[i].group);
        }
        g_free(d->defaults.user);
        g_free(d->defaults.group);
        free(d);
}

bool definition_name_is_valid(const char *name) {
        const size_t n = strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-");

        return n > 0 && n <= SERVICE_NAME_MAX && !name[n];
}

static char *bad_value(const char *key, const char *value, const char *valid) {
        char quoted[160];

        return g_strdup_printf("%s: bad value %s; give %s", key,
                               log_quote(value, strlen(value), quoted, sizeof(quoted)), valid);
}

static char *unknown_key(const char *key) {
        struct nearest near;
        char quoted[96];

        nearest_begin(&near, key);
        for (size_t i = 0; i < ARRAY_LEN(keys); i++)
                nearest_offer(&near, key, keys[i]);
        (void)log_quote(key, strlen(key), quoted, sizeof(quoted));
        return near.name
                       ? g_strdup_printf("unknown key %s; did you mean \"%s\"?", quoted, near.name)
                       : g_strdup_printf(
                                 "unknown key %s; valid: path, target, owner, install, exclude, "
                                 "check, check_readers, standby, reload, health, settle, timeout, "
                                 "on_failure",
                                 quoted);
}

static char *take_command(char **command, const char *key, const char *value) {
        if (*command)
                return g_strdup_printf("%s is given twice; join the commands with &&", key);
        if (!value[0])
                return bad_value(key, value, "a command, or remove the line");
        *command = g_strdup(value);
        return NULL;
}

/* Each runner looks the name up when it needs it, so a directory server may be down meanwhile. */
static char *take_check_readers(struct definition *d, const char *value) {
        const size_t len = strlen(value);

        if (d->check_readers)
                return g_strdup("check_readers is given twice; name one group");
        if (len == 0 || len > SERVICE_GROUP_MAX || strpbrk(value, ":,") ||
            !text_is_printable(value, len))
                return bad_value("check_readers", value, "the name or id of one group");
        d->check_readers = g_strdup(value);
        return nullptr;
}

static char *take_path(struct definition *d, const char *value) {
        if (value[0] != '/' || !text_is_printable(value, strlen(value)))
                return bad_value("path", value, "an absolute path in UTF-8");
        if (d->paths->len == SERVICE_PATHS_MAX)
                return g_strdup_printf("more than %u paths; name a directory above them",
                                       SERVICE_PATHS_MAX);
        g_ptr_array_add(d->paths, g_strdup(value));
        return NULL;
}

/* That of the last path, or NULL. */
static struct definition_target *last_target(struct definition *d) {
        struct definition_target *t = d->n_targets > 0 ? &d->targets[d->n_targets - 1] : NULL;

        return t && t->path == d->paths->pdata[d->paths->len - 1] ? t : NULL;
}

static char *take_target(struct definition *d, const char *value) {
        g_autofree char *local = g_canonicalize_filename(value + strspn(value, "/"), "/");

        if (d->paths->len == 0 || last_target(d))
                return g_strdup("each target needs its own line \"path = PATH\" before it");
        if (value[0] != '/' || !local[1] || !text_is_printable(value, strlen(value)))
                return bad_value("target", value, "an absolute path in UTF-8, other than /");
        for (size_t i = 0; i < d->n_targets; i++)
                if (resolve_below(d->targets[i].local, local) ||
                    resolve_below(local, d->targets[i].local))
                        return bad_value("target", value, "a path that overlaps no other target");
        d->targets[d->n_targets++] = (struct definition_target){
                .path = d->paths->pdata[d->paths->len - 1], .local = g_steal_pointer(&local)};
        return NULL;
}

static char *take_owner(struct definition *d, const char *value) {
        struct definition_target *t = d->n_targets > 0 ? last_target(d) : &d->defaults;
        g_auto(GStrv) names = g_strsplit(value, ":", 3);

        if (!t || t->user)
                return g_strdup("each owner needs its own line \"target = PATH\" before it");
        if (g_strv_length(names) != 2 || !names[0][0] || !names[1][0] ||
            !text_is_printable(value, strlen(value)))
                return bad_value("owner", value, "USER:GROUP");
        t->user = g_strdup(names[0]);
        t->group = g_strdup(names[1]);
        return NULL;
}

static char *take_install(struct definition *d, const char *value) {
        struct definition_target *t = d->n_targets > 0 ? last_target(d) : &d->defaults;

        if (!t || t->names_install)
                return g_strdup("each install needs its own line \"target = PATH\" before it");
        t->names_install = true;
        t->merges = g_ascii_strcasecmp(value, "merge") == 0;
        return t->merges || g_ascii_strcasecmp(value, "mirror") == 0
                       ? NULL
                       : bad_value("install", value, "merge or mirror");
}

static void add_pattern(struct definition *d, const char *pattern) {
        const size_t n = g_strv_length(d->excluded);

        if (!pattern[0] || g_strv_contains((const char *const *)d->excluded, pattern))
                return;
        d->excluded = g_renew(char *, d->excluded, n + 2);
        d->excluded[n] = g_strdup(pattern);
        d->excluded[n + 1] = NULL;
}

static char *take_exclude(struct definition *d, const char *value) {
        g_auto(GStrv) words = g_strsplit_set(value, " \t", -1);
        bool is_valid = value[0];

        for (char **word = words; *word; word++) {
                g_autofree char *plain = g_canonicalize_filename(*word, "/");
                if (**word == '/' || g_str_has_prefix(*word, "../"))
                        is_valid = false;
                else
                        add_pattern(d, plain + 1);
        }
        return is_valid ? NULL
                        : bad_value("exclude", value, "names, or paths relative to the target");
}

static char *take(struct definition *d, const char *key, const char *value) {
        if (strcmp(key, "path") == 0)
                return take_path(d, value);
        if (strcmp(key, "target") == 0)
                return take_target(d, value);
        if (strcmp(key, "owner") == 0)
                return take_owner(d, value);
        if (strcmp(key, "install") == 0)
                return take_install(d, value);
        if (strcmp(key, "exclude") == 0)
                return take_exclude(d, value);
        if (strcmp(key, "standby") == 0)
                return take_command(&d->standby, key, value);
        if (strcmp(key, "check") == 0)
                return take_command(&d->check, key, value);
        if (strcmp(key, "check_readers") == 0)
                return take_check_readers(d, value);
        if (strcmp(key, "reload") == 0)
                return take_command(&d->reload, key, value);
        if (strcmp(key, "health") == 0)
                return take_command(&d->health, key, value);
        if (strcmp(key, "settle") == 0)
                return parse_duration_within(value, 0, DURATION_MAX_MS, &d->settle_ms) == 0
                               ? NULL
                               : bad_value(key, value, "0 to 1h, such as 500ms or 2s");
        if (strcmp(key, "timeout") == 0)
                return parse_duration_within(value, 1, DURATION_MAX_MS, &d->timeout_ms) == 0
                               ? NULL
                               : bad_value(key, value, "1ms to 1h, such as 30s");
        if (strcmp(key, "on_failure") != 0)
                return unknown_key(key);
        d->reverts = g_ascii_strcasecmp(value, "revert") == 0;
        return d->reverts || g_ascii_strcasecmp(value, "hold") == 0
                       ? NULL
                       : bad_value(key, value, "hold or revert");
}

/* --- lines */

static errint_t read_line(struct keyfile *k, const char **key, const char **value,
                          char reason[KEYFILE_REASON]) {
        const errint_t r = keyfile_line(k, key, value, reason);

        if (k->comment && g_str_has_prefix(k->comment, EXCLUDE_COMMENT)) {
                *key = "exclude";
                *value = k->comment + strlen(EXCLUDE_COMMENT);
        }
        return r;
}

bool definition_next_line(struct definition_line *line) {
        char reason[KEYFILE_REASON];

        line->text += line->len;
        if (!line->text[0])
                return false;
        line->len = strcspn(line->text, "\r\n");
        line->len += line->text[line->len] == '\r';
        line->len += line->text[line->len] == '\n';
        FILE *f = fmemopen((void *)(uintptr_t)line->text, line->len, "r");
        POST(f != NULL);
        keyfile_begin(&line->reader, f);
        if (read_line(&line->reader, &line->key, &line->value, reason) < 0 || !line->key)
                line->key = line->value = "";
        (void)fclose(f); /* only read */
        return true;
}

char *definition_value(const char *text, const char *key) {
        FOR_LINES (line, text)
                if (strcmp(line.key, key) == 0)
                        return g_strdup(line.value);
        return NULL;
}

static const char *exclusion_mistake(const char *pattern) {
        if (!g_utf8_validate(pattern, -1, nullptr))
                return PATTERN_NOT_UTF8;
        return pattern_mistake(pattern, PATTERN_EXCLUDE);
}

/* Reads on after a fault: `coterie put` needs to know which paths the file is meant to protect. */
struct definition *definition_parse(const char *name, const char *file, FILE *f) {
        struct definition *d = NEW(struct definition);
        struct keyfile k;

        *d = (struct definition){.name = g_strdup(name),
                                 .paths = g_ptr_array_new_with_free_func(g_free),
                                 .excluded = g_new0(char *, 1),
                                 .settle_ms = 2000,
                                 .timeout_ms = 30000};
        if (!f)
                return d;
        FOR_LINES (line, definition_example(name))
                if (strcmp(line.key, "exclude") == 0)
                        g_free(take_exclude(d, line.value));
        for (keyfile_begin(&k, f); !k.ended;) {
                const char *key = NULL, *value = NULL;
                char reason[KEYFILE_REASON];
                g_autofree char *fault = read_line(&k, &key, &value, reason) < 0 ? g_strdup(reason)
                                         : key ? take(d, key, value)
                                               : NULL;
                if (fault && !d->problem && !k.comment)
                        d->problem = g_strdup_printf("%s:%u: %s", file, k.line, fault);
        }
        for (char **p = d->excluded; *p && !d->mistake; p++) {
                const char *mistake = exclusion_mistake(*p);
                cleanup_free char *shown = text_shown(*p);
                if (mistake)
                        d->mistake = g_strdup_printf("%s: exclude %s: %s", file, shown, mistake);
        }
        for (struct definition_target *t = d->targets; t < d->targets + d->n_targets; t++) {
                t->user = t->user ?: g_strdup(d->defaults.user);
                t->group = t->group ?: g_strdup(d->defaults.group);
                if (!t->names_install) {
                        t->merges = d->defaults.merges;
                        t->names_install = d->defaults.names_install;
                }
        }
        if (!d->problem && ferror(f))
                d->problem = g_strdup_printf("%s: read error", file);
        if (!d->problem && (d->paths->len == 0 || !d->reload))
                d->problem = g_strdup_printf("%s: add a line \"%s\"", file,
                                             d->paths->len ? "reload = COMMAND" : "path = PATH");
        return d;
}

struct definition *definition_of_text(const char *name, const char *file, char *text) {
        FILE *f = fmemopen(text, strlen(text), "r");

        POST(f != NULL);
        struct definition *d = definition_parse(name, file, f);
        (void)fclose(f); /* only read */
        return d;
}

bool definition_excludes(char *const *patterns, const char *relative) {
        g_autofree char *path = g_strdup(relative);

        for (char *slash = path; slash;) {
                slash = strrchr(path, '/');
                for (char *const *p = patterns; p && *p; p++)
                        if (fnmatch(*p, path, 0) == 0 || (slash && fnmatch(*p, slash + 1, 0) == 0))
                                return true;
                if (slash)
                        *slash = '\0';
        }
        return false;
}
