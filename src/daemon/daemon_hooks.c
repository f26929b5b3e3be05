/* daemon_hooks.c: what the parts of a daemon ask of each other: the engine's hooks, by which the request layer, the feed, the herald, the
 * kernel edge and the leases hear what happened, and what the request layer asks of its backend beyond the engine. All of them run on the
 * threads of who asks. */
#include "wiring.h"

#include "engine/discarded_tree.h"
#include "admin/caller.h"
#include "admin/holders.h"
#include "admin/process.h"
#include "base/waker.h"
#include "fuse/replay.h"
#include "inotify/missed.h"
#include "service.h"
#include "store/replaced.h"
#include <string.h>

/* --- hooks of the engine */

static errint_t hook_admit(void *ctx, const struct op *op) {
        return extension_admit(&((struct daemon *)ctx)->extension, op);
}
static void hook_applied(void *ctx, void *done_ctx, const struct op_result *result) {
        fs_applied(((struct daemon *)ctx)->fs, done_ctx, result);
}
static void hook_barrier_placed(void *ctx, void *done_ctx, struct position pos) {
        fs_barrier_placed(((struct daemon *)ctx)->fs, done_ctx, pos);
}
static void hook_operation(void *ctx, const struct engine_operation *o) {
        struct daemon *d = ctx;

        fuse_edge_expect(atomic_load(&d->edge), o->changes, o->pos.seq, o->op->kind != OP_TXN);
        feed_applied(d->feed, o->pos, o->op, o->result, o->changes, o->tree);
        images_applied(d->admin.images, o->tree, o->changes);
        audit_applied(d->admin.audit, o);
        extension_applied(&d->extension, o);
        if (o->result->error < 0 && o->changes && o->changes->limit && o->op->origin.node == d->net->ops->node_id(d->net))
                (void)fs_limit(d->fs, o->changes->limit, o->result->error);
}
static bool hook_stable(void *ctx, uint64_t seq) {
        return feed_stable(((struct daemon *)ctx)->feed, seq);
}
static void hook_stable_told(void *ctx) {
        feed_wake(((struct daemon *)ctx)->feed);
}
static void hook_conflict(void *ctx, const struct engine_conflict *lost) {
        struct daemon *d = ctx;
        struct engine_conflict with_paths = *lost;

        with_paths.fs = d->fs;
        conflicts_add(d->conflicts, &with_paths);
}
static void hook_keep_conflicts(void *ctx) {
        conflicts_write(((struct daemon *)ctx)->conflicts);
}
static void back_up_tree(struct daemon *d, struct position pos) {
        const char *db = d->options->db.text;
        errint_t r = discarded_tree_save(db, d->state, pos);

        if (r < 0)
                log_warning("cannot back up this node's tree in %s" DISCARDED_SUFFIX ": %s; its changes are saved as conflict records", db,
                            strerror(-r));
}
static errint_t hook_save_discarded(void *ctx, const struct discarded *list, bool backup) {
        struct daemon *d = ctx;
        errint_t r = conflict_dir_save(d->options->db.text, list);

        if (r == 0 && backup)
                back_up_tree(d, list->pos);
        conflict_alarm_set_unsaved(d->admin.alarm, r < 0 ? list->n : 0);
        waker_wake(d->wake);
        return r;
}
static void hook_remove_backup(void *ctx, struct position pos) {
        const char *db = ((struct daemon *)ctx)->options->db.text;

        if (discarded_tree_remove(db, pos))
                log_warning("removed the new backup in %s" DISCARDED_SUFFIX " to make room for the cluster's tree; this node's changes are "
                            "saved as conflict records",
                            db);
}
static errint_t hook_rebuild(void *ctx, const struct engine_rebuild *what, struct store **ret) {
        return healer_rebuild(((struct daemon *)ctx)->healer, what, ret);
}
static void hook_lost_changes(void *ctx, const struct lost_change *lost, size_t n) {
        fs_lost_changes(((struct daemon *)ctx)->fs, lost, n);
}

