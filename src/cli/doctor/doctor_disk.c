/* doctor_disk.c: where the database lies: room, the filesystem and how it is mounted, who may read it. */
#include "doctor.h"

#include "base/mounts.h"
#include "core/limits.h"
#include "measure/wear_remedies.h"
#include "observe/overview.h"
#include "store/disk.h"
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

/* False: it is told that nothing is known. */
static bool directory_of(struct doctor *d, const char *check, char directory[PATH_MAX]) {
        if (!d->db[0]) {
                found(d, LEVEL_UNSEEN, check, "specify the configuration file with --config",
                      "the database path is unknown: no daemon answers, and %s does not set it", d->config);
                return false;
        }
        (void)snprintf(directory, PATH_MAX, "%s", d->db);
        char *slash = strrchr(directory, '/');
        if (!slash)
                (void)snprintf(directory, PATH_MAX, ".");
        else
                slash[slash == directory] = '\0';
        return true;
}

void check_space(struct doctor *d) {
        char directory[PATH_MAX], space[32];
        struct statvfs fs;

        if (!directory_of(d, "disk", directory))
                return;
        if (statvfs(directory, &fs) < 0) {
                if (level_of_error(errno) == LEVEL_UNSEEN)
                        found(d, LEVEL_UNSEEN, "disk", AS_ROOT, "%s: %s", directory, strerror(errno));
                else
                        found(d, LEVEL_FAULT, "disk", errno == ENOENT ? "create it, or mount its filesystem" : "mount it", "%s: %s", directory,
                              strerror(errno));
                return;
        }
        uint64_t avail = (uint64_t)fs.f_bavail * fs.f_frsize;
        cli_bytes(avail, space, sizeof(space));
        if (avail < DISK_SPACE_LOW)
                found(d, LEVEL_FAULT, "disk", "free some space; checkpoints need it", "%s free for the database", space);
        else if (overview_lacks_reserve(d->status)) /* under a quota, or with a large log */
                found(d, LEVEL_FAULT, "disk", NO_RESERVE_REMEDY, NO_RESERVE_FINDING);
        else
                found(d, LEVEL_OK, "disk", "", "%s free for the database", space);
        if (fs.f_files > 0 && fs.f_favail == 0)
                found(d, LEVEL_ADVICE, "disk", "remove files there", "no free inodes: the database's journal cannot be created");
}

/* --- the filesystem, as /proc/self/mountinfo has it (proc(5)) */

static bool mounted(const char *directory, struct mount_entry *ret) {
        struct statx st;

        /* By mount id: a btrfs subvolume has a device number that no mount has. */
        if (statx(AT_FDCWD, directory, 0, STATX_MNT_ID, &st) < 0)
                return false;
        return mounts_find_id(st.stx_mnt_id, ret) == 0 || mounts_find_device(makedev(st.stx_dev_major, st.stx_dev_minor), ret) == 0;
}

static void advise_on_zfs(struct doctor *d) {
        const unsigned long seconds = remedy_zfs_commit_seconds();

        found(d, LEVEL_ADVICE, "filesystem", "keep it in a dataset that has sync=standard and no snapshots",
              "the database is on ZFS, where snapshots can hold the space reserved for a full disk, and sync=disabled loses writes");
        if (seconds > 0)
                found(d, LEVEL_ADVICE, "disk writes",
                      "put the database on ext4 or XFS, or set the module option zfs_txg_timeout=60; in all pools, a power cut can "
                      "then lose a minute of what other programs have not synced",
                      "ZFS commits every %lu s: on an otherwise idle pool, an isolated small write costs about 300 KiB", seconds);
}

