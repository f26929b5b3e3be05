/* take_back.h (private to admin): applies a change of the rules that takes directories back from
 * their users (core/hand_over.h).
 *
 * No operation can change a rule and close a directory at once, and the user may be at work
 * meanwhile. So there are five steps:
 *
 * 1. Each directory gets a marker. While that exists, cli/txn/delegated.h distrusts its links.
 *    One that keeps its links gets none.
 * 2. The directories are closed. The user can still undo that, but otherwise no symlink of the
 *    user's is ever root's, and no hard link makes the next step fail.
 * 3. The rule changes.
 * 4. The directories are closed again, from the top down, until nothing is left to do.
 * 5. The markers are removed.
 *
 * After a failure or a crash, the markers stay, and the next change of any rule includes their
 * directories. Any thread; it never waits. */
#pragma once

#include "admin/commands.h"
#include "core/hand_over.h"

struct take_back_result {
        /* As apply answers; or -EBUSY, if the user keeps changing things; or -ENAMETOOLONG. */
        errint_t error;
        const struct hand_over *at; /* with an error: the directory, unless the change has failed */
        const char *removed;        /* a line for each symlink that was removed or kept */
        size_t n_removed, n_kept;
        bool has_closed;      /* any path was changed */
        const char *writable; /* as in struct hand_over_rest; may be NULL */
        uint32_t gid;
};

struct take_back_request {
        const struct command_targets *targets;
        GPtrArray *hand_overs; /* at least one; borrowed until `done`, like `change` */
        struct op *change;     /* NULL: only finish those */
        struct op_caller caller;
        void (*done)(void *ctx, const struct take_back_result *result);
        void *ctx;
};
void take_back_start(struct take_back_request request);
