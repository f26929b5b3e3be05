/* repair_files.c: see repair_files.h. */
#include "repair_files.h"

#include "store/files.h"

#include <glib.h>

/* The journal is cold, and replaces one that may be hot. */
static const char *const companions[] = {OPLOG_SUFFIX, CONTENT_SUFFIX, JOURNAL_SUFFIX};

static bool exists(struct disk *disk, const char *path, const char *suffix) {
        g_autofree char *name = g_strconcat(path, suffix, NULL);
        bool found = false;

        return disk->ops->exists(disk, name, &found) == 0 && found;
}

static errint_t move(struct disk *disk, const char *path, const char *from, const char *to) {
        g_autofree char *source = g_strconcat(path, from, NULL);
        g_autofree char *target = g_strconcat(path, to, NULL);

        return disk->ops->rename(disk, source, target);
}

/* Creates the directory of `path` and those above it, durably. */
static errint_t make_parent(const char *path) {
        g_autofree char *directory = g_path_get_dirname(path);
        errint_t r = mkdir(directory, 0700) < 0 ? -errno : 0;

        if (r == -ENOENT && (r = make_parent(directory)) == 0)
                r = mkdir(directory, 0700) < 0 ? -errno : 0;
        return r < 0 ? r : io_flush_parent(AT_FDCWD, directory);
}

errint_t repair_files_mark(struct disk *disk, const char *path) {
        g_autofree char *name = g_strconcat(path, DAMAGED_SUFFIX, NULL);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        errint_t r = disk_open(disk, name, DISK_CREATE, &f);

        if (r == -ENOENT && (r = make_parent(path)) == 0)
                r = disk_open(disk, name, DISK_CREATE, &f);
        return r < 0 ? r : disk->ops->sync_dir(disk, name);
}

bool repair_files_marked(struct disk *disk, const char *path) {
        return exists(disk, path, DAMAGED_SUFFIX);
}

errint_t repair_files_unmark(struct disk *disk, const char *path) {
        g_autofree char *name = g_strconcat(path, DAMAGED_SUFFIX, NULL);
        errint_t r = disk->ops->unlink(disk, name);

        return r < 0 ? r : disk->ops->sync_dir(disk, name);
}

errint_t repair_files_commit(struct disk *disk, const char *path) {
        errint_t r = disk->ops->sync_dir(disk, path);

        return r < 0 ? r : move(disk, path, REPAIR_SUFFIX, REPAIRED_SUFFIX);
}

errint_t repair_files_finish(struct disk *disk, const char *path, bool lock) {
        g_autofree char *repaired = g_strconcat(path, REPAIRED_SUFFIX, NULL);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        bool committed = false;
        errint_t r = disk->ops->exists(disk, repaired, &committed);

        if (r < 0 || !committed)
                return r;
        if (lock && (r = disk_open(disk, repaired, 0, &f)) == 0)
                r = f->ops->lock(f);
        if (r == 0)
                r = disk->ops->sync_dir(disk, path);
        for (size_t i = 0; r == 0 && i < ARRAY_LEN(companions); i++) {
                g_autofree char *staged = g_strconcat(REPAIR_SUFFIX, companions[i], NULL);
                r = move(disk, path, staged, companions[i]);
                r = r == -ENOENT ? 0 : r; /* an earlier attempt has moved it */
        }
        if (r == 0)
                r = disk->ops->sync_dir(disk, path);
        if (r == 0)
                r = move(disk, path, REPAIRED_SUFFIX, "");
        return r < 0 ? r : disk->ops->sync_dir(disk, path);
}

void repair_files_discard(struct disk *disk, const char *path) {
        for (size_t i = 0; i <= ARRAY_LEN(companions); i++) {
                g_autofree char *name =
                        g_strconcat(path, REPAIR_SUFFIX, i > 0 ? companions[i - 1] : "", NULL);
                (void)disk->ops->unlink(disk, name); /* it may not exist */
        }
}

char *repair_files_locate(struct disk *disk, const char *path, const char *suffix) {
        g_autofree char *staged = g_strconcat(REPAIR_SUFFIX, suffix, NULL);
        const char *current = !suffix[0] ? REPAIRED_SUFFIX : staged;
        bool moving = exists(disk, path, REPAIRED_SUFFIX) && exists(disk, path, current);
        g_autofree char *name = g_strconcat(path, moving ? current : suffix, NULL);

        return xstrdup(name);
}
