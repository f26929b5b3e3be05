/* pmxcfs_nodes.c: see pmxcfs_nodes.h. */
#include "pmxcfs_nodes.h"

#include "base/waker.h"
#include "config/corosync_conf.h"
#include "engine/note.h"
#include "net/group_watch.h"
#include "repl/vouch.h"
#include "site.h"
#include "stored.h"

#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PMXCFS_GROUP "pve_dcdb_v1" /* the NUL is part of the name */
#define MARK         ".coterie-new"

struct pmxcfs_nodes {
        const struct extension_host *host;
        struct group_watch *watch;
        struct node_ids new_nodes; /* of those that run pmxcfs */
        struct node_ids receiving; /* members that may be getting the tree */
        _Atomic int64_t obstacle;
        _Atomic bool submitted, any_is_new;
        /* Protected by the state's lock; the main thread may change them under the read lock: */
        struct node_ids unmarked; /* the new nodes that had no directory at the last tick */
        struct attr conf_attr;
        uint64_t nodes_seq; /* the last change of /nodes */
        char *conf_text;
        struct conf conf; /* the last corosync.conf that had nodes */
        GHashTable *news; /* name → whether the node is new, until the tree says the same */
};

/* 0 if there is none. */
static uint64_t child(const struct tree *t, uint64_t parent, const char *name) {
        uint64_t ino = 0;

        if (parent != 0 && op_name_valid(name, strlen(name)))
                (void)tree_lookup(t, parent, name, strlen(name), &ino); /* else it stays 0 */
        return ino;
}

static bool nodes_have_changed(struct pmxcfs_nodes *p, const struct tree *t) {
        const uint64_t before = p->nodes_seq;
        struct attr nodes = {0};

        (void)tree_getattr(t, child(t, INO_ROOT, "nodes"), &nodes); /* it may be absent */
        p->nodes_seq = nodes.change_seq;
        return p->nodes_seq != before;
}

void pmxcfs_nodes_tree_changed(struct pmxcfs_nodes *p, const struct tree *t, bool live) {
        CLEANUP(enc_done) struct enc text = {0};
        char reason[256];

        if (!live)
                p->unmarked.n = 0;
        if (p->unmarked.n > 0 || nodes_have_changed(p, t))
                waker_wake(p->host->wake);
        if (!stored_changed(t, TREE_COROSYNC, &p->conf_attr) && live)
                return;
        enc_init(&text, CONF_TEXT_MAX);
        if (stored_read(t, TREE_COROSYNC, &text) < 0 || text.len == 0)
                return;
        cleanup_free struct conf *now = NEW(struct conf);
        g_autofree char *copy = g_strndup((const char *)text.data, text.len);
        if (conf_parse(copy, text.len, now, reason, sizeof(reason)) < 0 || now->n == 0)
                return;
        for (size_t i = 0; live && p->conf.n > 0 && i < now->n; i++) {
                cleanup_free char *name = conf_span_text(now, now->nodes[i].name);
                g_autofree char *id = g_strdup_printf("%u", now->nodes[i].id);
                /* A node that only has another name or id has kept its database. */
                if (!conf_node_by(&p->conf, name) && !conf_node_by(&p->conf, id))
                        (void)g_hash_table_insert(p->news, g_strdup(name), GINT_TO_POINTER(true));
        }
        g_free(p->conf_text);
        p->conf_text = steal_pointer(&copy);
        p->conf = *now;
        if (live)
                waker_wake(p->host->wake);
}

static uint64_t directory_of(const struct tree *t, const char *name) {
        return child(t, child(t, INO_ROOT, "nodes"), name);
}

static bool is_new(const struct pmxcfs_nodes *p, const struct tree *t, const char *name) {
        const uint64_t directory = directory_of(t, name);
        void *news = NULL;
        struct attr mark;

        if (g_hash_table_lookup_extended(p->news, name, NULL, &news))
                return news != NULL;
        if (directory == 0)
                return child(t, INO_ROOT, "nodes") != 0;
        /* pmxcfs keeps whole seconds. If the mark has been through it, every node got the tree. */
        return tree_getattr(t, child(t, directory, MARK), &mark) == 0 && mark.mtime.nsec != 0;
}

/* A node that is being removed has no name any more, and keeps its verdict. */
static bool is_new_id(const struct pmxcfs_nodes *p, const struct tree *t, uint32_t node,
                      char name[NAME_SIZE]) {
        struct net *net = p->host->cluster->net;

        name[0] = '\0';
        return net->ops->node_name(net, node, name, NAME_SIZE) == 0
                       ? is_new(p, t, name)
                       : node_ids_has(&p->new_nodes, node);
}

static void note_old(struct pmxcfs_nodes *p, const struct tree *t, uint32_t node) {
        char name[NAME_SIZE];
        const bool was_new = is_new_id(p, t, node, name);
        const uint64_t directory = directory_of(t, name);

        if (was_new || directory == 0 || child(t, directory, MARK) != 0)
                (void)g_hash_table_insert(p->news, g_strdup(name), NULL);
}