static bool check_type(struct doctor *d, const struct mount_entry *p) {
        static const struct {
                const char *type, *finding;
                enum level level;
        } types[] = {
                {"btrfs", "btrfs, where a small durable write costs about 100 KB", LEVEL_ADVICE},
                {"tmpfs", "tmpfs, which is lost at power-off", LEVEL_ADVICE},
                {"ramfs", "ramfs, which is lost at power-off", LEVEL_ADVICE},
                {"overlay", "an overlay, which is lost with the container", LEVEL_ADVICE},
                {"nfs", "NFS: locks and flushes depend on another machine", LEVEL_FAULT},
                {"nfs4", "NFS: locks and flushes depend on another machine", LEVEL_FAULT},
                {"cifs", "CIFS: locks and flushes depend on another machine", LEVEL_FAULT},
                {"smb3", "CIFS: locks and flushes depend on another machine", LEVEL_FAULT},
                {"9p", "9p: flushes may not reach the disk", LEVEL_FAULT},
                {"vboxsf", "vboxsf: flushes may not reach the disk", LEVEL_FAULT},
                {"fuse.coterie", "a coterie mount", LEVEL_FAULT},
        };

        if (strcmp(p->type, "zfs") == 0) {
                advise_on_zfs(d);
                return true;
        }
        for (size_t i = 0; i < ARRAY_LEN(types); i++)
                if (strcmp(types[i].type, p->type) == 0) {
                        found(d, types[i].level, "filesystem", "put the database on ext4 or XFS on a local disk",
                              "the database is on %s", types[i].finding);
                        return true;
                }
        return false;
}

static bool check_options(struct doctor *d, const struct mount_entry *p) {
        static const struct {
                const char *option, *finding, *remedy;
                enum level level;
        } options[] = {
                {"ro", "is mounted read-only", "check the kernel log, then repair and remount the filesystem", LEVEL_FAULT},
                {"nobarrier", "flushes do not reach the disk: a power cut loses acknowledged writes", "mount it without nobarrier",
                 LEVEL_FAULT},
                {"barrier=0", "flushes do not reach the disk: a power cut loses acknowledged writes", "mount it without barrier=0",
                 LEVEL_FAULT},
                {"norecovery", "its journal was not replayed", "mount it without norecovery", LEVEL_FAULT},
                {"noload", "its journal was not replayed", "mount it without noload", LEVEL_FAULT},
                {"sync", "every write is flushed, even if the sync level does not require it", "mount it without sync", LEVEL_ADVICE},
                {"data=journal", "everything is written twice", "mount it with data=ordered", LEVEL_ADVICE},
                {"journal_async_commit", "a power cut may leave its journal half written", "mount it without journal_async_commit",
                 LEVEL_ADVICE},
        };
        bool any = false;

        for (size_t i = 0; i < ARRAY_LEN(options); i++)
                if (mounts_has_option(p->options, options[i].option) || mounts_has_option(p->super, options[i].option)) {
                        found(d, options[i].level, "mount options", options[i].remedy, "%s, option %s: %s", p->source_escaped,
                              options[i].option, options[i].finding);
                        any = true;
                }
        return any;
}

void check_filesystem(struct doctor *d) {
        char directory[PATH_MAX];
        struct mount_entry p;

        if (!d->db[0] || !directory_of(d, "filesystem", directory))
                return; /* told with the space */
        if (!mounted(directory, &p)) {
                found(d, LEVEL_UNSEEN, "filesystem", "", "the filesystem of %s is not in /proc/self/mountinfo", directory);
                return;
        }
        bool type = check_type(d, &p), options = check_options(d, &p);
        if (!type && !options)
                found(d, LEVEL_OK, "filesystem", "", "%s on %s", p.type, p.source_escaped);
        if (disk_journals_times(directory))
                found(d, LEVEL_ADVICE, "disk writes", LAZYTIME_REMEDY, "%s: " LAZYTIME_FINDING, p.source_escaped);
}

/* It has every file of the tree in it, whatever their modes. */
void check_files(struct doctor *d) {
        struct stat st;

        if (!d->db[0])
                return;
        if (stat(d->db, &st) < 0 && errno == ENOENT && !d->status)
                found(d, LEVEL_ADVICE, "database", "coteried creates it at its first start", "%s does not exist", d->db);
        else if (stat(d->db, &st) < 0 && level_of_error(errno) == LEVEL_UNSEEN)
                found(d, LEVEL_UNSEEN, "database", AS_ROOT, "%s: %s", d->db, strerror(errno));
        else if (stat(d->db, &st) < 0)
                found(d, LEVEL_FAULT, "database", "check its directory", "%s: %s", d->db, strerror(errno));
        else if (st.st_mode & 077)
                found(d, LEVEL_FAULT, "database", "run chmod go= on it and its companion files", "%s can be read by others: mode %04o", d->db,
                      (unsigned)st.st_mode & 07777u);
}
