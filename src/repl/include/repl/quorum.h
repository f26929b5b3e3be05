/* quorum.h: counts the votes of a ring (docs/internals/protocol.md, rules 3 and 27), and keeps
 * what an administrator has forced.
 *
 * The transport reads corosync's figures and passes the verdict on. The simulator does the same
 * with figures of its own. repl/awaited.h says what a node without a quorum waits for.
 *
 * Pure. The caller owns a `struct quorum` for each connection to corosync. */
#pragma once

#include "base/base.h"

#define NODELIST_MAX 384u /* corosync's limit */

struct repl_ring {
        uint32_t node;
        uint64_t seq;
};

struct node_ids {
        size_t n;
        uint32_t id[NODELIST_MAX];
};
bool node_ids_has(const struct node_ids *ids, uint32_t node);

enum witness_kind { WITNESS_NONE, WITNESS_TREELESS, WITNESS_PARTNER };

/* The configured nodes, running or not. About 100 KB: allocate it on the heap. */
struct nodelist {
        size_t n;
        struct listed_node {
                uint32_t id, votes;
                bool in_ring;
                bool foreign, has_directory; /* as in struct witnesses */
                enum witness_kind witness;   /* also while it is outside the ring */
                bool counts_without_daemon;  /* now: as a witness, or because that was forced */
                bool lacks_device_vote;      /* it is in the ring, but has no vote of the device */
                char name[256];              /* "" if it has none */
        } node[NODELIST_MAX];
};

/* What the pmxcfs profile knows about the nodes whose votes count without a daemon. */
struct witnesses {
        bool enabled;             /* without it, only daemons and a quorum device count */
        bool empty;               /* this node's tree has no files, and may not be the cluster's */
        struct node_ids treeless; /* the nodes that have never had the tree */
        struct node_ids foreign;  /* those of them that run another filesystem; only for reports */
        /* The members that have acknowledged something in the present epoch. A forced quorum ends
         * when they can do without it. */
        struct node_ids synced;
        /* The nodes that are not treeless because the tree has a directory for them; for reports.
         */
        struct node_ids with_directory;
};

/* What votequorum(5) says at one moment. */
struct quorum_figures {
        bool quorate;
        uint32_t own_votes, total_votes, expected_votes, quorum_votes;
        uint32_t ring_votes[NODELIST_MAX]; /* of the nodes of the last notice, in its order */
        bool two_node, last_man_standing, allow_downscale, auto_tie_breaker;
        struct {
                bool configured, registered, casts_vote, master_wins;
                uint32_t votes;
        } device;
};

/* Why two quorums need not share a node. */
enum quorum_weakness {
        WEAKNESS_NONE,
        WEAKNESS_TWO_NODE,
        WEAKNESS_LAST_MAN_STANDING,
        WEAKNESS_DOWNSCALE,
        WEAKNESS_FORCED,
        WEAKNESS_DEVICE,
        WEAKNESS_TIE_BREAKER,
        WEAKNESS_NEW_NODE,
};
const char *quorum_weakness_name(enum quorum_weakness w); /* one word for programs, or "" */
const char *quorum_weakness_text(enum quorum_weakness w); /* a clause for people, or "" */
enum quorum_weakness quorum_weakness_of_modes(const struct quorum_figures *f);

struct quorum_verdict {
        struct repl_ring ring;
        bool quorate;
        const uint32_t *nodes; /* of the ring */
        size_t n_nodes;
        uint32_t expected_votes, total_votes;
        uint32_t node_votes;   /* this node's own */
        uint32_t quorum_votes; /* needed; 0: more than half of the expected ones */
        uint32_t device_votes; /* of a quorum device and of witnesses; part of total_votes */
        bool weak;             /* quorums need not intersect */
        enum quorum_weakness weakness; /* why; witnesses give no reason */
        bool forced; /* the votes needed are half of all votes or less, other than by two_node */
        bool two_node;
        bool has_witnesses; /* they are counted, if there are any */
        uint32_t partner;   /* the witness that has the tree, also outside the ring; 0: none */
};
bool quorum_same_votes(const struct quorum_verdict *a, const struct quorum_verdict *b);

struct quorum {
        /* Set and kept current by the owner. */
        uint32_t self;
        const struct nodelist *nodelist;
        struct witnesses witnesses;

        /* Read-only for the owner. */
        struct repl_ring ring_id;
        bool notice_quorate;
        struct node_ids ring, daemons; /* the nodes of the last notice, and of the group */
        bool forced_alone; /* for this daemon, until the ring changes or corosync is quorate */
        /* All other nodes of the ring are witnesses, until a node or daemon leaves or the synced
         * members have an ordinary quorum. */
        bool all_witness;
};

/* Returns the verdict for a ring whose votes are not known yet. Like every verdict, it points into
 * `q`. */
struct quorum_verdict quorum_notice(struct quorum *q, struct repl_ring ring, bool quorate,
                                    const struct node_ids *nodes);
void quorum_group_changed(struct quorum *q, const struct node_ids *daemons);
/* Counts the votes of the last notice's ring. Returns false if the figures are already those of a
 * newer ring, in which case another notice follows. */
bool quorum_count(struct quorum *q, const struct quorum_figures *f, struct quorum_verdict *ret);

/* For a verdict with a quorum. Returns whether that has made witnesses of the other nodes. */
bool quorum_force_witnesses(struct quorum *q, const struct quorum_verdict *v);
/* For a verdict without a quorum. Returns the votes that corosync must be told to expect, or 0 if
 * it cannot be, in which case the quorum is forced for this daemon alone. */
uint32_t quorum_force_votes(struct quorum *q, const struct quorum_verdict *v,
                            const struct quorum_figures *f);

/* For reports: fills in what `nodes` says about witnesses, given in_ring and the last count. */
void witnesses_describe(const struct witnesses *w, const struct quorum_verdict *v, bool all_witness,
                        uint32_t self, struct nodelist *nodes);
