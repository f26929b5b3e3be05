/* admit.h: a call that opens for writing or changes something begins only on a node that is up to
 * date. Nothing has been accepted by then, so a refusal loses nothing, and shells report it.
 *
 * The others never go on without a member that they have just answered. So a call is admitted at
 * once within ADMIT_WINDOW_MS of a prompt answer from the cluster. Otherwise it waits for an
 * echo (fs_backend.echo), and fails if that does. If other members answer early, an open or a
 * change of attributes waits within the window too, because it names an inode that they may have
 * replaced already.
 *
 * If the call reports the result of its own operation, the members' datagrams may end the echo
 * (docs/internals/decisions/0041-direct-port.md). That opens no window.
 *
 * The kernel may have resolved the path before this node learned of a change that was answered
 * without it (recent.h). Such a call gets ESTALE, and the kernel *restarts* it from its path. It
 * does that once, and never for a call on a descriptor, which is therefore left to permit.h.
 *
 * The window relies on a clock that may have stood still. write/path_use.h is the check behind it.
 *
 * Private to fs. Any thread, with no lock held. Its lock comes before that of recent.h. */
#pragma once

#include "fs/call.h"

#define ADMIT_WINDOW_MS 100u

struct admission *admission_new(void);
void admission_free(struct admission *a);

/* Calls `run`, now or later from another thread, or replies with an error. */
typedef void (*admitted_fn)(struct fs *fs, const struct fs_call *call, struct fs_reply *r);
void admit_call(struct fs *fs, const struct fs_call *call, struct fs_reply *r, admitted_fn run);
/* For a call on an open file: runs it when the quorum is back, or has stayed away. */
void admit_later(struct fs *fs, const struct fs_call *call, unsigned flags, struct fs_reply *r,
                 admitted_fn run);

/* The cluster has answered, in this epoch, what was sent at `sent_ms`. */
void admission_answered(struct fs *fs, uint64_t epoch, uint64_t sent_ms);
void admission_primary(struct fs *fs); /* this node may have become primary */
void admission_looked_up(struct fs *fs, int32_t pid, uint64_t ino); /* 0: found nothing */
