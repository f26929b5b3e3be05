/* floorfs: the least that a FUSE filesystem with Coterie's promises can cost.
 *
 *   floorfs GROUP LOG MOUNTPOINT
 *
 * It serves fsclient's replace on nodes 1 to 3, and nothing else. Close and rename each wait for
 * the cluster: they are answered when every node has written their message to the file LOG and
 * acknowledged it. The kernel checks permissions and may ask for extended attributes.
 *
 * There is no tree, checksum, compression, checkpoint or invalidation, and one thread does it all.
 * Names that begin with "file" are files, and all others are directories. */
#define FUSE_USE_VERSION 35

#include "group.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NODES       3u
#define WAITING_MAX 256u
#define SLOTS       4096u
#define OP_BYTES    64u
#define PAYLOAD_MAX (256u * 1024u)
#define LOG_BYTES   (4 << 20)
#define FOREVER     1e6
#define DIRECTORY   (UINT64_C(1) << 32) /* in an inode number */

struct header {
        uint32_t number;          /* of the sender's last operation */
        uint32_t seen[NODES + 1]; /* what it acknowledges, by node */
};

static unsigned self;
static int log_fd;
static off_t log_end;
static bool ack_due;
static struct {
        struct header header;
        char payload[PAYLOAD_MAX];
} out;
static size_t payload, file_size;
static fuse_req_t waiting[WAITING_MAX];
static uint32_t submitted, answered, acknowledged[NODES + 1];
static size_t together;         /* requests that were waiting at the last answer */
static fuse_ino_t files[SLOTS]; /* by a hash of the name; a collision costs one lookup */
static fuse_ino_t last_file = FUSE_ROOT_ID;

static uint32_t hash(fuse_ino_t parent, const char *name) {
        uint32_t h = (uint32_t)parent;

        while (*name)
                h = (h * 31) + (unsigned char)*name++;
        return h;
}

static struct fuse_entry_param entry(fuse_ino_t ino) {
        bool directory = ino == FUSE_ROOT_ID || ino & DIRECTORY;

        return (struct fuse_entry_param){.ino = ino,
                                         .attr = {.st_ino = ino,
                                                  .st_mode = directory ? S_IFDIR | 0755 : S_IFREG,
                                                  .st_nlink = 1},
                                         .attr_timeout = FOREVER,
                                         .entry_timeout = FOREVER};
}

static void submit(fuse_req_t req, size_t content) {
        if (submitted - answered == WAITING_MAX || payload + OP_BYTES + content > PAYLOAD_MAX) {
                (void)fuse_reply_err(req, ENOBUFS);
        } else {
                waiting[submitted++ % WAITING_MAX] = req;
                payload += OP_BYTES + content;
        }
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name) {
        const uint32_t h = hash(parent, name);
        fuse_ino_t ino = DIRECTORY | h;

        if (strncmp(name, "file", 4) == 0)
                ino = strstr(name, ".tmp.") ? 0 : files[h % SLOTS];
        const struct fuse_entry_param e = entry(ino);
        (void)fuse_reply_entry(req, &e);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file) {
        const struct fuse_entry_param e = entry(ino);

        (void)file;
        (void)fuse_reply_attr(req, &e.attr, FOREVER);
}

static void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size) {
        (void)ino, (void)name, (void)size;
        (void)fuse_reply_err(req, ENODATA);
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *file) {
        (void)mode;
        files[hash(parent, name) % SLOTS] = ++last_file;
        const struct fuse_entry_param e = entry(last_file);
        (void)fuse_reply_create(req, &e, file);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t at,
                     struct fuse_file_info *file) {
        (void)ino, (void)at, (void)file;
        file_size = size < PAYLOAD_MAX ? size : PAYLOAD_MAX;
        memcpy(out.payload, data, file_size);
        (void)fuse_reply_write(req, size);
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file) {
        (void)ino, (void)file;
        submit(req, file_size);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned flags) {
        (void)flags;
        files[hash(new_parent, new_name) % SLOTS] = files[hash(parent, name) % SLOTS];
        submit(req, 0);
}

