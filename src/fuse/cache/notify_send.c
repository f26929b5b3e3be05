/* notify_send.c: the messages themselves, as include/uapi/linux/fuse.h of the kernel has them. ENOENT means that the kernel does not know
 * the inode or the name: nothing to forget. */
#include "notify.h"
#include "hold.h"

#include <string.h>
#include <sys/uio.h>

static errint_t send(struct fuse_edge *e, int32_t code, struct iovec *iov, int n) {
        struct fuse_out_header head = {.error = code};
        iov[0] = (struct iovec){&head, sizeof(head)};
        size_t total = 0;
        for (int i = 0; i < n; i++)
                total += iov[i].iov_len;
        head.len = (uint32_t)total;
        metric_add(e->config.metrics, METRIC_INVALIDATIONS, 1);
        return hold_notify(e->hold, e->fd, iov, n);
}

errint_t notify_send_inode(struct fuse_edge *e, uint64_t ino, int64_t offset, int64_t length) {
        struct fuse_notify_inval_inode_out out = {.ino = ino, .off = offset, .len = length};
        struct iovec iov[2] = {{0}, {&out, sizeof(out)}};
        return send(e, FUSE_NOTIFY_INVAL_INODE, iov, 2);
}

errint_t notify_send_byte(struct fuse_edge *e, uint64_t ino, uint64_t offset, uint8_t byte) {
        struct fuse_notify_store_out out = {.nodeid = ino, .offset = offset, .size = 1};
        struct iovec iov[3] = {{0}, {&out, sizeof(out)}, {&byte, 1}};
        return send(e, FUSE_NOTIFY_STORE, iov, 3);
}

static errint_t send_entry(struct fuse_edge *e, struct dentry_name name, bool drop) {
        struct fuse_notify_inval_entry_out out = {.parent = name.dir, .namelen = (uint32_t)name.len, .flags = drop ? 0 : FUSE_EXPIRE_ONLY};
        char text[LIMIT_NAME + 1];
        memcpy(text, name.text, name.len);
        text[name.len] = '\0'; /* the kernel wants it, and counts it in the message alone */
        struct iovec iov[3] = {{0}, {&out, sizeof(out)}, {text, name.len + 1}};
        return send(e, FUSE_NOTIFY_INVAL_ENTRY, iov, 3);
}

errint_t notify_await_lock(struct fuse_edge *e, uint64_t dir) {
        errint_t r = send_entry(e, dentry_listing(dir), true);
        return r == -ENOENT ? 0 : r;
}

errint_t notify_send_name(struct fuse_edge *e, struct dentry_name name, bool drop, uint64_t since) {
        struct dentry_send under_way = {.name = name};
        if (!dentries_send_begin(e->dentries, &under_way, since))
                return notify_await_lock(e, name.dir) ?: -EAGAIN;
        errint_t r = send_entry(e, name, drop);
        dentries_send_end(e->dentries, &under_way);
        return r;
}

errint_t notify_send_prune(struct fuse_edge *e, const uint64_t *inos, size_t n) {
        struct {
                uint32_t count, padding;
                uint64_t spare, inos[NOTIFY_PRUNE_MAX];
        } out = {.count = (uint32_t)n};
        PRE(n <= NOTIFY_PRUNE_MAX);
        memcpy(out.inos, inos, n * sizeof(*inos));
        struct iovec iov[2] = {{0}, {&out, offsetof(typeof(out), inos) + n * sizeof(*inos)}};
        return send(e, NOTIFY_PRUNE, iov, 2);
}
