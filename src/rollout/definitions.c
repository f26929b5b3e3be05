/* definitions.c: finds the files of definition.h, and decides whether to trust them. */
#include "rollout/definition.h"

#include "base/mounts.h"
#include "base/resolve.h"
#include "base/text.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define SUFFIX ".conf"

/* docs/services.d is compiled in, because many systems do not keep /usr/share/doc. */
static const struct {
        const char *name, *text;
} examples[] = {
#include "service_examples.h"
};

const char *definition_example_name(size_t i) {
        return i < ARRAY_LEN(examples) ? examples[i].name : NULL;
}

const char *definition_example(const char *name) {
        for (size_t i = 0; i < ARRAY_LEN(examples); i++)
                if (strcmp(examples[i].name, name) == 0)
                        return examples[i].text;
        return "";
}

const char *definitions_directory(void) {
        const char *directory = getenv("COTERIE_SERVICES_DIR");

        return directory && directory[0] ? directory : "/etc/coterie/services.d";
}

/* Of one inode; NULL if only root or this user can change it. An ACL that grants writing shows in
 * the group's bits. */
static const char *distrust(const char *path) {
        struct mount_entry mount;
        struct stat st;

        if (lstat(path, &st) < 0)
                return strerror(errno);
        if (mounts_find_device(st.st_dev, &mount) == 0 && mounts_is_tree(&mount))
                return "it is in a Coterie tree; keep the file on a local disk";
        if (st.st_uid != 0 && st.st_uid != geteuid())
                return "another user owns it; run chown root on it";
        if (S_ISLNK(st.st_mode) || (S_ISDIR(st.st_mode) && (st.st_mode & S_ISVTX)))
                return NULL;
        return st.st_mode & (S_IWGRP | S_IWOTH) ? "others can write it; run chmod go-w on it"
                                                : NULL;
}

/* `path` has no symlink among its directories. The first finding goes to *problem. */
static void check_chain(void *problem, const char *path, const char *rest) {
        char **found = problem;
        g_autofree char *at = g_strdup(path);

        (void)rest;
        while (!*found) {
                const char *why = distrust(at);
                cleanup_free char *shown = text_shown(at);
                if (why)
                        *found = g_strdup_printf("refusing %s: %s", shown, why);
                if (!at[1])
                        break;
                char *parent = g_path_get_dirname(at);
                g_free(at);
                at = parent;
        }
}

static char *open_trusted(const char *path, const char *shown, FILE **ret) {
        cleanup_free char *resolved = NULL;
        char *problem = NULL;
        char why[RESOLVE_WHY];
        struct stat st;
        const struct resolve_options options = {.on_symlink = check_chain, .ctx = &problem};

        if (resolve_path(path, options, &resolved, why) < 0)
                return problem ?: g_strdup_printf("%s: %s", shown, why);
        check_chain(&problem, resolved, NULL);
        if (problem)
                return problem;
        if (stat(resolved, &st) == 0 && !S_ISREG(st.st_mode))
                return g_strdup_printf("%s is not a regular file", shown);
        *ret = fopen(resolved, "re");
        return *ret ? NULL : g_strdup_printf("%s: %s", shown, strerror(errno));
}

char *definition_distrust(const char *path) {
        cleanup_free char *shown = text_shown(path);
        FILE *f = nullptr;
        char *problem = open_trusted(path, shown, &f);

        if (f)
                (void)fclose(f); /* only opened */
        return problem;
}

static struct definition *load(const char *file) {
        g_autofree char *name = g_strndup(file, strlen(file) - strlen(SUFFIX));
        g_autofree char *path = g_build_filename(definitions_directory(), file, NULL);
        cleanup_free char *shown = text_shown(path);
        FILE *f = NULL;
        char *problem = open_trusted(path, shown, &f);
        struct definition *d = definition_parse(name, shown, f);

        if (f)
                (void)fclose(f); /* only read */
        if (!problem && !definition_name_is_valid(name))
                problem = g_strdup_printf("%s: rename it; a service's name has up to %u letters, "
                                          "digits, '.', '_' and '-'",
                                          shown, SERVICE_NAME_MAX);
        if (problem) {
                g_free(d->problem);
                d->problem = problem;
        }
        return d;
}

struct definition *definition_load(const char *name) {
        g_autofree char *file = g_strconcat(name, SUFFIX, nullptr);
        g_autofree char *path = g_build_filename(definitions_directory(), file, nullptr);
        struct stat st;

        if (lstat(path, &st) < 0 && errno == ENOENT)
                return nullptr;
        return load(file);
}

static int is_definition(const struct dirent *e) {
        return e->d_name[0] != '.' && g_str_has_suffix(e->d_name, SUFFIX);
}

GPtrArray *definitions_load(void) {
        struct dirent **names = NULL;
        const int n = scandir(definitions_directory(), &names, is_definition, alphasort);

        if (n < 0 && errno != ENOENT)
                return NULL;
        GPtrArray *all = g_ptr_array_new_with_free_func(definition_free);
        for (int i = 0; i < n; i++) {
                g_ptr_array_add(all, load(names[i]->d_name));
                free(names[i]);
        }
        free((void *)names);
        return all;
}

const struct definition *definitions_find(const GPtrArray *all, const char *name) {
        for (guint i = 0; all && i < all->len; i++)
                if (strcmp(((const struct definition *)all->pdata[i])->name, name) == 0)
                        return all->pdata[i];
        return NULL;
}
