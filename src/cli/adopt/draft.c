/* draft.c: see draft.h. */
#include "draft.h"

#include "base/keyfile.h"
#include "base/resolve.h"
#include "examples.h"

#include <fnmatch.h>
#include <string.h>

#define EXCLUDES "# adopt excludes: "
#define MERGE    "install = merge\n"

/* docs/services.d is compiled in, because many systems do not keep /usr/share/doc. */
static const struct {
        const char *name, *text;
} examples[] = {
#include "service_examples.h"
};

void draft_done(struct draft *d) {
        g_free(d->file);
        g_free(d->text);
        g_free(d->own);
        g_free(d->offer);
        g_free(d->old_offer);
        free(d->path);
        g_free(d->local);
        g_strfreev(d->excluded);
        definition_free(d->definition);
}

const char *draft_example_name(size_t i) {
        return i < ARRAY_LEN(examples) ? examples[i].name : NULL;
}

static const char *example_of(const char *name) {
        for (size_t i = 0; i < ARRAY_LEN(examples); i++)
                if (strcmp(examples[i].name, name) == 0)
                        return examples[i].text;
        return "";
}

/* The rest of the example's line that begins with `start`, or "". */
static char *example_value(const char *name, const char *start) {
        g_autofree char *needle = g_strconcat("\n", start, NULL);
        const char *at = strstr(example_of(name), needle);

        at = at ? at + strlen(needle) : "";
        return g_strndup(at, strcspn(at, "\n"));
}

static char *with_mountpoint(const char *text, const char *old, const char *new) {
        g_autofree char *from = g_strconcat(old, "/", NULL), *to = g_strconcat(new, "/", NULL);
        g_auto(GStrv) parts = g_strsplit(text, from, -1);

        return g_strjoinv(to, parts);
}

/* --- excluded files */

static char **patterns_in(const char *name, const char *text) {
        g_autofree char *both = g_strconcat(example_of(name), "\n", text, NULL);
        g_auto(GStrv) lines = g_strsplit_set(both, "\r\n", -1);
        g_autoptr(GStrvBuilder) patterns = g_strv_builder_new();

        for (char **line = lines; *line; line++) {
                if (!g_str_has_prefix(*line, EXCLUDES))
                        continue;
                g_auto(GStrv) words = g_strsplit(*line + strlen(EXCLUDES), " ", -1);
                for (char **word = words; *word; word++)
                        g_strv_builder_add(patterns, *word);
        }
        return g_strv_builder_end(patterns);
}

static char *file_of(const char *name) {
        return g_strdup_printf("%s/%s.conf", definitions_directory(), name);
}

char **draft_patterns(const char *name) {
        g_autofree char *file = file_of(name), *text = NULL;

        (void)g_file_get_contents(file, &text, NULL, NULL); /* its loader reports a problem */
        return patterns_in(name, text);
}

