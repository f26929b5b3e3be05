/* target_record.h: the listings of target_files.h as bytes. docs/internals/format.md has the
 * layout. Pure, any thread. */
#pragma once

#include "base/codec.h"
#include "rollout/target_files.h"

struct target_record {
        uint32_t version; /* 1 has the contents, and only `files` */
        /* If it is not zero, `files` has only what differs from the record with this digest, and a
         * mode of 0 removes an entry. */
        struct target_digest base;
        GTree *files;
        GTree *found; /* see target_plan_found */
};
void target_record_done(struct target_record *record);
#define TARGET_RECORD(name) CLEANUP(target_record_done) struct target_record name = {0}

void target_record_encode(const struct target_record *record, struct enc *e); /* as version 2 */
/* -EBADMSG; -ENOTSUP: a newer version. */
errint_t target_record_decode(const void *p, size_t n, struct target_record *ret);
/* What a record needs to list `files` on top of `base`. */
GTree *target_record_difference(GTree *base, GTree *files);
void target_record_apply(GTree *base, GTree *difference); /* the reverse, in place */