/* A directory that appears while its node runs pmxcfs was made by somebody else. */
static void note_directories(struct pmxcfs_nodes *p, const struct tree *t,
                             const struct node_ids *running) {
        const struct node_ids before = p->unmarked;
        char name[NAME_SIZE];

        p->unmarked.n = 0;
        for (size_t i = 0; i < running->n; i++)
                if (is_new_id(p, t, running->id[i], name) && directory_of(t, name) == 0)
                        p->unmarked.id[p->unmarked.n++] = running->id[i];
                else if (node_ids_has(&before, running->id[i]) &&
                         !g_hash_table_contains(p->news, name))
                        (void)g_hash_table_insert(p->news, g_strdup(name), GINT_TO_POINTER(true));
}

static bool is_member(const struct repl_status *s, uint32_t node) {
        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].node == node && !s->members[i].other_tree)
                        return true;
        return false;
}

/* Whether corosync.conf lists the node, and no daemon runs there. */
static bool is_absent(const struct pmxcfs_nodes *p, const struct repl_status *s, const char *name) {
        const struct conf_node *node = conf_node_by(&p->conf, name);

        return node && !is_member(s, node->id);
}

/* Forgets the news that the tree has, and returns whether an operation can record more. */
static bool plan_record(struct pmxcfs_nodes *p, const struct tree *t, const struct repl_status *s,
                        struct op *op) {
        void *name = NULL, *wanted = NULL;
        GHashTableIter i;

        for (g_hash_table_iter_init(&i, p->news); g_hash_table_iter_next(&i, &name, &wanted);) {
                const uint64_t directory = directory_of(t, name);
                const uint64_t parent = directory ?: child(t, INO_ROOT, "nodes");
                const char *text = directory ? MARK : name;
                const struct op_name entry = {text, strlen(text)};
                const uint32_t mode = directory ? S_IFREG | 0640 : S_IFDIR | 0755;
                if (directory == 0 && (parent == 0 || !op_name_valid(text, strlen(text))))
                        continue;
                if (directory == 0 && !wanted && !is_absent(p, s, name))
                        continue; /* a member makes its own */
                if (directory != 0 && (child(t, directory, MARK) != 0) == (wanted != NULL)) {
                        g_hash_table_iter_remove(&i);
                        continue;
                }
                *op = (struct op){.kind = OP_UNLINK, .unlink = {.parent = parent, .name = entry}};
                if (wanted || directory == 0)
                        *op = (struct op){.kind = OP_CREATE,
                                          .create = {.parent = parent,
                                                     .name = entry,
                                                     .mode = mode,
                                                     .gid = SITE_GROUP}};
                return true;
        }
        return false;
}

/* Another member may have been first. After any other failure, a later tick tries again. */
static void on_recorded(void *ctx, const struct op_result *result) {
        struct pmxcfs_nodes *p = ctx;

        atomic_store(&p->submitted, false);
        if (result->error == 0 || result->error == -EEXIST || result->error == -ENOENT)
                waker_wake(p->host->wake);
}

static struct node_ids synced_members(const struct repl_status *s) {
        struct node_ids synced = {0};

        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].synced && s->members[i].acked_seq > 0)
                        synced.id[synced.n++] = s->members[i].node;
        return synced;
}

/* foreign: the new nodes that run pmxcfs. */
static void publish_witnesses(const struct pmxcfs_nodes *p, const struct tree *t,
                              const struct node_ids *foreign, struct node_ids synced) {
        struct witnesses w = {
                .enabled = true, .treeless = *foreign, .foreign = *foreign, .synced = synced};
        struct tree_usage usage;

        tree_usage(t, &usage);
        w.empty = usage.next_ino == INO_ROOT + 1;
        for (size_t i = 0; i < p->conf.n && w.treeless.n < NODELIST_MAX; i++) {
                const struct conf_node *node = &p->conf.nodes[i];
                cleanup_free char *name = conf_span_text(&p->conf, node->name);
                if (!name[0] || node_ids_has(foreign, node->id))
                        continue;
                if (is_new(p, t, name))
                        w.treeless.id[w.treeless.n++] = node->id;
                else if (directory_of(t, name) != 0 && w.with_directory.n < NODELIST_MAX)
                        w.with_directory.id[w.with_directory.n++] = node->id;
        }
        net_corosync_set_witnesses(p->host->cluster->net, &w);
}

static void publish(struct pmxcfs_nodes *p, uint32_t obstacle, const struct node_ids *new_nodes) {
        const int64_t before = atomic_exchange(&p->obstacle, obstacle);

        if (obstacle > 0 && obstacle != before)
                log_error("pmxcfs runs on node %u: this node reports no quorum and refuses "
                          "writes; stop pve-cluster there and switch it to Coterie",
                          obstacle);
        else if (obstacle == 0 && before > 0 && new_nodes->n == 0)
                log_notice("pmxcfs has left the cluster");
        for (size_t i = 0; i < new_nodes->n; i++)
                if (!node_ids_has(&p->new_nodes, new_nodes->id[i]))
                        log_warning("node %u is new and still runs pmxcfs; switch it to Coterie",
                                    new_nodes->id[i]);
        p->new_nodes = *new_nodes;
        atomic_store(&p->any_is_new, new_nodes->n > 0);
}

