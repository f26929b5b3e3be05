/* doctor_disk.c: where the database lies: room, the filesystem and how it is mounted, who may read it. */
#include "doctor.h"

#include "base/mounts.h"
#include "core/limits.h"
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define SPACE_LOW (64 * MIB)

/* False: it is told that nothing is known. */
static bool directory_of(struct doctor *d, const char *check, char directory[PATH_MAX]) {
        if (!d->db[0]) {
                found(d, LEVEL_UNSEEN, check, "give the configuration file with --config",
                      "neither a daemon nor %s says where the database is", d->config);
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
                found(d, LEVEL_FAULT, "disk", errno == ENOENT ? "create it, or mount what holds it" : "mount it", "%s: %s", directory,
                      strerror(errno));
                return;
        }
        uint64_t avail = (uint64_t)fs.f_bavail * fs.f_frsize;
        cli_bytes(avail, space, sizeof(space));
        if (avail < SPACE_LOW)
                found(d, LEVEL_FAULT, "disk", "free space there: a checkpoint needs it", "%s are left for the database", space);
        else
                found(d, LEVEL_OK, "disk", "", "%s are left for the database", space);
        if (fs.f_files > 0 && fs.f_favail == 0)
                found(d, LEVEL_ADVICE, "disk", "remove files there", "no inode is left: the database's journal cannot be made");
}

/* --- the filesystem, as /proc/self/mountinfo has it (proc(5)) */

static bool mounted(const char *directory, struct mount_entry *ret) {
        struct stat st;

        return stat(directory, &st) == 0 && mounts_find_device(st.st_dev, ret) == 0;
}

static bool has_option(const struct mount_entry *p, const char *option) {
        const char *const lists[] = {p->options, p->super};
        size_t n = strlen(option);

        for (size_t i = 0; i < ARRAY_LEN(lists); i++)
                for (const char *at = lists[i]; (at = strstr(at, option)); at += n)
                        if ((at == lists[i] || at[-1] == ',') && (at[n] == '\0' || at[n] == ','))
                                return true;
        return false;
}

static bool check_type(struct doctor *d, const struct mount_entry *p) {
        static const struct {
                const char *type, *finding;
                enum level level;
        } types[] = {
                {"btrfs", "btrfs, where a small durable write costs some 100 KB", LEVEL_ADVICE},
                {"tmpfs", "a tmpfs and ends with the machine's power", LEVEL_ADVICE},
                {"ramfs", "a ramfs and ends with the machine's power", LEVEL_ADVICE},
                {"overlay", "an overlay and ends with the container", LEVEL_ADVICE},
                {"nfs", "NFS: locks and flushes are another machine's", LEVEL_FAULT},
                {"nfs4", "NFS: locks and flushes are another machine's", LEVEL_FAULT},
                {"cifs", "CIFS: locks and flushes are another machine's", LEVEL_FAULT},
                {"smb3", "CIFS: locks and flushes are another machine's", LEVEL_FAULT},
                {"9p", "9p: flushes may not reach the medium", LEVEL_FAULT},
                {"vboxsf", "vboxsf: flushes may not reach the medium", LEVEL_FAULT},
                {"fuse.coterie", "a coterie mount", LEVEL_FAULT},
        };

        for (size_t i = 0; i < ARRAY_LEN(types); i++)
                if (strcmp(types[i].type, p->type) == 0) {
                        found(d, types[i].level, "filesystem", "put the database on ext4 or XFS on a disk of this machine",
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
                {"ro", "is mounted read-only", "look at the kernel's log, repair it, remount it", LEVEL_FAULT},
                {"nobarrier", "flushes do not reach the medium: a power cut loses what was acknowledged", "mount it without nobarrier",
                 LEVEL_FAULT},
                {"barrier=0", "flushes do not reach the medium: a power cut loses what was acknowledged", "mount it without barrier=0",
                 LEVEL_FAULT},
                {"norecovery", "its journal was not replayed", "mount it without norecovery", LEVEL_FAULT},
                {"noload", "its journal was not replayed", "mount it without noload", LEVEL_FAULT},
                {"sync", "every write is flushed, also where the sync level does not ask for it", "mount it without sync", LEVEL_ADVICE},
                {"data=journal", "everything is written twice", "mount it with data=ordered", LEVEL_ADVICE},
                {"journal_async_commit", "a power cut may leave its journal half written", "mount it without journal_async_commit",
                 LEVEL_ADVICE},
        };
        bool any = false;

        for (size_t i = 0; i < ARRAY_LEN(options); i++)
                if (has_option(p, options[i].option)) {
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
                found(d, LEVEL_UNSEEN, "filesystem", "", "what %s lies on is not in /proc/self/mountinfo", directory);
                return;
        }
        bool type = check_type(d, &p), options = check_options(d, &p);
        if (!type && !options)
                found(d, LEVEL_OK, "filesystem", "", "%s on %s", p.type, p.source_escaped);
}

/* It has every file of the tree in it, whatever their modes. */
void check_files(struct doctor *d) {
        struct stat st;

        if (!d->db[0])
                return;
        if (stat(d->db, &st) < 0 && errno == ENOENT && !d->status)
                found(d, LEVEL_ADVICE, "database", "coteried makes it at its first start", "%s is not there", d->db);
        else if (stat(d->db, &st) < 0)
                found(d, LEVEL_FAULT, "database", "look at its directory", "%s: %s", d->db, strerror(errno));
        else if (st.st_mode & 077)
                found(d, LEVEL_FAULT, "database", "chmod go= it and the files beside it", "%s can be read by others: mode %04o", d->db,
                      (unsigned)st.st_mode & 07777u);
}
