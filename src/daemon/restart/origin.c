/* origin.c: see origin.h. */
#include "origin.h"

#include <glib.h>
#include <limits.h>
#include <sys/auxv.h>
#include <unistd.h>

#define TEXT_MAX (128 * KIB) /* the kernel's limit for one argument */

/* The kernel was told of these when the tree was mounted, or they say which tree it is. */
static const char *const fixed_options[] = {
        "standalone",  "db",        "mountpoint", "run_dir",    "source",
        "node",        "group",     "dev",        "suid",       "exec",
        "read_only",   "max_write", "cache",      "epoch",      "expire",
        "posix_locks", "context",   "fscontext",  "defcontext", "rootcontext",
};

static char *absolute(const char *directory, const char *path) {
        if (path[0] == '/' || path[0] == '\0' || directory[0] == '\0')
                return xstrdup(path);
        return g_strconcat(directory, "/", path, NULL);
}

/* The path as it was executed: if it leads through a symlink, an upgrade may change that link. */
static char *program_path(const char *directory) {
        /* NOLINTNEXTLINE(performance-no-int-to-ptr): that is how getauxval returns it */
        const char *executed = (const char *)getauxval(AT_EXECFN);

        if (executed && !g_str_has_prefix(executed, "/dev/fd/") &&
            !g_str_has_prefix(executed, "/proc/"))
                return absolute(directory, executed);
        char *resolved = realpath("/proc/self/exe", NULL);
        return resolved ? resolved : xstrdup("/proc/self/exe");
}

void origin_init(struct origin *o, char **argv) {
        char here[PATH_MAX];

        *o = (struct origin){.argv = argv};
        o->directory = xstrdup(getcwd(here, sizeof(here)) ? here : "");
        o->program = program_path(o->directory);
}

void origin_done(struct origin *o) {
        free(o->program);
        free(o->directory);
        options_done(&o->given);
        for (size_t i = 0; i < o->n_effective; i++) {
                free(o->effective[i].name);
                free(o->effective[i].value);
        }
        free(o->effective);
        *o = (struct origin){0};
}

void origin_make_absolute(const struct origin *o, struct options *options) {
        char **paths[] = {&options->mountpoint, &options->db.text, &options->run_dir.text,
                          &options->log_file.text, &options->config_file};

        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                cleanup_free char *given = *paths[i];
                if (given)
                        *paths[i] = absolute(o->directory, given);
        }
}

/* --- encoding. An empty text stands for NULL where the field may be NULL. */

static char *dec_optional_text(struct dec *d) {
        cleanup_free char *text = dec_text(d, TEXT_MAX);

        return text[0] ? steal_pointer(&text) : NULL;
}

void origin_encode(const struct origin *o, const struct options *options, struct enc *e) {
        char value[OPTION_TEXT_MAX + 1];

        enc_text(e, o->program);
        enc_text(e, o->directory);
        enc_text(e, options->mountpoint);
        enc_text(e, options->config_file);
        enc_u8(e, options->foreground);
        enc_varint(e, options->n_late);
        for (size_t i = 0; i < options->n_late; i++) {
                enc_text(e, options->late[i].name);
                enc_text(e, options->late[i].value);
        }
        enc_varint(e, options_count());
        for (size_t i = 0; i < options_count(); i++) {
                options_text(options, options_info(i), value, sizeof(value));
                enc_text(e, options_info(i)->name);
                enc_text(e, value);
        }
}

static void dec_pairs(struct dec *d, struct option_late **pairs, size_t *n) {
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                *pairs = xrealloc(*pairs, (*n + 1) * sizeof(**pairs));
                (*pairs)[*n].name = dec_optional_text(d);
                (*pairs)[(*n)++].value = dec_text(d, TEXT_MAX);
        }
}

void origin_decode(struct origin *o, struct dec *d) {
        *o = (struct origin){.program = dec_text(d, TEXT_MAX)};
        o->directory = dec_text(d, TEXT_MAX);
        o->given.mountpoint = dec_text(d, TEXT_MAX);
        o->given.config_file = dec_optional_text(d);
        o->given.foreground = dec_u8(d) != 0;
        dec_pairs(d, &o->given.late, &o->given.n_late);
        dec_pairs(d, &o->effective, &o->n_effective);
}

/* --- options for the next daemon */

static void copy_command_line(const struct options *from, struct options *to) {
        to->mountpoint = xstrdup(from->mountpoint);
        to->config_file = from->config_file ? xstrdup(from->config_file) : NULL;
        to->foreground = from->foreground;
        to->late = xcalloc(from->n_late + 1, sizeof(*to->late));
        for (; to->n_late < from->n_late; to->n_late++) {
                const struct option_late *late = &from->late[to->n_late];
                to->late[to->n_late].name = late->name ? xstrdup(late->name) : NULL;
                to->late[to->n_late].value = xstrdup(late->value);
        }
}

/* The default, if the predecessor's version lacked the option. */
static const char *former_value(const struct origin *o, const struct option_info *info) {
        for (size_t i = 0; i < o->n_effective; i++)
                if (g_strcmp0(o->effective[i].name, info->name) == 0)
                        return o->effective[i].value;
        return info->def;
}

/* Without the paths, which can be spelled in several ways. */
GString *origin_fixed_options(const struct options *options) {
        static const char *const paths[] = {"db", "mountpoint", "run_dir", NULL};
        GString *text = g_string_new(NULL);
        char value[OPTION_TEXT_MAX + 1];

        for (size_t i = 0; i < ARRAY_LEN(fixed_options); i++) {
                if (g_strv_contains(paths, fixed_options[i]))
                        continue;
                options_text(options, options_find(fixed_options[i]), value, sizeof(value));
                g_string_append_printf(text, "%s=%s\n", fixed_options[i], value);
        }
        return text;
}

errint_t origin_new_options(const struct origin *o, struct options *ret, struct fault *f) {
        char reason[OPTIONS_REASON] = "";
        char value[OPTION_TEXT_MAX + 1];
        errint_t r = options_reload(&o->given, ret, reason);

        if (r < 0)
                return fault_set(f, 2, r, "%s", reason);
        copy_command_line(&o->given, ret);
        origin_make_absolute(o, ret);
        for (size_t i = 0; i < ARRAY_LEN(fixed_options); i++) {
                const struct option_info *info = options_find(fixed_options[i]);
                const char *was = former_value(o, info);
                options_text(ret, info, value, sizeof(value));
                if (strcmp(value, was) != 0)
                        return fault_set(f, 2, -EINVAL,
                                         "%s cannot change from \"%s\" to \"%s\" while the tree is "
                                         "mounted; stop and start the daemon instead",
                                         info->name, was, value);
        }
        return 0;
}

errint_t origin_old_options(const struct origin *o, struct options *ret, struct fault *f) {
        char reason[OPTIONS_REASON] = "";
        char value[OPTION_TEXT_MAX + 1];

        options_init(ret);
        ret->defers_group = true;
        copy_command_line(&o->given, ret);
        for (size_t i = 0; i < o->n_effective; i++) {
                const struct option_late *was = &o->effective[i];
                const struct option_info *info = was->name ? options_find(was->name) : NULL;
                if (!info)
                        continue;
                options_text(ret, info, value, sizeof(value));
                if (strcmp(value, was->value) == 0)
                        continue;
                errint_t r = options_set(ret, was->name, was->value, reason);
                if (r < 0)
                        return fault_set(f, 2, r, "%s", reason);
        }
        return 0;
}
