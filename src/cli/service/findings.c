/* findings.c: see findings.h. */
#include "findings.h"

#include "cli.h"
#include "target_commands.h"

#include <sys/stat.h>

bool findings_read_local(const struct definition *d, struct findings *f) {
        TARGET_CHANGES(changes);
        g_autofree char *problem = target_changes_read(d, true, &changes);

        f->changed = f->added = (struct file_count){0};
        for (guint i = 0; i < changes.list->len; i++) {
                const struct target_change *c =
                        &g_array_index(changes.list, struct target_change, i);
                struct file_count *files = c->kind == TARGET_NEW ? &f->added : &f->changed;
                if (c->excluded || (c->kind == TARGET_NEW && S_ISDIR(c->local->node.mode)))
                        continue;
                if (files->count++ == 0)
                        REPORT_SET(files->path, c->path);
        }
        return !problem;
}

/* "/etc/a and 2 other files", or "3 files" for those who may not know the name. */
static char *name_files(const struct file_count *files) {
        cleanup_free char *path = cli_shown(files->path);

        if (!files->path[0])
                return g_strdup(counted(files->count, "file", "files").text);
        if (files->count == 1)
                return g_strdup(path);
        return g_strconcat(path, " and ",
                           counted(files->count - 1, "other file", "other files").text, NULL);
}

static char *conflicts_line(const struct findings *f) {
        g_autofree char *files = name_files(&f->conflicts);
        cleanup_free char *saved = cli_shown(f->saved);

        return g_strdup_printf(
                "%s had changed both locally and in the tree; the tree's version was "
                "installed%s%s",
                files, saved[0] ? ", and the local one was saved in " : "", saved);
}

GPtrArray *findings_lines(const char *service, const struct findings *f) {
        GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *added = name_files(&f->added);

        if (f->conflicts.count > 0)
                g_ptr_array_add(lines, conflicts_line(f));
        if (f->changed.count > 0)
                g_ptr_array_add(lines, target_changes_text(service, f->changed.count,
                                                           f->changed.path[0]
                                                                   ? f->changed.path
                                                                   : "only root can see which"));
        if (f->added.count > 0)
                g_ptr_array_add(lines,
                                g_strdup_printf("%s %s only on this node; see `coterie service "
                                                "diff %s`, and `coterie service publish %s --new`",
                                                added, f->added.count == 1 ? "is" : "are", service,
                                                service));
        return lines;
}
