/* call.c: see fs/call.h. */
#include "admit.h"
#include "internal.h"
#include "permit.h"

static void dispatch(struct fs *fs, const struct fs_call *x, struct fs_reply *r) {
        const struct fs_caller *c = &x->caller;

        switch (x->kind) {
        case CALL_OPEN:
                fs_open(fs, c, x->ino, x->flags, x->kill_suid, r);
                break;
        case CALL_SETATTR:
                fs_setattr(fs, c, x->ino, &x->set, x->fh, r);
                break;
        case CALL_SETXATTR:
                fs_setxattr(fs, c, x->ino, x->name, x->value, x->len, x->flags, x->kill_sgid, r);
                break;
        case CALL_REMOVEXATTR:
                fs_removexattr(fs, c, x->ino, x->name, r);
                break;
        case CALL_CREATE:
                fs_create(fs, c, x->ino, x->name, x->mode, x->flags, r);
                break;
        case CALL_TMPFILE:
                fs_tmpfile(fs, c, x->ino, x->mode, x->flags, r);
                break;
        case CALL_MKNOD:
                fs_mknod(fs, c, x->ino, x->name, x->mode, x->rdev, r);
                break;
        case CALL_MKDIR:
                fs_mkdir(fs, c, x->ino, x->name, x->mode, r);
                break;
        case CALL_SYMLINK:
                fs_symlink(fs, c, x->ino, x->name, x->target, r);
                break;
        case CALL_LINK:
                fs_link(fs, c, x->other, x->ino, x->name, r);
                break;
        case CALL_UNLINK:
                fs_unlink(fs, c, x->ino, x->name, r);
                break;
        case CALL_RMDIR:
                fs_rmdir(fs, c, x->ino, x->name, r);
                break;
        case CALL_RENAME:
                fs_rename(fs, c, x->ino, x->name, x->other, x->target, (unsigned)x->flags, r);
                break;
        }
}

static void run(struct fs *fs, const struct fs_call *admitted, struct fs_reply *r) {
        struct fs_call call = *admitted;
        const errint_t error = permit_call(fs, &call, r);

        if (error < 0)
                reply_err(r, error);
        else
                dispatch(fs, &call, r);
}

void fs_call(struct fs *fs, const struct fs_call *call, struct fs_reply *r) {
        admit_call(fs, call, r, run);
}
