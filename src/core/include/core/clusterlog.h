/* clusterlog.h: the cluster log: short messages of all nodes, in one order, part of the replicated state. Pure; locked as the tree that has it.
 *
 * An entry is named by the position of the operation that brought it. The same text again, of the same node, severity and tag, is no new entry: the
 * old one moves to the end under its new position, and counts. Beyond the limits (settings log_entries_max, log_bytes_max) the oldest entry goes
 * of whichever half has more bytes: warnings and worse, or the rest. So a flood of one leaves the other its half.
 *
 * An entry, encoded: v sequence · time first · time last · v count · v node · v uid · s pid · u8 severity · [its bit 128: v login uid] · bytes tag · bytes text (v, s, time as in
 * op_encode.c). The log: u8 version 1 · v entries · entries in their order. */
#pragma once

#include "core/op.h"
#include "core/settings.h"

#define CLUSTERLOG_ENTRY_BYTES  80u /* what an entry counts besides its tag and text */
#define CLUSTERLOG_ENTRY_MAX    (LIMIT_LOG_TAG + LIMIT_LOG_TEXT + 128u) /* encoded */
#define CLUSTERLOG_ENCODED_MAX  (LIMIT_LOG_BYTES_MAX + 64u)

struct clusterlog_entry {
        uint64_t seq;                 /* of the operation that brought it last */
        struct timestamp first, last; /* by the clock of its node */
        uint64_t count;               /* how often it came */
        uint32_t node, uid;           /* uid, pid, login: of the last one */
        int32_t pid;
        struct login login;
        uint8_t severity; /* as syslog(3): 0 emerg .. 7 debug */
        const char *tag, *text; /* not zero-terminated */
        size_t tag_len, text_len;
};

struct clusterlog;
struct clusterlog *clusterlog_new(void);
void clusterlog_free(struct clusterlog *l);
DEFINE_FREEP(clusterlog_free, struct clusterlog)

/* What OP_LOG may carry: a tag of visible ASCII characters, printable text, neither empty. 0, -EINVAL, -E2BIG. */
errint_t clusterlog_check_text(uint8_t severity, const char *tag, size_t tag_len, const char *text, size_t text_len);
const char *clusterlog_severity_text(uint8_t severity);            /* "emerg", … "debug" */
errint_t clusterlog_severity(const char *text, uint8_t *ret);      /* that, its usual other names, or its number; -EINVAL */
/* Makes what anybody says fit to be said: control characters and the like escaped. -EINVAL: nothing is left; -E2BIG. */
errint_t clusterlog_make_text(const void *p, size_t n, char out[LIMIT_LOG_TEXT], size_t *ret_len);
void clusterlog_make_tag(const char *name, char out[LIMIT_LOG_TAG], size_t *ret_len); /* of a program's name, say; "-" if nothing is left */

/* Copies tag and text. seq is above all there are. */
void clusterlog_append(struct clusterlog *l, const struct clusterlog_entry *e, const struct settings *s);
void clusterlog_trim(struct clusterlog *l, const struct settings *s); /* to other limits */

/* In ascending order of seq; what an entry points to is valid until the next change. */
size_t clusterlog_count(const struct clusterlog *l);
const struct clusterlog_entry *clusterlog_at(const struct clusterlog *l, size_t i);
size_t clusterlog_after(const struct clusterlog *l, uint64_t seq); /* index of the first entry above seq */
uint64_t clusterlog_bytes(const struct clusterlog *l);
struct hash128 clusterlog_digest(const struct clusterlog *l); /* rolling; zero when empty */

errint_t clusterlog_entry_encode(const struct clusterlog_entry *e, struct enc *out);
errint_t clusterlog_entry_decode(struct dec *d, struct clusterlog_entry *ret); /* points into the input; -EBADMSG */
errint_t clusterlog_encode(const struct clusterlog *l, struct enc *out);
errint_t clusterlog_decode(const void *p, size_t n, struct clusterlog **ret); /* -EBADMSG */
errint_t clusterlog_restore(struct clusterlog *l, const struct clusterlog_entry *e); /* in their order; -EBADMSG. Limits are not enforced */
/* Every invariant; for tests and tree_check. */
bool clusterlog_is_sound(const struct clusterlog *l);
