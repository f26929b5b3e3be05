/* bulletin.h: the messages that carry status values and log entries between nodes. Pure.
 *
 *   message: u8 version 1 · bytes node · records
 *   value:   u8 1 · bytes key · v age in milliseconds · bytes value (empty: deleted)
 *   entry:   u8 2 · v uid · v time · u8 priority · v pid · bytes node, user, tag, text
 *
 * v is a varint, and bytes have one as their length. Texts include their NUL. */
#pragma once

#include "base/codec.h"
#include "core/limits.h"

#define STATUS_VALUE_MAX (32 * KIB)
#define LOG_TEXT_MAX     (4 * KIB)  /* with its NUL */
#define BULLETIN_FULL    (32 * KIB) /* no record is added to a message of this size */
#define BULLETIN_MAX     (BULLETIN_FULL + STATUS_VALUE_MAX + KIB)

struct status_value {
        const char *key;
        const uint8_t *data;
        size_t len;
        uint64_t age_ms;
};

struct log_entry {
        uint32_t uid; /* counts per daemon */
        uint32_t time, pid;
        uint8_t priority;
        const char *node, *user, *tag, *text;
};

void bulletin_begin(struct enc *e, const char *node);
void bulletin_put_value(struct enc *e, const struct status_value *v);
void bulletin_put_entry(struct enc *e, const struct log_entry *x);

struct bulletin_reader {
        void (*value)(void *ctx, const char *node, const struct status_value *v);
        void (*entry)(void *ctx, const struct log_entry *x);
        void *ctx;
};
/* Calls the reader for each record up to the first bad one. -EBADMSG. */
errint_t bulletin_read(const void *p, size_t n, const struct bulletin_reader *reader);
