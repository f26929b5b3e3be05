/* replaced.h: tells a store from store_open_sqlite that its state was replaced by one to which no
 * operation of its log leads. Everything that puts another tree in place says so here. */
#pragma once

#include "core/history_settings.h"
#include "core/state.h"

struct store;

enum replacement_reason {
        /* Another node has sent its state. That may be at any position, also a lower one. */
        REPLACED_BY_TAKEOVER,
        /* A start has found a later state of the same history in the database's tail. */
        REPLACED_BY_TAIL,
        /* Somebody has put a copy in place. Nothing relates it to what the store has had. */
        REPLACED_BY_COPY,
};

struct replacement {
        enum replacement_reason reason;
        const struct state *old; /* NULL for a copy; the same as `now` if only the sequence rose */
        const struct state *now;
        /* All requests to forget that lie between the two, oldest first. With none, the history
         * starts anew if the last requests of the two states differ. */
        const struct forget_request *missed;
        size_t n_missed;
        uint64_t lost_ino; /* as for versions_between */
};

/* Call it before anybody can read the new state. The start writes that of the tail by itself; in
 * the other cases, call the store's `replace` next. */
void store_replaced(struct store *base, const struct replacement *what);
