/* history_protocol.h: the `history` requests of the control socket. Values are encoded as
 * store/history.h does. PATH is a path of the tree, and a WHEN is as base/when.h takes it.
 *
 *   list PATH SINCE CURSOR        the versions of PATH and what is below it; SINCE may be empty
 *   pruned PATH SINCE CURSOR      as list, with only the items HISTORY_PRUNED and HISTORY_LOST
 *   messages PATH SINCE CURSOR    as list, with only the items HISTORY_MESSAGE
 *   compare PATH FROM TO CURSOR   their states at two moments; TO is empty for the present, and
 *                                 FROM for the moment before the last change up to TO
 *   compare PATH FROM TO PARTS CURSOR    the same for some of those paths, and with a FROM. PARTS
 *                                 is in Base64, each as bytes; a last slash means all below,
 *                                 and none may cover another
 *   state PATH AT                 as compare, for PATH alone
 *   arrivals PATH FROM CURSOR     what was renamed there from an excluded path since FROM
 *   unfinished PATH AT CURSOR     the saves there that had begun but not ended at AT
 *   recent PATH COUNT             as FROM, the mark about COUNT versions of any path before the
 *                                 newest, or zeros; and the jobs that the client was called from
 *   known PATH                    whether PATH or anything below it has a history
 *   content INO SIZE CHECK AT OFFSET    bytes of the content of a state, from OFFSET on;
 *                                 none if it is gone, with HISTORY_DAMAGED_TEXT if by damage
 *   content-of PATH INO SIZE CHECK AT OFFSET    the same, if PATH had that state at AT
 *   contents PATH LIST            several whole ones from below PATH, each as bytes that may be
 *                                 empty. LIST is in Base64, with for each: bytes path, v inode,
 *                                 v size, u64 check, v epoch, v sequence
 *   renames PATH CURSOR           as list, with only the renames, also those within a save, and the
 *                                 deletions after which PATH begins anew (history_begins_anew)
 *   links PATH CURSOR             likewise, with only the versions of files that had several names
 *   hold PATH, release PATH       suspend pruning for a revert, or end that; {"changed": BOOL}
 *   several PATH AT               [BOOL], as history_view_has_several says
 *   size                          {"bytes": NUMBER}, as history_size counts
 *   forget PATH                   answers when this node has removed the versions
 *   forget PATH partial           likewise, but other names may have the contents too, so a node
 * that misses the request drops its whole history forget PATH SEQUENCE          removes the
 * contents that PATH had until that operation renamed it. It answers before that is done, so one of
 * the others must follow erasure                       how far the members are with erasing for the
 * last `forget`:
 *                                 {"request": TEXT, "writable": BOOL, "nodes": [{"node", "self",
 *                                 "state", "reason", "runner_stopped", "installed", "copies",
 *                                 "more_copies"}]}
 *   forgotten                     for the runner: [{"request", "time_us", "fresh"}], oldest first.
 *                                 A fresh request also covers files that were saved after its time,
 *                                 by a rollout that its command has been waiting for
 *   erased REQUEST FAILURE SERVICES    its answer; those services have an old content installed
 *
 * Members of the control group may ask the first nine, `content-of`, `contents` and `several`.
 *
 * The first nine answer with a page: span, the marks FROM and TO, bytes of history_exclude, and
 * then items, each a u8 kind, bytes path, and what its kind says. */
#pragma once

#define HISTORY_PAGE_BYTES    (1u << 20)
#define HISTORY_CONTENT_BYTES (7u << 20) /* of one answer */
/* The flags of a side. One without a state has none. */
#define HISTORY_SIDE_KNOWN   1u
#define HISTORY_SIDE_RENAMED 2u /* of TO: since FROM, something was renamed to the path */
#define HISTORY_DAMAGED_TEXT "damaged"
/* Ends a time that an earlier answer gave for a duration. It is counted back from now, too. */
#define HISTORY_COUNTED_ZONE " UTC"

#define FORGET_PARTIAL "partial"

#define ERASURE_RUNNING "erasing"
#define ERASURE_DONE    "erased"
#define ERASURE_FAILED  "failed"
#define ERASURE_AWAY    "not synced"

enum history_item {
        HISTORY_MORE = 1,    /* the last item: ask again with this path as the cursor */
        HISTORY_PRUNED = 2,  /* the mark of the newest version that is gone */
        HISTORY_VERSION = 3, /* a version, without xattrs; u8 1 if through a temporary file */
        /* For FROM, then TO: u8 flags, the state, and a mark. Its position is one at which the
         * state had its content, and its seconds are the enum past_verdict. */
        HISTORY_STATES = 4,
        /* Likewise, of a temporary file. What is known here replaces what another item says. */
        HISTORY_TEMPORARY = 5,
        HISTORY_KNOWN = 6,           /* nothing more */
        HISTORY_DAMAGED = 7,         /* the latest mark that a damaged version can have */
        HISTORY_DAMAGED_CONTENT = 8, /* the mark of a version whose old content is damaged */
        HISTORY_LOST = 9,            /* history_view_lost, if it is after FROM; first item */
        /* Of the client or an ancestor: u32 job (base/job.h); u32 pid, or 0 at a prompt. */
        HISTORY_JOB = 18,
        HISTORY_ARRIVAL = 19, /* u64 inode number; the path is the excluded one */
        /* Before a version whose node had a skewed clock: its mark, with the time by that clock. */
        HISTORY_WRITER_TIME = 20,
        HISTORY_UNFINISHED = 21, /* a mark with the position just before the save's first step */
        HISTORY_DISCARDED = 22,  /* before a version of a side that was discarded: its mark */
        HISTORY_MESSAGE = 23,    /* the mark of a version, and bytes text; the path is "/" */
};
