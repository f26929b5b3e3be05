/* mounts.c: see base/mounts.h. */
#include "base/mounts.h"

#include <glib.h>
#include <libmount.h>
#include <stdio.h>
#include <string.h>

#define OWN_TABLE "/proc/self/mountinfo"

DEFINE_FREEP(mnt_unref_table, struct libmnt_table)
DEFINE_FREEP(mnt_free_iter, struct libmnt_iter)

static void copy_text(char *to, size_t size, const char *text) {
        (void)snprintf(to, size, "%s", text ? text : ""); /* truncation is intended */
}

static errint_t find(const char *file, int (*matches)(struct libmnt_fs *fs, void *key), void *key,
                     struct mount_entry *ret) {
        CLEANUP(mnt_unref_tablep) struct libmnt_table *table = mnt_new_table();
        CLEANUP(mnt_free_iterp) struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_BACKWARD);
        struct libmnt_fs *fs = NULL;

        POST(table && iter); /* out of memory */
        if (mnt_table_parse_file(table, file) != 0 ||
            mnt_table_find_next_fs(table, iter, matches, key, &fs) != 0)
                return -ENOENT;

        ret->device = mnt_fs_get_devno(fs);
        copy_text(ret->target, sizeof(ret->target), mnt_fs_get_target(fs));
        copy_text(ret->root, sizeof(ret->root), mnt_fs_get_root(fs));
        copy_text(ret->type, sizeof(ret->type), mnt_fs_get_fstype(fs));
        copy_text(ret->source, sizeof(ret->source), mnt_fs_get_source(fs));
        copy_text(ret->options, sizeof(ret->options), mnt_fs_get_vfs_options(fs));
        copy_text(ret->super, sizeof(ret->super), mnt_fs_get_fs_options(fs));
        cleanup_free char *escaped = mnt_mangle(ret->source);
        copy_text(ret->source_escaped, sizeof(ret->source_escaped), escaped);
        return 0;
}

static bool is_tree(const char *type, const char *super) {
        g_auto(GStrv) options = g_strsplit(super ?: "", ",", -1);

        return g_strcmp0(type, MOUNT_TREE_TYPE) == 0 ||
               (g_strcmp0(type, MOUNT_PLAIN_TYPE) == 0 &&
                g_strv_contains((const char *const *)options, MOUNT_PLAIN_OPTION));
}

bool mounts_is_tree(const struct mount_entry *m) {
        return is_tree(m->type, m->super);
}

/* Compares strings only. mnt_table_find_target may canonicalize paths, which can block. */
static int has_path(struct libmnt_fs *fs, void *key) {
        const char *target = mnt_fs_get_target(fs);

        return target && strcmp(target, *(const char **)key) == 0;
}

static int has_tree_at_path(struct libmnt_fs *fs, void *key) {
        return has_path(fs, key) && is_tree(mnt_fs_get_fstype(fs), mnt_fs_get_fs_options(fs));
}

bool mounts_has_tree_at(const char *path) {
        struct mount_entry found;

        return find(OWN_TABLE, has_tree_at_path, &path, &found) == 0;
}

static int has_id(struct libmnt_fs *fs, void *key) {
        return (uint64_t)mnt_fs_get_id(fs) == *(uint64_t *)key;
}

static int has_device(struct libmnt_fs *fs, void *key) {
        return mnt_fs_get_devno(fs) == *(dev_t *)key;
}

errint_t mounts_find_path(const char *path, struct mount_entry *ret) {
        return find(OWN_TABLE, has_path, &path, ret);
}

errint_t mounts_find_id(uint64_t id, struct mount_entry *ret) {
        return find(OWN_TABLE, has_id, &id, ret);
}

errint_t mounts_find_id_of(pid_t pid, uint64_t id, struct mount_entry *ret) {
        char file[48];

        (void)snprintf(file, sizeof(file), "/proc/%d/mountinfo", (int)pid);
        return find(file, has_id, &id, ret);
}

errint_t mounts_find_device(dev_t device, struct mount_entry *ret) {
        return find(OWN_TABLE, has_device, &device, ret);
}

bool mounts_has_option(const char *options, const char *name) {
        /* Without the plus sign, "nobarrier" would ask for the absence of "barrier". */
        g_autofree char *pattern = g_strconcat("+", name, NULL);

        return mnt_match_options(options, pattern) == 1;
}
