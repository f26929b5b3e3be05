/* disk_ext4.c: see disk_ext4.h. */
#include "disk_ext4.h"

#include <glib.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* What the kernel keeps for itself by default: 2 %, up to this many clusters. */
#define KERNEL_SHARE        50u
#define KERNEL_CLUSTERS_MAX 4096u
#define CLUSTER_BLOCKS_MAX  (1u << 20)

errint_t disk_ext4_read(const char *path, const char *name, char *ret, size_t size) {
        char device[DISK_SYS_PATH], queue[DISK_SYS_PATH];
        const errint_t r = disk_block_of(path, device, queue);

        if (r < 0)
                return r;
        cleanup_free char *resolved = realpath(device, NULL);
        if (!resolved)
                return -errno;
        g_autofree char *directory = g_strconcat("/sys/fs/ext4", strrchr(resolved, '/'), NULL);
        return disk_sys_read(directory, name, ret, size);
}

static bool has_sys_resource(void) {
        struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
        struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = {0};

        if (syscall(SYS_capget, &head, data) < 0)
                return false;
        return data[CAP_TO_INDEX(CAP_SYS_RESOURCE)].effective & CAP_TO_MASK(CAP_SYS_RESOURCE);
}

/* The ids and capabilities of a container's root mean nothing to the host's filesystem. Only the
 * host's namespace maps all ids. A kernel without user namespaces has no map. */
static bool is_in_user_namespace(void) {
        char map[128];

        return disk_sys_read("/proc/self", "uid_map", map, sizeof(map)) == 0 &&
               !g_str_has_suffix(map, " 4294967295");
}

/* The kernel lists such an option unless it is 0. */
static uint32_t id_option(const struct disk_mount *mount, const char *prefix) {
        const char *option = strstr(mount->options, prefix);

        return option ? (uint32_t)strtoul(option + strlen(prefix), NULL, 10) : 0;
}

bool disk_ext4_grants_reserve(const struct disk_mount *mount) {
        static const char *const types[] = {"ext2", "ext3", "ext4", NULL};

        if (!g_strv_contains(types, mount->fs_type) || is_in_user_namespace())
                return false;
        const gid_t group = id_option(mount, ",resgid=");
        if (group != 0 && (getegid() == group || group_member(group)))
                return true;
        return geteuid() == id_option(mount, ",resuid=") || has_sys_resource();
}

/* Above 1 with bigalloc. Only the superblock says so, which the daemon cannot read. But it is a
 * power of two that divides the size of the filesystem and what each inode takes. If the result is
 * too high, the caller counts less of the reserve. */
static uint64_t blocks_per_cluster(const char *path, const struct statvfs *vfs) {
        cleanup_free char *at = realpath(path, nullptr);
        uint64_t multiples = vfs->f_blocks | CLUSTER_BLOCKS_MAX;
        struct stat own, st;

        if (!at || stat(at, &own) < 0)
                return 1;
        for (st = own; st.st_dev == own.st_dev && multiples % 2 == 0;) {
                if (S_ISDIR(st.st_mode)) /* the size of a file changes too often */
                        multiples |= (uint64_t)st.st_blocks * S_BLKSIZE / vfs->f_bsize;
                char *slash = strrchr(at, '/');
                if (!slash)
                        break;
                *slash = '\0';
                if (stat(slash == at ? "/" : at, &st) < 0)
                        break;
        }
        return multiples & -multiples;
}

uint64_t disk_ext4_free_blocks(const char *path, const struct statvfs *vfs) {
        const uint64_t cluster = blocks_per_cluster(path, vfs);
        uint64_t kept = MIN_OF(vfs->f_blocks / KERNEL_SHARE, KERNEL_CLUSTERS_MAX * cluster);
        char text[32];

        if (disk_ext4_read(path, "reserved_clusters", text, sizeof(text)) == 0)
                kept = strtoull(text, NULL, 10) * cluster;
        if (vfs->f_bfree < vfs->f_bavail + kept)
                return vfs->f_bavail;
        return vfs->f_bfree - kept;
}