/* The watch may still list a node that has just been switched. */
static void omit_members(struct node_ids *running, const struct repl_status *s) {
        const struct node_ids listed = *running;

        running->n = 0;
        for (size_t i = 0; i < listed.n; i++)
                if (!is_member(s, listed.id[i]))
                        running->id[running->n++] = listed.id[i];
}

/* A member that waits with us, for a node that may be newer, gets no tree meanwhile. And while a
 * node is absent, the epoch that gives a new member the tree may need that member as a witness. */
static void note_members(struct pmxcfs_nodes *p, const struct tree *t,
                         const struct repl_status *s) {
        const struct node_ids before = p->receiving;

        p->receiving.n = 0;
        for (size_t i = 0; i < before.n; i++)
                if (!is_member(s, before.id[i]))
                        note_old(p, t, before.id[i]);
        for (size_t i = 0; i < s->n_members; i++) {
                const uint32_t node = s->members[i].node;
                if (s->chosen && (s->members[i].synced || s->n_members >= p->conf.n))
                        note_old(p, t, node);
                else if (s->chosen || node_ids_has(&before, node))
                        p->receiving.id[p->receiving.n++] = node;
        }
}

void pmxcfs_nodes_tick(struct pmxcfs_nodes *p) {
        struct node_ids running, new_nodes = {0};
        struct net_cluster_info info;
        struct engine_status s;
        char name[NAME_SIZE];
        uint32_t obstacle = 0;
        struct op op;

        if (!p->watch || !group_watch_nodes(p->watch, &running) ||
            !cluster_info(p->host->cluster, &info) || !info.connected)
                return;
        engine_status(p->host->cluster->engine, &s);
        omit_members(&running, &s.repl);
        const struct tree *t = shared_state_read(p->host->state)->tree;
        note_directories(p, t, &running);
        note_members(p, t, &s.repl);
        for (size_t i = 0; i < running.n; i++)
                if (is_new_id(p, t, running.id[i], name))
                        new_nodes.id[new_nodes.n++] = running.id[i];
                else if (obstacle == 0)
                        obstacle = running.id[i];
        while (obstacle != 0 && s.repl.primary && new_nodes.n > 0)
                note_old(p, t, new_nodes.id[--new_nodes.n]);
        const bool due =
                s.repl.primary && !atomic_load(&p->submitted) && plan_record(p, t, &s.repl, &op);
        publish_witnesses(p, t, &new_nodes, synced_members(&s.repl));
        shared_state_done_read(p->host->state);
        publish(p, obstacle, &new_nodes);
        if (!due)
                return;
        op.caller = (struct op_caller){.pid = (int32_t)getpid(), .program = "coteried-pmxcfs"};
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        atomic_store(&p->submitted, true);
        engine_submit(p->host->cluster->engine, &op, on_recorded, p, NULL);
}

int64_t pmxcfs_nodes_obstacle(const struct pmxcfs_nodes *p) {
        return atomic_load(&p->obstacle);
}

bool pmxcfs_nodes_any_is_new(const struct pmxcfs_nodes *p) {
        return atomic_load(&p->any_is_new);
}

struct pmxcfs_nodes *pmxcfs_nodes_new(const struct extension_host *host) {
        struct pmxcfs_nodes *p = NEW(struct pmxcfs_nodes);

        p->host = host;
        p->obstacle = host->cluster->standalone ? 0 : PMXCFS_NODES_UNKNOWN;
        p->news = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        return p;
}

void pmxcfs_nodes_load(struct pmxcfs_nodes *p, const struct tree *t) {
        uint8_t note[REPL_NOTE_SIZE];

        pmxcfs_nodes_tree_changed(p, t, false);
        if (p->host->cluster->standalone)
                return;
        /* The members of the last epoch may all have stopped before they made a directory. */
        note_read(p->host->cluster->db, note);
        for (size_t i = 0; i < p->conf.n; i++) {
                cleanup_free char *name = conf_span_text(&p->conf, p->conf.nodes[i].name);
                if (vouch_note_has_peer(note, p->conf.nodes[i].id) && directory_of(t, name) == 0)
                        (void)g_hash_table_insert(p->news, g_strdup(name), NULL);
        }
        publish_witnesses(p, t, &p->new_nodes, (struct node_ids){0});
}

errint_t pmxcfs_nodes_start(struct pmxcfs_nodes *p) {
        return group_watch_start(PMXCFS_GROUP, sizeof(PMXCFS_GROUP), p->host->wake, &p->watch);
}

void pmxcfs_nodes_stop(struct pmxcfs_nodes *p) {
        group_watch_stop(steal_pointer(&p->watch));
}

void pmxcfs_nodes_free(struct pmxcfs_nodes *p) {
        g_hash_table_unref(p->news);
        g_free(p->conf_text);
        free(p);
}
