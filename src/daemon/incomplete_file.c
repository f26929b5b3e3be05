/* incomplete_file.c: see incomplete_file.h. */
#include "incomplete_file.h"

#include "base/log.h"
#include "fs/crash.h"

#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct incomplete_file {
        char *path, *new_path;
        struct crash_view old; /* bytes is NULL if there is none for this boot */
        struct crash_table *table;
};

static bool is_of_boot(const struct crash_view *v, const struct crash_item *boot) {
        struct crash_item was;
        size_t at = 0;

        return crash_next(v, CRASH_BOOT, &at, &was) && was.words[0] == boot->words[0];
}

static void warn(const struct incomplete_file *f, errint_t error) {
        log_warning("cannot write %s: %s; a later daemon may allow renaming a file that has lost "
                    "a write",
                    f->path, strerror(-error));
}

struct incomplete_file *incomplete_file_open(const char *run_dir, const char *boot_id) {
        const struct crash_item boot = {.words = {crc32c(0, boot_id, strlen(boot_id))}};
        struct incomplete_file *f = NEW(struct incomplete_file);

        f->path = g_build_filename(run_dir, "incomplete-files", NULL);
        f->new_path = g_strconcat(f->path, ".new", NULL);
        cleanup_fd int old = open(f->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (old >= 0 && crash_view_open(old, &f->old) == 0 && !is_of_boot(&f->old, &boot))
                crash_view_done(&f->old);
        (void)unlink(f->new_path); /* left by a daemon that was killed here */
        errint_t error = crash_table_create(f->new_path, &f->table);
        if (error < 0)
                warn(f, error);
        (void)crash_add(f->table, CRASH_BOOT, 1, &boot); /* it stays to the end */
        return f;
}

struct crash_table *incomplete_file_table(const struct incomplete_file *f) {
        return f->table;
}

void incomplete_file_inherit(struct incomplete_file *f, struct fs *fs, bool restart, bool damaged) {
        if (f->old.bytes)
                fs_inherit_incomplete(fs, &f->old, restart, damaged);
        crash_view_done(&f->old);
        if (f->table && rename(f->new_path, f->path) == 0)
                return;
        if (f->table)
                warn(f, -errno);
        (void)unlink(f->new_path);
        (void)unlink(f->path); /* it would fall behind */
}

static bool has_records(const struct crash_view *v, enum crash_kind kind) {
        struct crash_item item;
        size_t at = 0;

        return crash_next(v, kind, &at, &item);
}

void incomplete_file_close(struct incomplete_file *f) {
        CLEANUP(crash_view_done) struct crash_view v = {0};

        if (!f)
                return;
        if (f->table && crash_view_open(crash_table_fd(f->table), &v) == 0 &&
            !has_records(&v, CRASH_INCOMPLETE) && !has_records(&v, CRASH_UNREPORTED))
                (void)unlink(f->path); /* else it stays, and lists nothing */
        crash_table_free(f->table);
        g_free(f->path);
        g_free(f->new_path);
        free(f);
}
