/* local_mode.c: see local_mode.h. */
#include "local_mode.h"

#include "cluster.h"
#include "history.h"
#include "takeovers.h"

#define LOCAL_CLUSTER_ID "a lone host 0123"

void local_mode_enter(struct node *x) {
        cluster_weaken(x->sim, PROMISE_RECOVERABLE);
        node_daemon_stop(x);
        sim_trace(x->sim, "node %u enters local mode", x->i + 1);
        x->local_mode.on = true;
        node_daemon_start(x);
}

void local_mode_open(struct node *x, struct store_loaded *loaded) {
        struct local_mode *m = &x->local_mode;

        if (!m->has_membership) {
                if (!m->has_changed_tree)
                        m->before = x->record;
                memcpy(m->cluster_id, loaded->cluster_id, CLUSTER_ID_SIZE);
                m->adopted = loaded->adopted;
                m->has_membership = true;
        }
        memcpy(loaded->cluster_id, LOCAL_CLUSTER_ID, CLUSTER_ID_SIZE);
        POST(x->store->ops->set_cluster_id(x->store, loaded->cluster_id) == 0);
}

static struct repl_member self(const struct node *x) {
        return (struct repl_member){.node = x->i + 1, .pid = 1};
}

void local_mode_connect(struct node *x) {
        const struct repl_ring ring = {.node = x->i + 1, .seq = 1};
        const struct repl_member member = self(x);
        struct pending_event *e = driver_event(REPL_QUORUM, sizeof(member.node));

        e->ev.quorum.ring = ring;
        e->ev.quorum.nodes = memcpy(e->data, &member.node, sizeof(member.node));
        e->ev.quorum.n_nodes = 1;
        e->ev.quorum.quorate = true;
        e->ev.quorum.node_votes = e->ev.quorum.total_votes = e->ev.quorum.expected_votes = 1;
        driver_post(x, e);
        node_net_view(x->sim, x->i, ring, &member, 1);
}

void local_mode_send(struct node *x, const struct repl_effect *f) {
        struct pending_event *e = driver_event(REPL_DELIVER, f->send.len + f->send.len2);

        memcpy(e->data, f->send.data, f->send.len);
        if (f->send.len2 > 0)
                memcpy(e->data + f->send.len, f->send.data2, f->send.len2);
        e->ev.deliver.sender = self(x);
        e->ev.deliver.data = e->data;
        e->ev.deliver.len = f->send.len + f->send.len2;
        driver_post(x, e);
}

/* The note then names the newest local change as acknowledged, unless the database is in doubt. */
static void vouch(struct node *x, const struct store_loaded *loaded) {
        struct side_files *files = &x->files;
        const struct vouch_evidence evidence = {.state = x->state,
                                                .cluster_id = x->local_mode.cluster_id,
                                                .promised = loaded->promised,
                                                .note = files->note.bytes};

        files->note_damaged = !vouch_for_all(&evidence, files->note.bytes);
        files->flushed = files->note;
        if (lineage_head(&x->state->lineage).epoch > x->local_mode.adopted)
                x->local_mode.has_changed_tree = true;
}

void local_mode_leave(struct node *x) {
        struct local_mode *m = &x->local_mode;
        struct store_loaded loaded = {0};
        CLEANUP(state_done) struct state state;

        node_daemon_stop(x);
        sim_trace(x->sim, "node %u leaves local mode", x->i + 1);
        state_init(&state);
        x->state = &state;
        POST(disk_open_store(x, &loaded) == 0);
        free(loaded.damaged);
        struct store *store = steal_pointer(&x->store);
        POST(store->ops->replace(store, &state, m->adopted, NULL, NULL) == 0);
        vouch(x, &loaded);
        POST(store->ops->set_cluster_id(store, m->cluster_id) == 0);
        POST(store->ops->checkpoint_prepare(store, &state, CHECKPOINT_CLEAN_STOP) == 0);
        POST(store->ops->checkpoint_run(store) == 0);
        store->ops->close(store);
        x->state = NULL;
        m->on = m->has_membership = false;
        takeovers_begin_run(x);
}
