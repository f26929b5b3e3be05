/* history_view.h (private to read): what history_read.c and history_collect.c share. */
#pragma once

#include "history_read.h"
#include "history_search.h"

struct forget {
        char request[HISTORY_FORGET_TEXT];
        struct position pos;
};

struct history_view {
        struct history *history;
        char *top;
        const GPtrArray *parts; /* while it is opened; may be NULL */
        struct history_span span;
        struct history_mark lost;
        struct timeline *timeline;
        bool verifies; /* contents */
        bool is_small; /* the stored history; see history_is_small */
        bool unfolds_by_position;
        uint64_t unfolded_to; /* then: the id up to which that is done */
        bool looks_back;
        uint64_t versions_max;
        uint64_t end_id;    /* stored versions from here on are in `pending`, or came later */
        GPtrArray *pending; /* copies of struct pending, by path */
        GArray *marks;      /* of all that wait, in order, with one per position */
        GArray *forgets;
        GPtrArray *unfolded; /* struct pending: the top's versions as a temporary file */
        struct history_mark unfolded_floor; /* of the files that it replaced */
        struct position neighbors_pruned;   /* up to here, folded versions may be gone */
        GHashTable *gap_ends; /* while unfolding: a neighbor -> the mark of its last gap */
        /* The latest stored version that was read only to find it too old. */
        uint64_t passed_id;
        struct position passed;
        struct history_search search; /* has the current path */
        struct history_rows stored;
        GArray *rows, *versions;
};
