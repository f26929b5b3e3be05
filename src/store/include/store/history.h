/* history.h: the old versions that a node keeps on its disk (docs/guide/undo.md).
 *
 * The SQLite store owns the history and records into it; history/history.c has an overview. Any
 * thread may read; a read waits for a running checkpoint, so the caller must not hold the state's
 * lock. */
#pragma once

#include "core/state.h"

#include <glib.h>

#define HISTORY_GAPS_MAX 32u

/* The `what` of a placeholder for a damaged version. Its mark is the latest that the version can
 * have had, and its state means nothing. No change has these bits together. */
#define VERSION_LOST (VERSION_CREATED | VERSION_DELETED | VERSION_TOO_DEEP)

struct history;
struct store;
struct timeline;

struct history_mark {
        struct position pos;
        struct timestamp time;
};

/* What a time means (store/timeline.h): all up to the position `after`, and of the rest up to
 * `last` what was stamped by then. */
struct history_moment {
        struct position after, last;
        struct timestamp time;
};
bool history_moment_includes(const struct history_moment *m, struct history_mark mark);

struct history_version {
        struct history_mark at;
        uint32_t node;
        struct op_caller caller;
        unsigned what;     /* VERSION_* */
        const char *other; /* of a move; not terminated */
        size_t other_len;
        struct path_state was;
        /* What users call a version is a save, and this is one step of it: so many operations
         * after the previous step, or with 0 the first. A long save loses steps in its middle. */
        uint64_t step_back;
        /* If the path was replaced through a temporary file beside it: the states of that file.
         * `other` is then its name alone. */
        const uint8_t *temp_states;
        size_t temp_states_len;
        bool content_damaged; /* not encoded; see history_view_verify_contents */
        bool in_gap;          /* not encoded: it was unfolded from within a gap of its path */
        /* Not encoded: before the path's next version, its name may have been that of a temporary
         * file, which was folded into a neighbor's version. */
        bool folded_use_may_follow;
};

/* It is stored with the first folded save that uses a name after a version of that name. So a
 * version without one after it proves that the name stayed as it was. Views leave it out. */
static inline bool history_is_reuse_mark(const struct history_version *v) {
        return v->what == VERSION_DELETED && v->was.mode == 0;
}

static inline bool history_same_process(const struct history_version *a,
                                        const struct history_version *b) {
        return a->node == b->node && a->caller.pid == b->caller.pid;
}

/* The states between the path's previous version and this one were pruned. So `was` means nothing,
 * and `what` tells only whether the path was deleted. */
static inline bool history_follows_gap(const struct history_version *v) {
        return v->what != VERSION_LOST && v->was.mode != 0 && v->was.ino == 0;
}

/* Changes between two marks that were not recorded one by one. */
struct history_gap {
        struct history_mark from, to;
        char patterns[SETTING_TEXT_MAX]; /* that were excluded; empty: the node was away */
};

struct history_span {
        struct history_mark begin, end;
        struct history_gap gaps[HISTORY_GAPS_MAX]; /* oldest first */
        size_t n_gaps;
};

/* The positions that a node has used on a side that was discarded. */
struct history_fork {
        struct position after, last;
};
/* For a node whose history ends at `end`. False: it has used no position after the sides parted. */
bool history_fork_find(const struct lineage *own, const struct lineage *surviving,
                       struct position end, struct history_fork *ret);
bool history_fork_has(const struct history_fork *f, struct position pos);

/* Moves the beginning forward, and drops the gaps before it. */
void history_span_begin_at(struct history_span *span, struct history_mark begin);

/* A history's positions ascend, but a takeover can move the tree to an earlier one. The history
 * then calls that state by the epoch in which the node took it over, as `coterie status` does. This
 * is its name for a position that the tree has, or gets next, while the history ends at `end`. */
static inline struct position history_position(struct position end, struct position in_tree) {
        return (struct position){MAX_OF(end.epoch, in_tree.epoch), in_tree.seq};
}
static inline bool history_ends_at(struct position end, struct position in_tree) {
        return position_cmp(end, history_position(end, in_tree)) == 0;
}

struct history_path {
        const char *path;
        struct history_mark floor; /* of the newest version that was removed; zeros: none */
        const struct history_version *versions; /* oldest first */
        size_t n;
};

/* The codec, which the control socket uses too. Results point into the input; errors are d's. */
void history_mark_encode(struct history_mark m, struct enc *e);
struct history_mark history_mark_decode(struct dec *d);
void history_version_encode(const struct history_version *v, struct enc *e);
struct history_version history_version_decode(struct dec *d);
void history_span_encode(const struct history_span *s, struct enc *e);
void history_span_decode(struct dec *d, struct history_span *ret);

/* False: the temporary file of this version did not exist at that position. */
bool history_temporary_at(const struct history_version *v, struct position at,
                          struct path_state *ret);
/* The position just before that file was created; without one, just before the version. */
struct position history_temporary_before(const struct history_version *v);
char *history_temporary_path(const struct history_version *v, const char *path); /* g_free it */
bool history_excludes(const char *patterns, const char *path); /* as in history_exclude */
/* Whether forgetting `named` removes the versions of `path`. */
bool history_forgets_with(const char *named, const char *path);
/* Whether the path's file has left for an unrelated name, so that the next file there is not its
 * successor. An editor that renames FILE to FILE~ goes on with the same file. */
