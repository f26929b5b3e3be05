/* create_race.c: see create_race.h. */
#include "create_race.h"

#include "call/permit.h"
#include "internal.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <unistd.h>

static unsigned wanted_access(int flags) {
        unsigned want = (flags & O_ACCMODE) == O_RDONLY   ? R_OK
                        : (flags & O_ACCMODE) == O_WRONLY ? W_OK
                                                          : R_OK | W_OK;
        return flags & O_TRUNC ? want | W_OK : want;
}

/* fs.protected_regular is checked after the reply, too late to stop a truncation. */
static bool may_be_protected(struct fs *fs, uint64_t dir, const struct attr *file,
                             const struct fs_caller *c) {
        struct fs_entry d;
        return entry_of(fs, dir, &d) < 0 ||
               ((d.attr.mode & S_ISVTX) && file->uid != c->uid && file->uid != d.attr.uid);
}

errint_t create_race_permit(struct fs *fs, const struct fs_caller *c, struct fs_reply *r,
                            uint64_t dir, uint64_t ino, int flags) {
        struct fs_credentials who = {.uid = c->uid, .gid = c->gid};
        unsigned want = wanted_access(flags);
        struct fs_entry e;
        errint_t error = entry_of(fs, ino, &e);
        if (error < 0)
                return error;
        if (c->uid == e.attr.uid && permit_access(fs, &e.attr, &who, want))
                return 0;
        if ((flags & O_TRUNC) && may_be_protected(fs, dir, &e.attr, c))
                return -ESTALE;
        if ((flags & O_NOATIME) || !r->ops->credentials ||
            !r->ops->credentials(c, e.attr.uid, &who))
                return -ESTALE;

        const bool permitted = permit_access(fs, &e.attr, &who, want);
        const bool overrides = fs_is_capable(&who, CAP_DAC_OVERRIDE);
        free(who.groups);
        if (permitted || (overrides && c->uid == 0))
                return 0;
        return overrides ? -ESTALE : -EACCES; /* a capability may be of another namespace */
}

static void keep_error(struct fs_reply *r, int error) {
        *(errint_t *)r->ctx = error;
}

static void ignore_attr(struct fs_reply *r, const struct fs_entry *e) {
        (void)r, (void)e;
}

errint_t create_race_truncate(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh) {
        static const struct fs_reply_ops ops = {.err = keep_error, .attr = ignore_attr};
        errint_t error = 0;
        struct fs_reply r = {.ops = &ops, .ctx = &error};
        struct fs_set set = {.set = FS_SET_SIZE | (c->uid != 0 ? FS_SET_KILL_SUID : 0u)};
        fs_setattr(fs, c, ino, &set, fh, &r); /* with a handle, it is answered at once */
        return error;
}
