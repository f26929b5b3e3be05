/* later.c: see later.h. */
#include "later.h"

#include "core/changed_since.h"
#include "folding.h"
#include "history/session.h"
#include "item.h"
#include "unique.h"
#include <fcntl.h>
#include <sys/stat.h>

struct later {
        const struct apply_target *target;
        const struct conflict_dir *dir;
        struct unique_names *unique;
        struct session history;
        bool has_span;
        struct history_span span;
        GHashTable *comparisons; /* position as text -> struct later_comparison */
};

/* What the history has after one position. */
struct later_comparison {
        GTree *changes; /* NULL: the history does not reach back to it */
        struct session session;
        bool complete; /* no versions are missing whose paths are unknown */
};

static struct session history_session(const struct cli *cli) {
        return (struct session){
                .cli = cli,
                .root = -1,
                .socket = -1,
                .quiet = true,
                .path = xstrdup("/"),
                .mountpoint = g_strdup(""),
                .pages = g_ptr_array_new_with_free_func(free),
                .damaged = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL)};
}

static void comparison_free(void *p) {
        struct later_comparison *c = p;

        g_clear_pointer(&c->changes, g_tree_unref);
        session_done(&c->session);
        free(c);
}

static void skip_item(void *ctx, enum history_item kind, const char *path, struct dec *d) {
        (void)ctx;
        (void)kind;
        (void)path;
        (void)d;
}

struct later *later_new(const struct apply_target *target, const struct conflict_dir *dir) {
        struct later *l = NEW(struct later);

        l->target = target;
        l->dir = dir;
        l->unique = unique_names_new(target, dir);
        l->history = history_session(target->cli);
        l->comparisons = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, comparison_free);
        l->has_span = session_ask(&l->history, (const char *const[]){"known", "/"}, 2, true,
                                  skip_item, NULL) == 0;
        l->span = l->history.span;
        return l;
}

void later_free(struct later *l) {
        if (!l)
                return;
        g_hash_table_unref(l->comparisons);
        unique_names_free(l->unique);
        session_done(&l->history);
        free(l);
}

/* --- after a position */

static struct position end_of_epoch(uint64_t epoch) {
        return (struct position){epoch, INT64_MAX};
}

static enum changed_since ask_lineage(const struct later *l, const char *path,
                                      struct position since) {
        const struct cli *cli = l->target->cli;
        char text[POSITION_TEXT];

        position_text(since, text);
        json_auto_t *reply = cli_ask_quietly(cli, cli->timeout_ms, 3,
                                             (const char *const[]){"changed-since", text, path});
        const uint64_t answer = cli_number(reply, "answer");
        return answer >= SINCE_UNCHANGED && answer <= SINCE_UNKNOWN ? (enum changed_since)answer
                                                                    : SINCE_UNKNOWN;
}

/* The history may know the state that the node has taken over by a later epoch. */
static const struct history_gap *takeover_at(const struct later *l, struct position taken_over) {
        for (const struct history_gap *g = l->span.gaps; g < l->span.gaps + l->span.n_gaps; g++)
                if (!g->patterns[0] && history_ends_at(g->to.pos, taken_over))
                        return g;
        return NULL;
}

/* A takeover that was interrupted after it had saved the record is repeated with a later state. The
 * history then never had the record's base, and what follows that number are the lost changes. */
static const struct history_gap *repeated_takeover(const struct later *l,
                                                   const struct conflict_record *r) {
        if (r->sources || r->base.requested.sec != 0 || takeover_at(l, r->base.pos) ||
            position_cmp(l->span.begin.pos, r->item.pos) > 0)
                return NULL;
        for (const struct history_gap *g = l->span.gaps; g < l->span.gaps + l->span.n_gaps; g++)
                if (!g->patterns[0] && position_cmp(g->from.pos, r->item.pos) >= 0)
                        return g->to.pos.seq > r->base.pos.seq ? g : NULL;
        return NULL;
}

static const struct later_comparison *compare_with(struct later *l, struct position since) {
        const struct history_gap *takeover = takeover_at(l, since);
        char text[POSITION_TEXT];

        position_text(takeover ? takeover->to.pos : since, text);
        struct later_comparison *c = g_hash_table_lookup(l->comparisons, text);
        if (c)
                return c;
        c = NEW(struct later_comparison);
        c->session = history_session(l->target->cli);
        g_hash_table_insert(l->comparisons, g_strdup(text), c);
        if (!l->has_span || session_compare(&c->session, text, "", &c->changes) != 0)
                return c;
        c->complete = c->session.lost.pos.seq == 0;
        for (GTreeNode *n = g_tree_node_first(c->changes); n; n = g_tree_node_next(n))
                c->complete = c->complete && !history_path_is_merged(g_tree_node_key(n));
        return c;
}

