/* change_copy.h: a deep copy of a change set. */
#pragma once

#include "core/blob.h"
#include "core/change.h"

#include <string.h>

static inline void change_set_copy(struct change_set *to, const struct change_set *from) {
        change_set_reset(to);
        to->origin = from->origin;
        to->limit = from->limit;
        for (size_t i = 0; i < from->n; i++) {
                const struct change *c = &from->items[i];
                struct change *copy = change_set_add(to, c->kind, c->ino);
                *copy = *c;
                copy->name = NULL;
                if (c->name)
                        change_set_name(to, copy, c->name, c->name_len);
        }
        for (size_t i = 0; i < from->n_locks; i++)
                change_set_lock(to, &from->locks[i]);
        for (size_t i = 0; i < from->n_steps; i++) {
                struct change_step step = from->steps[i];
                (void)blob_ref(step.old_content);
                if (step.old_xattrs)
                        step.old_xattrs = memcpy(xmalloc(step.old_xattrs_len), step.old_xattrs,
                                                 step.old_xattrs_len);
                change_set_step(to, &step);
        }
}
