/* device.c: see store/device.h. The fields of "stat" are those of Documentation/block/stat.rst. */
#include "disk_private.h"

#include <glib.h>
#include <string.h>

constexpr unsigned STAT_WRITE_SECTORS = 7;
constexpr unsigned STAT_FLUSHES = 16;
constexpr unsigned STAT_SECTOR_BYTES = 512; /* whatever the device's sectors are */
constexpr unsigned LAYERS_MAX = 16;

static bool has(const char *directory, const char *name) {
        g_autofree char *path = g_build_filename(directory, name, nullptr);

        return g_file_test(path, G_FILE_TEST_EXISTS);
}

/* Adds the resolved directories of the whole disks at the bottom, each once. */
static void find_disks(const char *directory, unsigned depth, GPtrArray *disks) {
        g_autofree char *whole =
                g_build_filename(directory, has(directory, "partition") ? ".." : ".", nullptr);
        g_autofree char *slaves = g_build_filename(whole, "slaves", nullptr);
        g_autoptr(GDir) list = depth < LAYERS_MAX ? g_dir_open(slaves, 0, nullptr) : nullptr;
        bool is_bottom = true;

        for (const char *name; list && (name = g_dir_read_name(list));) {
                g_autofree char *slave = g_build_filename(slaves, name, nullptr);
                find_disks(slave, depth + 1, disks);
                is_bottom = false;
        }
        cleanup_free char *resolved = is_bottom ? realpath(whole, nullptr) : nullptr;
        if (resolved && !g_ptr_array_find_with_equal_func(disks, resolved, g_str_equal, nullptr))
                g_ptr_array_add(disks, steal_pointer(&resolved));
}

static const char *kernel_name(const char *resolved) {
        return strrchr(resolved, '/') + 1;
}

static int by_kernel_name(const void *a, const void *b) {
        return strverscmp(kernel_name(*(char *const *)a), kernel_name(*(char *const *)b));
}

/* /sys/fs/btrfs/UUID/devices has an entry for each device of a mounted btrfs. */
static bool shares_a_btrfs(const char *sysfs, const char *name) {
        g_autofree char *all = g_build_filename(sysfs, "fs/btrfs", nullptr);
        g_autoptr(GDir) filesystems = g_dir_open(all, 0, nullptr);

        for (const char *uuid; filesystems && (uuid = g_dir_read_name(filesystems));) {
                g_autofree char *devices = g_build_filename(all, uuid, "devices", nullptr);
                g_autoptr(GDir) list =
                        has(devices, name) ? g_dir_open(devices, 0, nullptr) : nullptr;
                if (list && g_dir_read_name(list) && g_dir_read_name(list))
                        return true;
        }
        return false;
}

errint_t device_describe(const char *sysfs, const char *directory, struct device *ret) {
        cleanup_free char *resolved = realpath(directory, nullptr);
        g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func(free);
        g_autoptr(GString) names = g_string_new("");
        struct device d = {};
        char mapped[128];

        if (!resolved || strlen(resolved) >= DEVICE_PATH)
                return -ENODEV;
        if (shares_a_btrfs(sysfs, kernel_name(resolved)))
                return -EMLINK;
        if (disk_sys_read(resolved, "dm/name", mapped, sizeof(mapped)) == 0)
                (void)g_snprintf(d.name, sizeof(d.name), "/dev/mapper/%s", mapped);
        else
                (void)g_snprintf(d.name, sizeof(d.name), "/dev/%s", kernel_name(resolved));
        (void)g_strlcpy(d.bytes_at, resolved, sizeof(d.bytes_at)); /* fits */

        find_disks(resolved, 0, disks);
        g_ptr_array_sort(disks, by_kernel_name);
        for (unsigned i = 0; i < disks->len; i++)
                if (strcmp(disks->pdata[i], resolved) != 0)
                        g_string_append_printf(names, "%s%s", i > 0 ? ", " : "",
                                               kernel_name(disks->pdata[i]));
        (void)g_strlcpy(d.disks, names->str, sizeof(d.disks)); /* cut, if ever */
        if (disks->len == 1 && has(disks->pdata[0], "mq"))
                (void)g_strlcpy(d.flushes_at, disks->pdata[0], sizeof(d.flushes_at));
        *ret = d;
        return 0;
}

errint_t device_of(const char *path, struct device *ret) {
        char directory[DISK_SYS_PATH], queue[DISK_SYS_PATH];
        const errint_t r = disk_block_of(path, directory, queue);

        return r < 0 ? r : device_describe("/sys", directory, ret);
}

/* `field` counts from 1. */
static bool read_field(const char *directory, unsigned field, uint64_t *ret) {
        char text[512], *rest = nullptr;

        if (!directory[0] || disk_sys_read(directory, "stat", text, sizeof(text)) < 0)
                return false;
        const char *word = strtok_r(text, " ", &rest);
        for (unsigned i = 1; word && i < field; i++)
                word = strtok_r(nullptr, " ", &rest);
        if (word)
                *ret = g_ascii_strtoull(word, nullptr, 10);
        return word != nullptr;
}

bool device_read_bytes(const char *bytes_at, uint64_t *ret) {
        uint64_t sectors;

        if (!read_field(bytes_at, STAT_WRITE_SECTORS, &sectors))
                return false;
        *ret = sectors * STAT_SECTOR_BYTES;
        return true;
}

bool device_read_flushes(const char *flushes_at, uint64_t *ret) {
        return read_field(flushes_at, STAT_FLUSHES, ret);
}
