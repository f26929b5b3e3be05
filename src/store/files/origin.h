/* origin.h (private to store): is a database that fits its log's pairing still the file that the
 * daemon wrote? Between two checkpoints only its tail changes, so the pairing cannot tell.
 *
 * Only evidence that no crash produces counts, and a time alone is none. Reads only. */
#pragma once

#include "base/base.h"

enum origin_verdict {
        ORIGIN_OWN,
        /* It lacks a frame that the log says was on disk, or it lacks the tally (tail/tally.h), or
         * it is another file than the log names and lacks operations of the log. */
        ORIGIN_PLACED,
        /* Somebody has copied files here, and the log has nothing that a restore would undo, or is
         * such a copy itself. Damage then comes from the copying. */
        ORIGIN_OWN_IF_SOUND,
};

struct sqlite_store;
/* `s` has its home and its log open. The others are the identity and the ctime of that file. */
enum origin_verdict origin_judge(struct sqlite_store *s, uint64_t database, uint64_t changed_us);
