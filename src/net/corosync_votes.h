/* corosync_votes.h (private to net): reads votequorum's figures for repl/quorum.h, and sets its
 * expected votes.
 *
 * Corosync sends a notice only when the ring or the quorate flag changes. Votes also change without
 * one: on a reload, through corosync-quorumtool, and when a quorum device casts or withdraws its
 * vote. The last notice is therefore kept, and its votes are recounted periodically.
 *
 * Only the transport's thread calls these functions. All make blocking calls to corosync. */
#pragma once

#include "net/net.h"
#include <corosync/votequorum.h>

struct votes {
        /* Set and kept current by the owner. */
        votequorum_handle_t handle;
        bool device_configured;
        struct quorum quorum;

        struct quorum_verdict verdict; /* read-only for the owner */

        bool withheld; /* a quorate notice whose votes could not be read yet */
        bool settled;  /* the last count agreed with votequorum's own */
};

/* Replaces the verdict, and returns whether to pass it on. A loss of quorum always is. A quorate
 * notice is withheld until its votes can be read: a busy corosync must not look like a minority. */
bool votes_notice(struct votes *v, struct repl_ring ring, bool quorate, const uint32_t *nodes,
                  size_t n_nodes);
/* Returns 1 if there is a new verdict, 0 if not, and -ENOTCONN if the connection is unusable. */
int votes_recount(struct votes *v);
/* True for a plain majority, where only an administrator changes votes without a notice. */
bool votes_are_steady(const struct votes *v);
/* While the votes are steady: whether a recount could change the verdict. One call to corosync. */
bool votes_have_changed(const struct votes *v);
/* Updates the node's lacks_device_vote, and returns whether that has changed. */
bool votes_check_device(const struct votes *v, struct listed_node *node);
/* If corosync is quorate, makes all other nodes of the ring witnesses. Corosync is not told. */
void votes_force_witnesses(struct votes *v);
/* Makes the present votes a quorum. Logs the outcome. */
void votes_force(struct votes *v);
/* A daemon has joined or left. Unlike the others, this function makes no call to corosync. */
void votes_group_changed(struct votes *v, const struct net_member *members, size_t n);
