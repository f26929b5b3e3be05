/* properties.h: writes the reply to a query for properties of guests. Pure.
 *
 * A guest's file has lines `name: value`. Those from the first line that begins with '[' on belong
 * to snapshots and pending changes, and do not count. */
#pragma once

#include "base/codec.h"
#include "core/blob.h"
#include "request.h"

struct property_list {
        const struct property_query *query;
        struct enc *out;
        struct enc copy;   /* of a content that is not contiguous in memory */
        bool initial[256]; /* some name begins with this byte */
        bool empty;
};

void property_list_begin(struct property_list *l, const struct property_query *query,
                         struct enc *out);
/* Adds nothing if the guest has none of the properties. */
void property_list_add(struct property_list *l, uint32_t guest, const struct blob *content);
errint_t property_list_end(struct property_list *l);
void property_list_done(struct property_list *l);