/* `unseen` is NULL, or the gap in which `since` lies. Only the lineage knows the rest of that. */
static enum later_change after_position(struct later *l, const char *path, struct position since,
                                        const struct history_gap *unseen) {
        const enum changed_since lineage = ask_lineage(l, path, since);

        if (lineage == SINCE_CHANGED)
                return LATER_CHANGED;
        /* Settings have no versions, and a comparison may list its top without any. */
        if (path[0] != '/' || !path[1])
                return lineage == SINCE_UNCHANGED ? LATER_NONE : LATER_UNKNOWN;
        const struct later_comparison *c = compare_with(l, unseen ? unseen->to.pos : since);
        const bool recorded = c->changes && !unseen &&
                              !history_excludes(c->session.exclude, path) &&
                              !session_excluded_since(&c->session, path);
        if (c->changes && g_tree_lookup(c->changes, path))
                return LATER_CHANGED;
        if (lineage == SINCE_UNCHANGED || (lineage == SINCE_UNTRACKED && recorded && c->complete))
                return LATER_NONE;
        return LATER_UNKNOWN;
}

/* --- between a failed request and its record
 *
 * Up to version 0.4.0, the record has the position at which the node came back, so only times
 * tell what the others changed before that. */

struct outage {
        const struct conflict_record *record;
        const char *path;
        bool changed;
        uint64_t seen_epoch; /* of the last version that the request can have followed; 0: none */
};

/* The history corrects the times of other writers, so both times are by this node's clock. The
 * node's own changes precede the request, as it could make none while it was cut off. */
static void take_version(void *ctx, enum history_item kind, const char *path, struct dec *d) {
        struct outage *o = ctx;

        if (kind != HISTORY_VERSION) {
                (void)history_mark_decode(d); /* all other items of a list are a mark */
                return;
        }
        const struct history_version v = history_version_decode(d);
        (void)dec_u8(d); /* whether through a temporary file */
        if (strcmp(path, o->path) != 0)
                return;
        if (timestamp_cmp(v.at.time, o->record->base.requested) > 0 &&
            v.node != o->record->item.node)
                o->changed = true;
        else
                o->seen_epoch = v.at.pos.epoch;
}

static bool has_later_ctime(const struct later *l, const char *path, struct timestamp time) {
        cleanup_fd int parent = -1;
        const char *name = "";
        struct stat st;

        if (mounted_parent(l->target->root, path, &parent, &name) < 0 ||
            fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || S_ISDIR(st.st_mode))
                return false;
        const struct timestamp ctime = {st.st_ctim.tv_sec, (uint32_t)st.st_ctim.tv_nsec};
        return timestamp_cmp(ctime, time) > 0;
}

static enum later_change during_outage(struct later *l, const struct conflict_record *r,
                                       const char *path) {
        struct outage o = {.record = r, .path = path};

        if (path[0] != '/' || position_cmp(r->base.pos, l->target->pos) > 0)
                return LATER_NONE;
        if (l->has_span) /* it fails for a path without versions */
                (void)session_ask(&l->history, (const char *const[]){"list", path, ""}, 3, false,
                                  take_version, &o);
        if (o.changed)
                return LATER_CHANGED;
        /* A write of the same bytes makes no version. A later ctime suggests one, unless it comes
         * from a clock that is ahead. */
        if (!has_later_ctime(l, path, r->base.requested) ||
            (o.seen_epoch && ask_lineage(l, path, end_of_epoch(o.seen_epoch)) == SINCE_UNCHANGED))
                return LATER_NONE;
        return LATER_UNKNOWN;
}

/* --- records without a base */

/* The takeover that discarded the change at `lost` has left a gap in the history. */
static const struct history_gap *find_takeover(const struct later *l, struct position lost) {
        if (!l->has_span || position_cmp(l->span.begin.pos, lost) > 0 ||
            l->span.n_gaps == HISTORY_GAPS_MAX) /* the oldest may have been joined */
                return NULL;
        for (const struct history_gap *g = l->span.gaps; g < l->span.gaps + l->span.n_gaps; g++)
                if (!g->patterns[0] && position_cmp(g->to.pos, lost) > 0)
                        return g;
        return NULL;
}