static void on_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
                       uint32_t pid, void *data, size_t len) {
        struct header h;

        (void)handle, (void)group, (void)pid;
        if (len < sizeof(h) || node > NODES)
                return;
        memcpy(&h, data, sizeof(h));
        if (h.number != out.header.seen[node]) {
                if (pwrite(log_fd, data, len, log_end) != (ssize_t)len)
                        abort();
                log_end = (log_end + (off_t)len) % LOG_BYTES;
                ack_due |= node != self;
        }
        out.header.seen[node] = h.number;
        acknowledged[node] = h.seen[self];
}

static void answer_acknowledged(void) {
        uint32_t stable = out.header.seen[self];

        for (unsigned node = 1; node <= NODES; node++)
                if (node != self && acknowledged[node] < stable)
                        stable = acknowledged[node];
        if (stable > answered)
                together = submitted - answered;
        while (answered < stable)
                (void)fuse_reply_err(waiting[answered++ % WAITING_MAX], 0);
}

static bool multicast(void) {
        const size_t len = sizeof(out.header) + payload;

        out.header.number = submitted;
        payload = 0;
        ack_due = false;
        return group_send(&out, len);
}

static bool join(const char *group) {
        bool good = group_join(group, on_deliver) && cpg_local_get(cpg, &self) == CS_OK;

        while (good && members < NODES)
                good = cpg_dispatch(cpg, CS_DISPATCH_ONE) == CS_OK;
        return good && self <= NODES;
}

/* As in Coterie, three or more writers that were answered together send together, unless one of
 * them stays away for a millisecond. */
static bool serve(struct fuse_session *session) {
        struct pollfd fds[] = {{.fd = fuse_session_fd(session), .events = POLLIN},
                               {.events = POLLIN}};
        struct fuse_buf request = {0};
        bool good = cpg_fd_get(cpg, &fds[1].fd) == CS_OK;

        while (good && !fuse_session_exited(session)) {
                const int ready = poll(fds, 2, payload > 0 ? 1 : -1);
                if (ready > 0 && fds[0].revents && fuse_session_receive_buf(session, &request) > 0)
                        fuse_session_process_buf(session, &request);
                if (ready > 0 && fds[1].revents) {
                        good = cpg_dispatch(cpg, CS_DISPATCH_ALL) == CS_OK;
                        answer_acknowledged();
                }
                const bool holds = ready != 0 && together >= 3 && submitted - answered < together;
                if (good && (ack_due || (payload > 0 && !holds)))
                        good = multicast();
        }
        free(request.mem);
        return good;
}

int main(int argc, char **argv) {
        static const struct fuse_lowlevel_ops ops = {.lookup = op_lookup,
                                                     .getattr = op_getattr,
                                                     .getxattr = op_getxattr,
                                                     .create = op_create,
                                                     .write = op_write,
                                                     .flush = op_flush,
                                                     .rename = op_rename};
        char permissions[] = "-odefault_permissions";
        char *options[] = {argv[0], permissions};
        struct fuse_args args = FUSE_ARGS_INIT(2, options);

        if (argc != 4) {
                (void)fputs("usage: floorfs GROUP LOG MOUNTPOINT\n", stderr);
                return 2;
        }
        log_fd = open(argv[2], O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (log_fd < 0) {
                perror(argv[2]);
                return 1;
        }
        struct fuse_session *session = fuse_session_new(&args, &ops, sizeof(ops), NULL);
        if (!session || !join(argv[1]) || fuse_session_mount(session, argv[3]) != 0 ||
            fuse_set_signal_handlers(session) != 0) {
                (void)fputs("floorfs: cannot join the group or mount; is corosync running?\n",
                            stderr);
                return 1;
        }
        const bool good = serve(session);
        fuse_session_unmount(session);
        fuse_session_destroy(session);
        return good ? 0 : 1;
}