bool draft_excludes(char *const *patterns, const char *relative) {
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

/* The definition remembers the patterns, so that `publish --new` leaves those files out too. */
static void record_patterns(struct draft *d, const char *name, const char *excluded) {
        g_auto(GStrv) known = patterns_in(name, d->text), given = g_strsplit(excluded, "\n", -1);
        GString *text = g_string_new(NULL);

        for (char **p = given; *p; p++) {
                for (char *c = *p; *c; c++)
                        if (*c == ' ' || g_ascii_iscntrl(*c))
                                *c = '?';
                if (**p && !g_strv_contains((const char *const *)known, *p))
                        g_string_append_printf(text, EXCLUDES "%s\n", *p);
        }
        if (text->len > 0) {
                g_string_prepend(text, g_str_has_suffix(d->text, "\n") ? "" : "\n");
                d->is_written = false;
        }
        g_string_prepend(text, d->text);
        g_free(d->text);
        d->text = g_string_free(text, false);
        d->excluded = patterns_in(name, d->text);
}

/* --- the text */

/* Adds `after` behind each line with that key; with NULL, leaves those lines out. */
static char *rewrite(char *old, const char *wanted, const char *after) {
        GString *text = g_string_new(NULL);
        FILE *f = fmemopen(old, strlen(old), "r");
        struct keyfile k;

        POST(f != NULL);
        for (keyfile_begin(&k, f); !k.ended;) {
                const char *key = NULL, *value = NULL;
                char reason[KEYFILE_REASON];
                const long start = ftell(f);
                (void)keyfile_line(&k, &key, &value, reason); /* it has been parsed before */
                const bool matches = g_strcmp0(key, wanted) == 0;
                if (!matches || after)
                        g_string_append_len(text, old + start, ftell(f) - start);
                if (matches && after)
                        g_string_append_printf(
                                text, "%s%s", strchr("\r\n", old[ftell(f) - 1]) ? "" : "\n", after);
        }
        (void)fclose(f); /* only read */
        return g_string_free(text, false);
}

static char *parse(struct draft *d, const char *name) {
        FILE *f = fmemopen(d->text, strlen(d->text), "r");

        POST(f != NULL);
        definition_free(d->definition);
        d->definition = definition_parse(name, d->file, f);
        (void)fclose(f); /* only read */
        return g_strdup(d->definition->problem);
}

static bool everybody_reads(const char *file) {
        cleanup_free char *at = realpath(file, NULL);
        struct stat st;

        if (!at || stat(at, &st) < 0 || !(st.st_mode & S_IROTH))
                return false;
        for (*strrchr(at, '/') = '\0'; at[0]; *strrchr(at, '/') = '\0')
                if (stat(at, &st) < 0 || !(st.st_mode & S_IXOTH))
                        return false;
        return true;
}

static char *read_own(struct draft *d, const char *name) {
        g_autoptr(GPtrArray) all = definitions_load();
        char why[RESOLVE_WHY];

        if (!all)
                return g_strdup_printf("%s: %s", definitions_directory(), strerror(errno));
        for (guint i = 0; i < all->len; i++) {
                const struct definition *own = all->pdata[i];
                if (strcmp(own->name, name) != 0)
                        continue;
                if (own->problem) /* rewriting it would turn an untrusted file into a trusted one */
                        return g_strdup(own->problem);
                if (resolve_read(d->file, (size_t)KEYFILE_LINE * KEYFILE_LINES, &d->own, NULL,
                                 why) < 0)
                        return g_strdup_printf("%s: %s", d->file, why);
                d->is_private = !everybody_reads(d->file);
        }
        return NULL;
}

/* Where the path leads, if that is below the mount point; else NULL. */
static char *in_tree(const char *mountpoint, const char *path, bool follow) {
        const struct resolve_options options = {.missing = true, .keep_last = !follow};
        cleanup_free char *resolved = NULL;
        char why[RESOLVE_WHY];

        if (resolve_path(path, options, &resolved, why) < 0)
                return NULL;
        return resolve_below(mountpoint, resolved) ? steal_pointer(&resolved) : NULL;
}

/* /etc/cluster.d/bind belongs at /etc/bind, unless a target or a symlink says otherwise. */
static char *usual_target(const struct definition *x, const char *mountpoint) {
        g_autofree char *named = g_strconcat("/etc/", x->name, NULL);
        cleanup_free char *linked = in_tree(mountpoint, named, true);
        const char *first = resolve_below(mountpoint, x->paths->pdata[0]);

        if (x->n_targets > 0 || linked)
                return g_strdup(x->n_targets > 0 ? x->targets[0].local : named);
        return first ? g_strconcat("/etc", first, NULL) : g_strdup(x->paths->pdata[0]);
}

/* The path that has the target, or else the one that leads to `linked`, or else the first. */
static const char *choose_path(const struct draft *d, const char *mountpoint, const char *linked) {
        const struct definition *x = d->definition;

        for (size_t i = 0; i < x->n_targets; i++)
                if (strcmp(x->targets[i].local, d->local) == 0)
                        return x->targets[i].path;
        for (guint i = 0; linked && x->n_targets == 0 && i < x->paths->len; i++) {
                cleanup_free char *path = in_tree(mountpoint, x->paths->pdata[i], true);
                if (g_strcmp0(path, linked) == 0)
                        return x->paths->pdata[i];
        }
        return x->n_targets == 0 ? x->paths->pdata[0] : NULL;
}

/* The examples of 0.3.0 had this command, which starts a service that was stopped on purpose. */
static bool has_old_reload(const struct definition *x) {
        g_autofree char *old = g_strconcat("systemctl reload-or-restart ",
                                           strcmp(x->name, "sshd") == 0 ? "ssh" : x->name, NULL);

        return !x->standby && strcmp(x->reload, old) == 0 &&
               strstr(example_of(x->name), "\nstandby = ");
}

/* All other lines stay as they are. `path` replaces `chosen`. */
static char *add_target(struct draft *d, const char *name, const char *chosen, const char *path) {
        g_autofree char *standby = example_value(name, "standby = "),
                        *reload = example_value(name, "reload = ");
        g_autofree char *old = d->text;
        GString *text = g_string_new(NULL);
        FILE *f = fmemopen(old, strlen(old), "r");
        struct keyfile k;

        POST(f != NULL);
        for (keyfile_begin(&k, f); !k.ended;) {
                const char *key = NULL, *value = NULL;
                char reason[KEYFILE_REASON];
                const long start = ftell(f);
                (void)keyfile_line(&k, &key, &value, reason); /* it has been parsed before */
                if (g_strcmp0(key, "path") == 0 && g_strcmp0(value, chosen) == 0) {
                        g_string_append_printf(text, "path = %s\ntarget = %s\n" MERGE, path,
                                               d->local);
                        chosen = NULL;
                } else if (g_strcmp0(key, "reload") == 0 && has_old_reload(d->definition)) {
                        d->updates_reload = true;
                        g_string_append_printf(text, "standby = %s\nreload = %s\n", standby,
                                               reload);
                } else {
                        g_string_append_len(text, old + start, ftell(f) - start);
                }
        }
        (void)fclose(f); /* only read */
        d->text = g_string_free(text, false);
        d->is_written = false;
        /* A name must not be cut at a comment, nor add lines. */
        g_autofree char *wanted = g_strdup(path), *problem = parse(d, name);
        const struct definition_target *t = d->definition->targets;
        if (!problem && g_strcmp0(t->local, d->local) == 0 && strcmp(t->path, wanted) == 0)
                return NULL;
        return g_strdup_printf("%s or %s has special characters; add the target to %s yourself",
                               wanted, d->local, d->file);
}

static char *place(struct draft *d, const char *name, const char *mountpoint) {
        cleanup_free char *inside = in_tree(mountpoint, d->local, false);
        cleanup_free char *linked = in_tree(mountpoint, d->local, true);
        const char *chosen = choose_path(d, mountpoint, linked);
        const bool has_target = d->definition->n_targets > 0;

        if (inside || !d->local[1] || resolve_below(d->local, mountpoint) ||
            resolve_below(d->local, d->file))
                return g_strdup_printf(
                        "%s overlaps the tree or the definitions; name the local directory that the service reads",
                        d->local);
        if (!chosen)
                return g_strdup_printf("%s already has the target %s; edit %s to change that", name,
                                       d->definition->targets[0].local, d->file);
        const char *path = linked && !d->is_written && !has_target ? linked : chosen;
        d->is_link = linked != NULL;
        d->path = in_tree(mountpoint, path, true);
        if (!d->path)
                return g_strdup_printf("%s: %s is not in the tree at %s", d->file, path,
                                       mountpoint);
        if (linked && strcmp(linked, d->path) != 0)
                return g_strdup_printf(
                        "%s leads to %s, but the service's path is %s; correct one of them",
                        d->local, linked, d->path);
        /* A path through the symlink would not lead into the tree any more. */
        return has_target ? NULL
                          : add_target(d, name, chosen,
                                       resolve_below(d->local, path) ? d->path : path);
}

/* Whoever has written an `install` line has made the choice. */
static char *choose_merge(struct draft *d, const char *name, bool accepted) {
        g_autofree char *without = rewrite(d->text, "install", NULL);

        d->offers_merge = strcmp(without, d->text) == 0;
        if (!d->offers_merge || !accepted)
                return NULL;
        g_free(d->text);
        d->text = rewrite(without, "target", MERGE);
        d->is_written = false;
        return parse(d, name);
}

static void update_commands(struct draft *d, const char *name) {
        char *text = examples_update(name, example_of(name), d->text);

        if (!text)
                return;
        g_free(d->text);
        d->text = text;
        d->updates_reload = true;
        d->is_written = false;
}

char *draft_make(const struct draft_request *r, const char *mountpoint, struct draft *ret) {
        const char *name = r->name, *directory = r->directory, *offer = r->offer;

        ret->file = file_of(name);
        char *problem = read_own(ret, name);
        if (problem)
                return problem;
        ret->is_written = ret->own && !r->replaces;
        ret->text = ret->is_written ? g_strdup(ret->own)
                                    : with_mountpoint(offer[0] ? offer : example_of(name),
                                                      USUAL_MOUNT, mountpoint);
        if (!ret->text[0]) {
                GString *text = g_string_new(NULL);
                g_string_printf(
                        text,
                        "there is no example for %s; first write %s, with a path and a reload command. Examples:",
                        name, ret->file);
                for (size_t i = 0; i < ARRAY_LEN(examples); i++)
                        g_string_append_printf(text, "%s %s", i ? "," : "", examples[i].name);
                return g_string_free(text, false);
        }
        if ((problem = parse(ret, name)))
                return problem;
        g_autofree char *usual = usual_target(ret->definition, mountpoint);
        ret->local = g_canonicalize_filename(directory[0] ? directory : usual, NULL);
        const bool has_target = ret->definition->n_targets > 0;
        if ((problem = place(ret, name, mountpoint) ?: choose_merge(ret, name, r->merges)))
                return problem;
        ret->is_assumed = !directory[0] && !has_target && !ret->is_link;
        ret->is_adopted = ret->is_written;
        update_commands(ret, name);
        record_patterns(ret, name, r->excluded);
        ret->offer = with_mountpoint(ret->text, mountpoint, USUAL_MOUNT);
        g_autofree char *mirrored = rewrite(ret->offer, "install", NULL);
        ret->old_offer = examples_for_0_4(name, example_of(name), mirrored);
        return parse(ret, name);
}
