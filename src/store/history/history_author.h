/* history_author.h (private to store): who made a version, as thinning tells authors apart. Pure.
 */
#pragma once

#include "store/history.h"

struct thin_author {
        uint32_t person, job; /* hashes */
};

static inline struct thin_author history_author(const struct history_version *v) {
        const uint32_t prime = 16777619;

        return (struct thin_author){(v->node * prime + v->caller.uid) * prime +
                                            v->caller.facts.login.uid,
                                    (uint32_t)v->caller.facts.job};
}