static enum later_change without_base(struct later *l, const struct conflict_record *r,
                                      const char *path) {
        /* The position of a failed request is one of the surviving history. */
        if (r->sources || (r->item.operation == OP_TXN && r->item.has_caller))
                return after_position(l, path, r->item.pos, NULL);
        const struct history_gap *takeover = find_takeover(l, r->item.pos);
        if (takeover)
                return after_position(l, path, takeover->to.pos, NULL);
        /* The sides met in a later epoch, but the winner's own change may be in one too. */
        const enum later_change change =
                after_position(l, path, end_of_epoch(r->item.pos.epoch), NULL);
        return change == LATER_CHANGED && r->item.contested ? LATER_UNKNOWN : change;
}

/* --- records */

static enum later_change of_path(struct later *l, const struct conflict_record *r,
                                 const char *path) {
        if (r->base.pos.epoch == 0)
                return without_base(l, r, path);
        const enum later_change change =
                after_position(l, path, r->base.pos, repeated_takeover(l, r));
        if (change == LATER_CHANGED || r->base.requested.sec == 0)
                return change;
        const enum later_change earlier = during_outage(l, r, path);
        /* NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): both have that type */
        return MAX_OF(change, earlier);
}

static bool is_in_tree(const struct later *l, struct discarded_item *saved,
                       const struct discarded_item *now) {
        return apply_shape(l->target, saved) == 0 && conflict_item_same(saved, now);
}

struct hash128 later_state(const struct discarded_item *x) {
        const struct txn_node node = item_to_node(x);

        if (x->kind == DISCARDED_SETTING)
                return (struct hash128){.lo = x->value};
        return txn_node_state(&node);
}

/* The surviving tree had the file that this record moves, and a move is applied as a whole. */
static bool has_lost_its_source(const struct later *l, const struct stored_conflict *s) {
        const char *source = unique_names_source(l->unique, s);

        return source && mounted_type(l->target->root, source) == 0;
}

struct later_look later_look(struct later *l, const struct stored_conflict *s,
                             struct discarded_item *ret_seen) {
        CLEANUP(conflict_item_done) struct discarded_item saved = {0};
        struct discarded_item now = {0};

        /* In this order, a change in between fails the condition on the state. A path that cannot
         * be read counts as absent, and applying it meets the error again. */
        (void)apply_read_current(l->target, &s->record.item, &now);
        struct later_look look = {.state = later_state(&now)};
        look.is_in_tree = conflict_dir_read(l->dir, s, &saved) == 0 && is_in_tree(l, &saved, &now);
        if (!look.is_in_tree && has_lost_its_source(l, s))
                look.change = LATER_CHANGED;
        else if (!look.is_in_tree)
                look.change = of_path(l, &s->record, s->record.item.path);
        *ret_seen = now;
        return look;
}

static enum later_change of_stored(struct later *l, const struct stored_conflict *s) {
        CLEANUP(conflict_item_done) struct discarded_item seen = {0};

        return later_look(l, s, &seen).change;
}

static bool folded_is_in_tree(const struct later *l, const struct folded_path *p) {
        g_autoptr(GArray) states = conflict_records_new();
        bool same = folded_states(p, l->dir, l->target->root, states) == 0;

        for (size_t i = 0; same && i < states->len; i++) {
                struct conflict_record *state = &g_array_index(states, struct conflict_record, i);
                CLEANUP(conflict_item_done) struct discarded_item now = {0};
                same = apply_read_current(l->target, &state->item, &now) == 0 &&
                       is_in_tree(l, &state->item, &now);
        }
        return same;
}

static enum later_change of_folded(struct later *l, const struct folded_path *p) {
        const char *const paths[] = {p->summary.item.path, p->renamed_from};
        enum later_change worst = LATER_NONE;

        for (size_t i = 0; i < ARRAY_LEN(paths) && paths[i]; i++) {
                /* The operations would be applied to the state in this record. */
                const struct stored_conflict *s = g_hash_table_lookup(l->dir->open, paths[i]);
                const enum later_change own = of_path(l, &p->summary, paths[i]);
                const enum later_change other = s ? of_stored(l, s) : LATER_NONE;
                if (own > worst)
                        worst = own;
                if (other > worst)
                        worst = other;
        }
        return worst != LATER_NONE && folded_is_in_tree(l, p) ? LATER_NONE : worst;
}

enum later_change later_of_row(struct later *l, const struct conflict_row *row) {
        return row->folded ? of_folded(l, row->folded) : of_stored(l, row->stored);
}
