/* conf_rollout.h: how a new corosync.conf gets onto the disks of all members. Any thread.
 *
 * The command writes the text to ROLLOUT_FILE at the top of the tree and sets its node's key
 * ROLLOUT_REQUEST to "STEP INODE SHA-256", first for the step "check" and then for "install". Every
 * daemon answers in its key ROLLOUT_REPLY: the request, a blank, and "ok" or the reason for a
 * refusal. Before that, it publishes conf_key_digest() as ROLLOUT_KEY.
 * Only root sets keys, so write access to the tree is not enough to change the file. */
#pragma once

#include "config/corosync_conf.h"
#include "core/attr.h"

#define ROLLOUT_FILE    "corosync.conf.pending"
#define ROLLOUT_REQUEST "coteried.conf-request"
#define ROLLOUT_REPLY   "coteried.conf-reply"
#define ROLLOUT_KEY     "coteried.conf-key"
#define ROLLOUT_CHECK   "check"
#define ROLLOUT_INSTALL "install"
#define ROLLOUT_OK      "ok"

/* An xattr that the commands set on what they write into the tree. Only root can set it. */
#define ROLLOUT_SEAL "security.coterie.conf"

/* NULL if root alone can have written the tree's corosync.conf; otherwise the reason for doubt.
 * Owner and mode do not prove it: whoever may write to the tree's root `top` can give that name to
 * another file of root's. There, the file must be `sealed`. The caller's user counts as root. */
const char *rollout_doubt(const struct attr *file, const struct attr *top, bool sealed);

/* All strings that these return are to be freed by the caller. */
char *rollout_request(const char *step, uint64_t ino, const char *text);
/* corosync finds its own node by the host name before it looks at addresses (corosync.conf(5)).
 * Returns NULL, or a sentence if that makes the machine `host` (NULL: this one) another node than
 * `node`. */
char *rollout_mix_up(const struct conf *c, const char *host, uint32_t node);
/* The node that corosync takes for its own on that machine; NULL: it goes by addresses. */
const struct conf_node *rollout_node_of_host(const struct conf *c, const char *host);
/* NULL if `text` may replace the file at `path` on this machine, which is `node`; otherwise the
 * reason. */
char *rollout_refusal(const char *path, const char *text, uint32_t node);

/* Replaces a file atomically and durably, and keeps different old content as PATH.old. An existing
 * file keeps its mode and owner, and a symbolic link is followed. Returns NULL, or the reason for a
 * failure. */
char *replace_keeping_old(const char *path, const void *data, size_t len, mode_t mode);