static void hook_replaced(void *ctx, struct state *old, uint64_t lost_ino) {
        struct daemon *d = ctx;

        daemon_record_lost_ino(d, lost_ino);
        g_autoptr(GArray) missed = eraser_replaced(d->admin.eraser, old->tree, engine_state(d->engine)->tree);
        store_replaced(engine_store(d->engine),
                       &(struct replacement){REPLACED_BY_TAKEOVER, old, engine_state(d->engine), (void *)missed->data, missed->len, lost_ino});
        fs_replaced(d->fs, old, lost_ino);
        fuse_edge_replaced(atomic_load(&d->edge), old->tree, engine_state(d->engine)->tree);
        images_replaced(d->admin.images);
        audit_replaced(d->admin.audit, old->tree, engine_state(d->engine)->tree);
        extension_replaced(&d->extension);
        feed_replaced(d->feed, engine_position(d->engine));
        herald_lost(atomic_load(&d->herald));
        if (atomic_load(&d->herald))
                d->missed = missed_find(atomic_load(&d->edge), old->tree, engine_state(d->engine), lost_ino);
}
/* Whether the kernel has, and keeps, all effects of a change without being told. */
static bool kernel_has(struct daemon *d, const struct change_set *changes, bool local) {
        struct fuse_edge *edge = atomic_load(&d->edge);
        return local && !(edge && fuse_replay_is_overtaken(edge, changes));
}
static void hook_changed(void *ctx, const struct change_set *changes, uint64_t seq, bool local) {
        struct daemon *d = ctx;
        fs_changed(d->fs, changes, seq, local);
        if (changes->n_locks > 0)
                lease_server_moved(d->admin.leases);
        if (!kernel_has(d, changes, local))
                herald_changed(atomic_load(&d->herald), changes, seq, engine_primary_epoch(d->engine) == 0);
        fuse_edge_changed(atomic_load(&d->edge), changes, seq);
}
static void invalidated(void *ctx, uint64_t seq) {
        struct daemon *d = ctx;
        engine_invalidated(d->engine, seq);
        herald_told(atomic_load(&d->herald), seq);
}
static void hook_invalidate(void *ctx, const struct change_set *changes, uint64_t seq, bool local) {
        struct daemon *d = ctx;
        struct fuse_edge *edge = atomic_load(&d->edge);

        if (edge)
                fuse_edge_invalidate(edge, changes, seq, kernel_has(d, changes, local), invalidated, d);
        else
                engine_invalidated(d->engine, seq);
}
static void all_invalidated(void *ctx, uint64_t seq) {
        (void)seq;
        engine_all_invalidated(ctx);
}
static void hook_invalidate_all(void *ctx, void *done_ctx) {
        struct daemon *d = ctx;
        struct fuse_edge *edge = atomic_load(&d->edge);
        CLEANUP(missed_freep) struct missed *missed = done_ctx ? steal_pointer(&d->missed) : NULL; /* only a takeover waits */

        missed_begin(missed, atomic_load(&d->herald));
        if (edge)
                fuse_edge_invalidate_all(edge, all_invalidated, done_ctx);
        else
                engine_all_invalidated(done_ctx);
        missed_end(missed, atomic_load(&d->herald));
}
static void hook_tick(void *ctx, uint64_t now_ms) {
        fs_tick(((struct daemon *)ctx)->fs, now_ms);
}
static void hook_role(void *ctx, bool primary, const char *reason) {
        struct daemon *d = ctx;

        (void)pthread_mutex_lock(&d->lock);
        d->primary = primary;
        free(d->reason);
        d->reason = xstrdup(reason ? reason : "");
        (void)pthread_cond_broadcast(&d->changed);
        (void)pthread_mutex_unlock(&d->lock);
        messages_role(d->admin.messages, primary, reason);
        if (engine_ring_stalled(d->engine))
                fs_locks_stalled(d->fs);
        if (primary) {
                daemon_record_lost_ino(d, UINT64_MAX);
                fs_release_idle_claims(d->fs); /* a node that returns may still have the files mapped */
                conflict_alarm_set_unsaved(d->admin.alarm, 0); /* saved, or its own history goes on */
        }
        waker_wake(d->wake); /* the main loop announces conflict records, and the state to systemd */
}
static void hook_stepped_out(void *ctx) {
        struct daemon *d = ctx;

        fs_locks_stalled(d->fs);
        lease_server_moved(d->admin.leases);
        waker_wake(d->wake);
}
static void hook_locks_stable(void *ctx, uint64_t seq) {
        fs_locks_stable(((struct daemon *)ctx)->fs, seq);
}
static void hook_close_notice(void *ctx, const struct close_notice *notice) {
        struct daemon *d = ctx;
        if (notice->closed && notice->seq == CLOSE_NOTICE_RELEASING)
                fs_claim_releasing(d->fs, notice->ino);
        else if (notice->closed)
                herald_closed(atomic_load(&d->herald), notice);
        else
                fs_close_asked(d->fs, notice);
}
static void hook_node_status(void *ctx) {
        waker_wake(((struct daemon *)ctx)->wake); /* the main loop answers pings and installs corosync.conf */
}
static void hook_fatal(void *ctx, const char *reason) {
        (void)reason; /* logged where it came from */
        daemon_request_stop(ctx, 1);
}

void daemon_set_hooks(struct daemon *d) {
        engine_set_hooks(d->engine, &(struct engine_hooks){.admit = hook_admit,
                                                           .applied = hook_applied,
                                                           .barrier_placed = hook_barrier_placed,
                                                           .replaced = hook_replaced,
                                                           .lost_changes = hook_lost_changes,
                                                           .operation = hook_operation,
                                                           .stable = hook_stable,
                                                           .stable_told = hook_stable_told,
                                                           .conflict = hook_conflict,
                                                           .keep_conflicts = hook_keep_conflicts,
                                                           .save_discarded = hook_save_discarded,
                                                           .remove_backup = hook_remove_backup,
                                                           .rebuild = hook_rebuild,
                                                           .changed = hook_changed,
                                                           .invalidate = hook_invalidate,
                                                           .invalidate_all = hook_invalidate_all,
                                                           .tick = hook_tick,
                                                           .role = hook_role,
                                                           .stepped_out = hook_stepped_out,
                                                           .locks_stable = hook_locks_stable,
                                                           .close_notice = hook_close_notice,
                                                           .node_status = hook_node_status,
                                                           .fatal = hook_fatal,
                                                           .ctx = d});
}

