/* report_locks.c: who holds a lock or waits for one, as JSON for `coterie locks` and as lines for .coterie/locks: in the cluster, and by
 * the kernel's own account on this node. */
#include "report_locks.h"

#include "admin/caller.h"
#include "base/acl.h"
#include "base/env.h"
#include "fields.h"
#include "core/mapping_claim.h"
#include "base/log.h"
#include "ctl/user_lease.h"
#include "fs/refused.h"
#include "fuse/replay.h"

#include <glib.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

/* Many locks under one very long path must not make the report too large for others to read. */
#define LONG_PATH       256u /* bytes, escaped */
#define LONG_PATHS_ROOM (2 * MIB)

struct locks_report {
        struct net *net;
        const struct tree *tree;
        bool public; /* for readers to whom not every directory is open */
        const struct ctl_peer *peer; /* who asks; NULL: anybody */
        int64_t now;
        json_t *list; /* or */
        struct enc *lines;
        size_t long_paths; /* bytes */
};

static const char *kind_text(enum lock_what what) {
        return what == LOCK_RANGE ? "range" : what == LOCK_FLOCK ? "flock" : "lease";
}

static void add_json(struct locks_report *r, const struct lock_info *i, const char *what, const char *node, int64_t age) {
        json_t *o = json_object();
        set(o, "node", json_integer(i->owner.node));
        set(o, "name", report_text(node));
        set(o, "pid", json_integer(i->pid));
        set(o, "command", report_text(i->program));
        if (age >= 0)
                set(o, "age", json_integer(age));
        set(o, "kind", json_string(kind_text(i->what)));
        set(o, "mode", json_string(i->write ? "exclusive" : "shared"));
        set(o, "state", json_string(i->number ? "waits" : i->orphaned ? "orphaned" : "held"));
        if (i->what == LOCK_LEASE) {
                set(o, "lease", report_text(what));
                set(o, "ttl_ms", json_integer((json_int_t)i->ttl_ms));
                if (!i->number)
                        set(o, "token", json_integer((json_int_t)i->seq));
        } else {
                set(o, "inode", json_integer((json_int_t)i->ino));
                set(o, "path", report_text(what));
        }
        if (i->what == LOCK_RANGE) {
                set(o, "start", json_integer((json_int_t)i->start));
                set(o, "end", json_integer((json_int_t)MIN_OF(i->end, (uint64_t)INT64_MAX)));
        }
        int failed = json_array_append_new(r->list, o);
        POST(failed == 0);
}

static bool open_to_all(const struct tree *tree, uint64_t dir) {
        const uint8_t *acl;
        size_t len;
        struct attr a;
        return tree_getattr(tree, dir, &a) == 0 && (a.mode & 0555u) == 0555u &&
               tree_xattr_get(tree, dir, ACL_ACCESS, strlen(ACL_ACCESS), &acl, &len) < 0;
}

/* Can everybody list all directories on the way? Who of several classes of users somebody is decides the kernel, so all must be let in. */
bool report_path_is_public(const struct tree *tree, const char *path) {
        uint64_t ino = INO_ROOT;
        for (const char *p = path; *p; p += strcspn(p, "/")) {
                p += *p == '/';
                if (!open_to_all(tree, ino))
                        return false;
                if (*p && tree_lookup(tree, ino, p, strcspn(p, "/"), &ino) < 0)
                        return false;
        }
        return true;
}

static bool is_full(const struct locks_report *r) {
        return r->lines && r->lines->err < 0;
}

/* The name of a user's lease holds a path, which others may not be able to list. g_free it. */
static char *shown_lease(const struct locks_report *r, const char *name) {
        uint32_t uid = 0;
        g_autofree char *path = user_lease_path(name, &uid);

        if (!path || !r->public || (r->peer && r->peer->uid == uid) ||
            report_path_is_public(r->tree, path))
                return g_strdup(name);
        return user_lease_name(uid, "");
}

