/* messages.h: appends to the cluster log, with a rate limit, and reads it.
 *
 * Any thread may call, except where noted. The object borrows the arguments of messages_new. */
#pragma once

#include "admin/cluster.h"

struct messages;

struct messages *messages_new(const struct cluster *cluster, struct shared_state *state);
void messages_free(struct messages *m);
/* Appends the n bytes at p, sanitized. A NULL tag stands for the caller's program name.
 * On success, done is called later from any thread. Errors: -EINVAL (empty), -E2BIG,
 * -ENAMETOOLONG (tag), -EPERM (AUDIT_TAG), -EAGAIN (rate limit), -EROFS. */
errint_t messages_say(struct messages *m, const struct op_caller *caller, uint8_t severity,
                      const char *tag, const void *p, size_t n,
                      void (*done)(void *ctx, const struct op_result *result), void *ctx);
/* Logs changes of role and membership. Call only from the engine's role hook. */
void messages_role(struct messages *m, bool primary, const char *reason);
/* Appends the content of .coterie/log to out. */
errint_t messages_text(struct messages *m, struct enc *out);
void messages_command(struct messages *m, struct ctl_call *c);
