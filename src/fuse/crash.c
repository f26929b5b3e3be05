/* crash.c: see fuse/crash.h and crash.h. */
#include "fuse/crash.h"

#include "cache/notify_internal.h"
#include "crash.h"
#include "fuse/handover.h"
#include "hold.h"
#include "replay.h"

#include <semaphore.h>
#include <sys/uio.h>

#define DECOYS_SKIP (UINT64_C(1) << 32) /* more than one daemon has given out */

/* --- messages. ENOENT means that there is nothing to answer or to invalidate. */

static void send_message(int connection, uint64_t unique, int32_t code, void *body, size_t len) {
        struct fuse_out_header head = {
                .len = (uint32_t)(sizeof(head) + len), .error = code, .unique = unique};
        const struct iovec iov[2] = {{&head, sizeof(head)}, {body, len}};

        (void)!writev(connection, iov, len > 0 ? 2 : 1);
}

/* For any other error than EINTR, a failed revalidation detaches the mounts below the name. */
void crash_fail(int connection, uint64_t unique, uint64_t opcode, errint_t error) {
        if (unique != 0 && opcode != FUSE_FORGET && opcode != FUSE_BATCH_FORGET &&
            opcode != FUSE_INTERRUPT)
                send_message(connection, unique, opcode == FUSE_LOOKUP ? -EINTR : error, NULL, 0);
}

void crash_invalidate(int connection, uint64_t ino, bool pages) {
        struct fuse_notify_inval_inode_out out = {.ino = ino, .off = pages ? 0 : -1};

        send_message(connection, 0, FUSE_NOTIFY_INVAL_INODE, &out, sizeof(out));
}

void crash_expire_attributes(int connection, const struct crash_view *v) {
        struct crash_item item;

        crash_invalidate(connection, INO_ROOT, false);
        for (size_t at = 0; crash_next(v, CRASH_INODE, &at, &item);)
                crash_invalidate(connection, item.words[0], false);
}

void crash_fail_taken(int connection, const struct crash_view *v) {
        struct fuse_in_header in;
        struct crash_item item;

        for (size_t at = 0; crash_next(v, CRASH_WORKER, &at, &item) && item.len == sizeof(in);) {
                memcpy(&in, item.text, sizeof(in));
                crash_fail(connection, in.unique, in.opcode, -ECONNABORTED);
        }
        for (size_t at = 0; crash_next(v, CRASH_REQUEST, &at, &item);)
                crash_fail(connection, item.words[0], item.words[1], -ECONNABORTED);
}

/* --- the daemon's own record */

void edge_record_mount(struct fuse_edge *e) {
        g_autoptr(GByteArray) text = g_byte_array_new();

        (void)g_byte_array_append(text, e->init.data, (guint)e->init.len);
        (void)g_byte_array_append(text, (const uint8_t *)e->mountpoint,
                                  (guint)strlen(e->mountpoint));
        const struct crash_item item = {
                .words = {e->mount.dev_major, e->mount.dev_minor, e->replay.decoys, e->init.len},
                .text = text->data,
                .len = text->len};
        (void)crash_add(e->config.crash_table, CRASH_MOUNT, 4, &item); /* stays to the end */
}

struct crash_record *edge_record_request(struct crash_table *t, const struct fuse_in_header *in) {
        return crash_add(t, CRASH_REQUEST, 2,
                         &(struct crash_item){.words = {in->unique, in->opcode}});
}

struct crash_record *edge_record_name(struct crash_table *t, struct dentry_name name) {
        return crash_add(
                t, CRASH_PENDING_NAME, 1,
                &(struct crash_item){.words = {name.dir}, .text = name.text, .len = name.len});
}

/* --- the successor */

static bool find_mount_record(const struct crash_view *v, struct crash_item *ret) {
        size_t at = 0;

        return crash_next(v, CRASH_MOUNT, &at, ret) && ret->words[3] <= ret->len;
}

bool fuse_crash_is_mounted(const struct crash_view *v, const char *mountpoint) {
        struct crash_item m;

        return find_mount_record(v, &m) &&
               edge_leads_to_mount(mountpoint,
                                   (struct mount_id){(unsigned)m.words[0], (unsigned)m.words[1]});
}

void fuse_crash_save(const struct crash_view *v, const struct crash_view *queue, struct enc *out) {
        struct crash_item m;
        uint64_t n_queued = 0;

        if (!find_mount_record(v, &m))
                return;
        size_t init_len = m.words[3];
        enc_bytes(out, (const uint8_t *)m.text + init_len, m.len - init_len);
        enc_u32(out, (uint32_t)m.words[0]);
        enc_u32(out, (uint32_t)m.words[1]);
        enc_bytes(out, m.text, init_len);
        enc_varint(out, m.words[2] + DECOYS_SKIP);
        enc_u8(out, false);
        known_save_crashed(v, out);
        dentries_save_crashed(v, out);
        for (size_t at = 0; crash_next(queue, CRASH_QUEUED, &at, &m);)
                n_queued++;
        enc_varint(out, n_queued);
        for (size_t at = 0; crash_next(queue, CRASH_QUEUED, &at, &m);)
                enc_bytes(out, m.text, m.len);
}

void fuse_edge_recover_begin(struct fuse_edge *e, const struct crash_view *v) {
        struct crash_item item;

        atomic_store(&e->notify->recovering, true);
        crash_fail_taken(e->fd, v);
        crash_expire_attributes(e->fd, v); /* a last reply may have overtaken the guardian */
        for (size_t at = 0; crash_next(v, CRASH_HERALD, &at, &item);)
                replay_add_former(e, (int32_t)item.words[0]);
        for (size_t at = 0; crash_next(v, CRASH_POLL, &at, &item);) {
                struct fuse_notify_poll_wakeup_out out = {.kh = item.words[0]};
                send_message(e->fd, 0, FUSE_NOTIFY_POLL, &out, sizeof(out));
        }
}

static void names_done(void *semaphore, uint64_t seq) {
        (void)seq;
        (void)sem_post(semaphore); /* it is valid */
}

static void drop_inode(void *notify, uint64_t ino) {
        notify_inode_once(notify, ino, 0, 0);
        notify_inode(notify, ino, -1);
}

/* Names first: those that cannot be invalidated yet pause their directory. Dropping pages waits for
 * reads and writes, so it needs the workers; they hold back every open until it is done. */
errint_t fuse_edge_recover_end(struct fuse_edge *e) {
        sem_t done;

        (void)sem_init(&done, 0, 0);
        notify_all(e->notify, names_done, &done);
        while (sem_wait(&done) < 0)
                ;
        (void)sem_destroy(&done);
        fuse_edge_hold(e);
        hold_pass_writes(e->hold);
        atomic_store(&e->notify->recovering, false);
        errint_t error = edge_workers_start(e);
        if (error < 0)
                return error;
        edge_feed_held(e, true);
        drop_inode(e->notify, INO_ROOT);
        known_each(e->notify->known, drop_inode, e->notify);
        fuse_edge_continue(e);
        return 0;
}