bool history_hands_on_name(const struct history_version *v, const char *path);
/* Whether `v` has deleted the path's file, and the path's next version begins another one instead
 * of completing a save. */
bool history_begins_anew(const struct history_version *v, const struct history_version *next);
bool history_path_within(const char *path, const char *top); /* it is top, or below it */

/* Paths that have lost all their versions may share one row, which has this name in a directory
 * above them. It has only a floor. */
#define HISTORY_MERGED_NAME "."
bool history_path_is_merged(const char *path);
struct history_merged {
        struct history_mark deleted; /* the floor of paths that did not exist afterwards */
        struct history_mark any;
};
errint_t history_merged_above(struct history *h, const char *path, struct history_merged *ret);

/* The messages of changes (core/txn_message.h): a tree of struct position -> text. It copies both.
 */
GTree *history_messages_new(void);
void history_messages_add(GTree *messages, struct position pos, const char *text);

/* Of a store from store_open_sqlite; NULL unless store_config.history was set. */
struct history *store_history(struct store *s);

/* Suspends pruning, except on a full disk, while a revert of `path` is unfinished; or ends that.
 * See history/history_holds.h. False: it changed nothing. */
bool history_hold(struct history *h, const char *path, bool held);
/* Since when this node knows the grant with that stamp (core/delegation.h) to have been in force
 * without a break. False: it is not, as far as operations are recorded. It waits for no disk, and
 * also works while history is off. */
bool history_grant_start(struct history *h, struct hash128 stamp, struct history_mark *ret);
/* About what counts against history_bytes_max, with the versions that wait for a checkpoint. */
uint64_t history_size(struct history *h);

/* A view of `top` and what is below it, with all changes up to at least `live`.
 * -ENODATA: history is off. -ESTALE: the store does not record, as it is read-only. */
struct history_view;
errint_t history_view_open(struct history *h, const char *top, struct position live,
                           struct history_view **ret);
/* The same, but it is right only for the top and the `parts`: sorted paths, in which a last slash
 * means all below, and none of which covers another. That saves copying the other versions that
 * wait for a checkpoint. */
errint_t history_view_open_parts(struct history *h, const char *top, const GPtrArray *parts,
                                 struct position live, struct history_view **ret);
void history_view_close(struct history_view *v);
DEFINE_FREEP(history_view_close, struct history_view)
const struct history_span *history_view_span(const struct history_view *v);
/* Up to this mark, damage has taken the versions of paths that cannot be named; zeros: none. It is
 * the floor of every path that may be one of them. */
struct history_mark history_view_lost(const struct history_view *v);
/* From now on history_view_next reads the versions' contents, to set content_damaged. */
void history_view_verify_contents(struct history_view *v);
/* From now on it may skip paths below the top that have no version or floor after that position.
 * A later call replaces that position, and zeros end the narrowing. */
void history_view_narrow(struct history_view *v, struct position after);
/* For the rest of its life it may leave out all versions, and skip paths below the top that have no
 * floor after that position. */
void history_view_only_floors(struct history_view *v, struct position after);
/* From now on history_view_next also gives the earlier steps of the first version's save. If that
 * version removes the path, it gives the save before it too. */
void history_view_look_back(struct history_view *v);
const struct timeline *history_view_timeline(const struct history_view *v);
/* Of a version of any path, about `count` before the newest; zeros if there are fewer. */
struct history_mark history_view_back(struct history_view *v, uint64_t count);
/* Whether the operation at that position is known to have several versions, of any paths. */
bool history_view_has_several(struct history_view *v, struct position pos);
/* At least the messages after that position, of any paths. Unref the tree. */
errint_t history_view_messages(struct history_view *v, struct position after, GTree **ret);
/* Of the last version of any path that the moment includes; at least the span's beginning. */
errint_t history_view_position(struct history_view *v, const struct history_moment *m,
                               struct position *ret);
/* If `top` was a temporary name that was folded into the versions of its neighbors, the view shows
 * them as its own from now on. Reads all versions of the neighbors, unless those are many, the
 * history is large, and `top` has versions of its own. */
errint_t history_view_unfold(struct history_view *v);
/* Makes up for that exception, as far as the state of `top` at this position goes. */
errint_t history_view_unfold_at(struct history_view *v, struct position pos);
/* After history_view_unfold: the position up to which saves of neighbors have been pruned. Such a
 * save leaves no trace of its temporary name, which may have been `top`. */
struct position history_view_neighbors_pruned(const struct history_view *v);
/* -ENOENT: in this node's history, the epoch does not have this sequence. */
errint_t history_view_check(struct history_view *v, struct position pos);
/* The first path above `cursor` ("" to begin) in byte order, with its versions after `after`.
 * The result is valid until the next call, and its path may be the cursor. -ENOENT at the end. */
errint_t history_view_next(struct history_view *v, const char *cursor, struct position after,
                           struct history_path *ret);

/* The content that `state` had at position `at`. `live` is the content of state->ino at
 * `live_pos`, or NULL. -ENODATA: it was pruned. -EBADMSG: it depends on damaged bytes. */
errint_t history_content(struct history *h, const struct path_state *state, struct position at,
                         struct blob *live, struct position live_pos, struct blob **ret);