/* --- what the request layer asks for beyond the engine. Its backend has one context, the engine's; the daemon is found through it. */

static void backend_invalidate_inode(void *ctx, uint64_t ino) {
        struct daemon *d = engine_hooks_ctx(ctx);
        struct fuse_edge *edge = atomic_load(&d->edge);
        if (edge)
                fuse_edge_invalidate_inode(edge, ino);
}

static void backend_drop_pages(void *ctx, uint64_t ino, void (*done)(void *done_ctx), void *done_ctx) {
        struct daemon *d = engine_hooks_ctx(ctx);
        fuse_edge_drop_pages(atomic_load(&d->edge), ino, done, done_ctx);
}

static bool backend_kernel_knows(void *ctx, uint64_t ino) {
        struct daemon *d = engine_hooks_ctx(ctx);
        struct fuse_edge *edge = atomic_load(&d->edge);
        return edge && fuse_edge_knows(edge, ino);
}

static unsigned backend_record_holder(void *ctx, unsigned slot, const struct fs_holder *holder) {
        struct daemon *d = engine_hooks_ctx(ctx);
        return holder_file_record(d->holders, slot, holder);
}

static bool backend_holder_has_closed(void *ctx, int32_t pid, uint64_t ino, bool this_mount) {
        struct daemon *d = engine_hooks_ctx(ctx);
        const struct fuse_edge *edge = atomic_load(&d->edge);
        return edge && holder_has_closed(pid, ino, this_mount ? 0 : fuse_edge_device(edge));
}

static errint_t backend_say(void *ctx, const struct op_caller *caller, uint8_t severity, const void *text, size_t n,
                            void (*done)(void *done_ctx, const struct op_result *result), void *done_ctx) {
        struct daemon *d = engine_hooks_ctx(ctx);
        return messages_say(d->admin.messages, caller, severity, NULL, text, n, done, done_ctx);
}

static size_t backend_members(void *ctx, struct fs_member list[FS_MEMBERS_MAX]) {
        struct daemon *d = engine_hooks_ctx(ctx);
        return nodekeys_members(d->admin.nodekeys, list);
}
static errint_t backend_node_get(void *ctx, uint32_t node, struct enc *e) {
        struct daemon *d = engine_hooks_ctx(ctx);
        return nodekeys_get(d->admin.nodekeys, node, e);
}
static errint_t backend_node_set(void *ctx, const char *key, const void *value, size_t n) {
        struct daemon *d = engine_hooks_ctx(ctx);
        return nodekeys_set(d->admin.nodekeys, key, value, n);
}

static errint_t backend_virtual_text(void *ctx, const char *name, struct enc *e) {
        struct daemon *d = engine_hooks_ctx(ctx);
        return strcmp(name, "log") == 0 ? messages_text(d->admin.messages, e) : report_virtual(&d->report, name, e);
}

static errint_t backend_writable_mount(void *ctx) {
        const struct daemon *d = engine_hooks_ctx(ctx);
        return d->options->read_only.number ? -EROFS : extension_writable(&d->extension, engine_writable(ctx));
}

static bool backend_restriction(void *ctx, char *buf, size_t size) {
        const struct daemon *d = engine_hooks_ctx(ctx);
        return !d->options->read_only.number && extension_restriction(&d->extension, engine_writable(ctx), buf, size);
}

static const char *backend_forbids(void *ctx, const struct op *op) {
        const struct daemon *d = engine_hooks_ctx(ctx);
        return extension_forbids(&d->extension, op);
}

static void backend_before_rmdir(void *ctx, const char *name) {
        const struct daemon *d = engine_hooks_ctx(ctx);
        extension_before_rmdir(&d->extension, name);
}

static bool backend_has_tree(void *ctx) {
        return engine_has_tree(ctx);
}

struct fs_backend daemon_backend(struct daemon *d) {
        struct fs_backend b = engine_backend(d->engine);

        b.invalidate_inode = backend_invalidate_inode;
        b.kernel_knows = backend_kernel_knows;
        b.identify = caller_identify;
        b.process = process_of;
        b.has_threads = process_has_threads;
        b.record_holder = backend_record_holder;
        b.holder_has_closed = backend_holder_has_closed;
        b.is_shell = process_is_shell;
        b.drop_pages = backend_drop_pages;
        b.close_notice = engine_send_close_notice;
        b.virtual_text = backend_virtual_text;
        b.say = backend_say;
        b.members = backend_members;
        b.node_get = backend_node_get;
        b.node_set = backend_node_set;
        b.writable = backend_writable_mount;
        b.restriction = backend_restriction;
        b.forbids = backend_forbids;
        b.before_rmdir = backend_before_rmdir;
        b.has_tree = backend_has_tree;
        if (d->options->standalone.number)
                b.standing = NULL;
        return b;
}
