/* corosync_info.c: see corosync_info.h. */
#include "corosync_private.h"

#include "base/waker.h"

#include <stdio.h>
#include <string.h>

void corosync_refresh_info(struct net_corosync *c) {
        const struct quorum_verdict *q = &c->link.votes.verdict;
        struct net_cluster_info info = {
                .connected = true, .votes = *q, .all_witness = c->link.votes.quorum.all_witness};

        info.votes.nodes = NULL;
        info.votes.n_nodes = 0;
        c->link.info_new = false;
        c->votes_as_witness = q->partner != 0 ? q->node_votes : 0;
        c->datagrams_stale = true;
        link_read_info(&c->link, &info);
        lock(c);
        c->known.info = info;
        c->known.nodelist = c->link.nodelist;
        for (struct listed_node *n = c->known.nodelist.node;
             n < c->known.nodelist.node + c->known.nodelist.n; n++) {
                n->in_ring = false;
                for (size_t i = 0; i < q->n_nodes; i++)
                        n->in_ring |= q->nodes[i] == n->id;
        }
        unlock(c);
        if (c->nodes_changed)
                c->nodes_changed(c->nodes_ctx);
}

void corosync_follow_witnesses(struct net_corosync *c) {
        lock(c);
        c->link.votes.quorum.witnesses = c->known.witnesses;
        unlock(c);
        c->link.votes.settled = false; /* so they are counted again */
}

/* --- any thread */

uint32_t corosync_node_id(struct net *n) {
        struct net_corosync *c = corosync_of(n);
        uint32_t node;

        lock(c);
        node = c->known.node;
        unlock(c);
        return node;
}

errint_t corosync_node_name(struct net *n, uint32_t node, char *buf, size_t size) {
        struct net_corosync *c = corosync_of(n);
        errint_t e = -ENOENT;

        lock(c);
        for (size_t i = 0; i < c->known.nodelist.n; i++)
                if (c->known.nodelist.node[i].id == node &&
                    c->known.nodelist.node[i].name[0] != '\0') {
                        (void)snprintf(buf, size, "%s", c->known.nodelist.node[i].name);
                        e = 0;
                }
        unlock(c);
        return e;
}

errint_t corosync_nodelist(struct net *n, struct nodelist *ret) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        bool connected = c->connected;
        if (connected) {
                *ret = c->known.nodelist;
                witnesses_describe(&c->known.witnesses, &c->known.info.votes,
                                   c->known.info.all_witness, c->known.node, ret);
        }
        unlock(c);
        return connected ? 0 : -ENOTCONN;
}

void net_corosync_set_witnesses(struct net *n, const struct witnesses *w) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        c->known.witnesses.with_directory = w->with_directory; /* it changes no count */
        if (c->known.witnesses.enabled != w->enabled || c->known.witnesses.empty != w->empty ||
            memcmp(&c->known.witnesses.treeless, &w->treeless, sizeof(w->treeless)) != 0 ||
            memcmp(&c->known.witnesses.synced, &w->synced, sizeof(w->synced)) != 0 ||
            memcmp(&c->known.witnesses.foreign, &w->foreign, sizeof(w->foreign)) != 0) {
                c->known.witnesses = *w;
                atomic_store(&c->witnesses_changed, true);
                waker_wake(c->wake_fd);
        }
        unlock(c);
}

void net_corosync_info(struct net *n, struct net_cluster_info *ret) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        *ret = c->known.info;
        ret->stepped_out = !c->known.info.connected && c->presence != NET_PRESENT;
        unlock(c);
        if (c->datagrams)
                datagrams_problem(c->datagrams, ret->direct_problem, sizeof(ret->direct_problem));
}