/* age -1: nobody knows. */
static void add(struct locks_report *r, const struct lock_info *i, int64_t age) {
        char path[LIMIT_PATH] = "", node[256] = "-", quoted[4 * LIMIT_PATH + 8], program[4 * LIMIT_PROGRAM + 8];
        char seconds[24] = "-", range[48] = "-", line[sizeof(quoted) + 1024];
        (void)r->net->ops->node_name(r->net, i->owner.node, node, sizeof(node)); /* unknown: "-" */
        if (i->ino)
                (void)tree_path(r->tree, i->ino, path, sizeof(path)); /* none: it was removed */
        if (r->public && !report_path_is_public(r->tree, path))
                path[0] = '\0';
        size_t len = strlen(log_quote(path, strlen(path), quoted, sizeof(quoted)));
        if (len > LONG_PATH && (r->long_paths += len) > LONG_PATHS_ROOM)
                path[0] = '\0';
        g_autofree char *lease = i->name ? shown_lease(r, i->name) : nullptr;
        const char *what = lease ?: path;
        if (r->list) {
                add_json(r, i, what, node, age);
                return;
        }
        if (age >= 0)
                (void)snprintf(seconds, sizeof(seconds), "%" PRId64, age);
        if (i->what == LOCK_RANGE)
                (void)snprintf(range, sizeof(range), "%" PRIu64 "-%" PRIu64, i->start, MIN_OF(i->end, (uint64_t)INT64_MAX));
        const char *state = i->number ? "waits" : i->orphaned ? "orphaned" : "held";
        int n = snprintf(line, sizeof(line), "%u %s %" PRId32 " %s %s %s %s %s %s %" PRIu64 " %s\n", i->owner.node, node, i->pid,
                         log_quote(i->program, strlen(i->program), program, sizeof(program)), seconds, kind_text(i->what),
                         i->write ? "exclusive" : "shared", state, range, i->ino, log_quote(what, strlen(what), quoted, sizeof(quoted)));
        POST(n > 0 && (size_t)n < sizeof(line));
        enc_raw(r->lines, line, (size_t)n);
}

static bool add_replicated(void *ctx, const struct lock_info *i) {
        struct locks_report *r = ctx;
        if (i->start != MAPPING_CLAIMED) /* no process holds that one */
                add(r, i, MAX_OF(r->now - i->since.sec, (int64_t)0));
        return !is_full(r);
}

static void add_kernels(struct locks_report *r, uint32_t node, const struct kernel_lock *l) {
        struct lock_info i = {.what = l->flock ? LOCK_FLOCK : LOCK_RANGE,
                              .write = l->write,
                              .ino = l->ino,
                              .start = l->start,
                              .end = l->end,
                              .owner.node = node,
                              .pid = l->pid,
                              .number = l->waits};
        memcpy(i.program, l->program, sizeof(l->program));
        add(r, &i, -1);
}

static void report(struct shared_state *state, struct net *net, struct fuse_edge *edge, struct locks_report *r) {
        cleanup_free struct kernel_lock *kernels = NULL;
        uint32_t unused = 0, node = net->ops->node_id(net);
        size_t n = 0;
        r->net = net;
        env_system()->realtime(NULL, &r->now, &unused);
        if (edge)
                kernel_locks_read(fuse_edge_device(edge), &kernels, &n);
        const struct state *s = shared_state_read(state);
        r->tree = s->tree;
        locks_each(s->locks, add_replicated, r);
        for (size_t i = 0; i < n && !is_full(r); i++)
                add_kernels(r, node, &kernels[i]);
        shared_state_done_read(state);
}

errint_t report_locks_lines(struct shared_state *state, struct net *net, struct fuse_edge *edge, struct enc *e) {
        report(state, net, edge, &(struct locks_report){.public = true, .lines = e});
        return e->err;
}

/* Of a lost lock, only the holder and the file are known. */
static void add_fenced(struct locks_report *r, struct shared_state *state, struct fs *fs) {
        cleanup_free struct fs_fenced *all = NULL;
        (void)fs_review_fenced(fs); /* those that are left are listed */
        for (size_t k = 0, n = fs_list_fenced(fs, &all); k < n; k++) {
                struct lock_info i = {.what = LOCK_FLOCK, .ino = all[k].ino, .owner.node = r->net->ops->node_id(r->net), .pid = all[k].pid};
                caller_program(i.pid, i.program);
                r->tree = shared_state_read(state)->tree;
                add(r, &i, -1);
                shared_state_done_read(state);
                json_t *o = json_array_get(r->list, json_array_size(r->list) - 1);
                set(o, "kind", json_string("lost"));
                set(o, "mode", json_string("-"));
                set(o, "state", json_string("fenced"));
        }
}

char *report_locks(struct shared_state *state, struct fs *fs, struct net *net, struct fuse_edge *edge, struct ctl_peer peer) {
        struct locks_report r = {.public = peer.reader, .peer = &peer, .list = json_array()};
        report(state, net, edge, &r);
        add_fenced(&r, state, fs);
        return report_dump(r.list);
}
