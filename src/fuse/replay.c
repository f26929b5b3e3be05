/* replay.c: see fuse/replay.h. The caller's requests are answered from the kernel's own messages, past libfuse and the request layer. */
#include "replay.h"

#include "base/env.h"
#include "base/proc.h"
#include "cache/moved.h"
#include "cache/notify.h"
#include "cache/pause.h"
#include "hold.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>

#define FORGET_TRIES    20
#define FORGET_PAUSE_NS 100000L
#define HANDLE          UINT64_C(1) /* of the caller's open files: RELEASE says nothing of who it was. Others are addresses */
#define DECOYS          (INO_RESERVED | UINT64_C(1) << 48) /* numbers from here on; each is used once */

void replay_init(struct replay *r) {
        (void)pthread_mutex_init(&r->lock, NULL);
        (void)pthread_cond_init(&r->idle, NULL);
}

void replay_done(struct replay *r) {
        for (size_t i = 0; i < r->n_formers; i++)
                cleanup_fdp_(&r->formers[i].pidfd);
        (void)pthread_cond_destroy(&r->idle);
        (void)pthread_mutex_destroy(&r->lock);
}

static struct replay_held *held(struct replay *r, uint64_t dir, const char *name, size_t len) {
        for (size_t i = 0; i < r->n; i++)
                if (r->names[i].dir == dir && r->names[i].len == len && memcmp(r->names[i].name, name, len) == 0)
                        return &r->names[i];
        return NULL;
}

static bool is_active(const struct replay *r) {
        return atomic_load_explicit(&r->active, memory_order_acquire);
}

/* Whether the replay shows `ino` itself, under one of its names. */
static bool shows(const struct replay_held *names, size_t n, uint64_t ino) {
        for (size_t i = 0; i < n; i++)
                if (names[i].face == REPLAY_INODE && names[i].ino == ino)
                        return true;
        return false;
}

bool replay_holds(struct fuse_edge *e, struct dentry_name name, uint64_t ino) {
        struct replay *r = &e->replay;
        if (!is_active(r))
                return false;
        (void)pthread_mutex_lock(&r->lock);
        bool holds = held(r, name.dir, name.text, name.len) != NULL && !(r->granted && shows(r->names, r->n, ino));
        (void)pthread_mutex_unlock(&r->lock);
        return holds;
}

/* --- the kernel's messages --- */

struct words { /* a directory and a name that a request speaks of, up to two */
        uint64_t dir[REPLAY_NAMES];
        const char *name[REPLAY_NAMES];
        size_t len[REPLAY_NAMES];
        size_t n;
};

static void add_word(struct words *w, uint64_t dir, const char *at, const char *end) {
        const char *zero = at < end ? memchr(at, '\0', (size_t)(end - at)) : NULL;
        if (!zero)
                return;
        w->dir[w->n] = dir;
        w->name[w->n] = at;
        w->len[w->n++] = (size_t)(zero - at);
}

static const char *after_word(const struct words *w) {
        return w->n ? w->name[w->n - 1] + w->len[w->n - 1] + 1 : NULL;
}

static struct words words_of(const struct fuse_in_header *in) {
        struct words w = {0};
        const char *at = (const char *)(in + 1), *end = (const char *)in + in->len;
        switch (in->opcode) {
        case FUSE_LOOKUP:
        case FUSE_UNLINK:
        case FUSE_RMDIR:
        case FUSE_SYMLINK:
                add_word(&w, in->nodeid, at, end);
                break;
        case FUSE_MKNOD:
                add_word(&w, in->nodeid, at + sizeof(struct fuse_mknod_in), end);
                break;
        case FUSE_MKDIR:
                add_word(&w, in->nodeid, at + sizeof(struct fuse_mkdir_in), end);
                break;
        case FUSE_CREATE:
                add_word(&w, in->nodeid, at + sizeof(struct fuse_create_in), end);
                break;
        case FUSE_LINK:
                add_word(&w, in->nodeid, at + sizeof(struct fuse_link_in), end);
                break;
        case FUSE_RENAME:
        case FUSE_RENAME2: {
                uint64_t to;
                size_t head = in->opcode == FUSE_RENAME ? sizeof(struct fuse_rename_in) : sizeof(struct fuse_rename2_in);
                if (in->len < sizeof(*in) + head)
                        break;
                memcpy(&to, at, sizeof(to)); /* newdir is first in both */
                add_word(&w, in->nodeid, at + head, end);
                if (w.n == 1)
                        add_word(&w, to, after_word(&w), end);
                break;
        }
        default:
                break;
        }
        return w;
}

static bool answer(struct fuse_edge *e, const struct fuse_in_header *in, int error, const void *data, size_t len) {
        struct fuse_out_header head = {.len = (uint32_t)(sizeof(head) + len), .error = error, .unique = in->unique};
        struct iovec iov[2] = {{&head, sizeof(head)}, {(void *)(uintptr_t)data, len}};
        return writev(e->fd, iov, len ? 2 : 1) >= 0; /* false: the caller was killed, and does not wait */
}

/* --- what others ask meanwhile --- */

static void others_ask(struct replay *r, const struct fuse_in_header *in) {
        struct words w = words_of(in);
        bool listing = in->opcode == FUSE_READDIRPLUS;
        if (w.n == 0 && !listing)
                return;
        (void)pthread_mutex_lock(&r->lock);
        for (size_t i = 0; i < w.n; i++) {
                struct replay_held *h = held(r, w.dir[i], w.name[i], w.len[i]);
                if (h)
                        h->asked = true;
        }
        for (size_t i = 0; i < r->n; i++)
                r->names[i].asked |= listing && r->names[i].dir == in->nodeid;
        (void)pthread_mutex_unlock(&r->lock);
}

/* --- what the caller asks --- */

static struct fuse_attr decoy_attr(uint64_t ino, bool is_dir) {
        return (struct fuse_attr){.ino = ino, .mode = is_dir ? S_IFDIR | 0777 : S_IFREG | 0666, .blksize = 4096};
}

static bool is_decoy(uint64_t ino) {
        return ino >= DECOYS;
}

static bool decoy_is_dir(struct replay *r, uint64_t ino) {
        bool is_dir = false;
        (void)pthread_mutex_lock(&r->lock);
        for (size_t i = 0; i < r->n; i++)
                is_dir |= r->names[i].ino == ino && r->names[i].face == REPLAY_DIR;
        (void)pthread_mutex_unlock(&r->lock);
        return is_dir;
}

static bool answer_decoy(struct fuse_edge *e, const struct fuse_in_header *in, uint64_t ino, bool is_dir) {
        struct fuse_entry_out out = {.nodeid = ino, .attr = decoy_attr(ino, is_dir)};
        return answer(e, in, 0, &out, sizeof(out));
}

static struct dentry_name name_of(const struct replay_held *h) {
        return (struct dentry_name){.dir = h->dir, .text = h->name, .len = h->len};
}

static bool entry_to_show(struct fuse_edge *e, const struct replay_held *h, struct fs_entry *ret) {
        if (edge_entry_of(e, h->ino, ret))
                return true;
        *ret = (struct fs_entry){.ino = h->ino, .attr = {.ino = h->ino, .mode = h->face == REPLAY_REMOVED_DIR ? S_IFDIR : S_IFREG}};
        return h->face >= REPLAY_REMOVED_FILE && !fs_is_gone(e->config.fs, h->ino);
}

/* As it is now, for once: attributes are asked for again by whoever wants them next. A directory that moves keeps a lifetime, so that no
 * revalidation races with its next move. */
static void answer_inode(struct fuse_edge *e, const struct fuse_in_header *in, const struct replay_held *h) {
        const uint64_t ino = h->ino;
        struct fs_entry entry;
        struct fuse_entry_out out;

        atomic_store(&worker_self->active, notify_generation(e->notify));
        if (!entry_to_show(e, h, &entry)) {
                (void)answer(e, in, -ENOENT, NULL, 0);
                return;
        }
        notify_known(e->notify, ino);
        bool cached = h->seq != 0 && S_ISDIR(entry.attr.mode) && moved_grant(e, name_of(h), edge_dentry_value(&entry), h->seq);
        (void)pthread_mutex_lock(&e->replay.lock);
        e->replay.granted |= cached;
        (void)pthread_mutex_unlock(&e->replay.lock);
        edge_entry_out(e, &entry, cached || h->face == REPLAY_PARKED, &out);
        out.attr_valid = 0;
        if (answer(e, in, 0, &out, sizeof(out)))
                return;
        notify_forgotten(e->notify, ino, 1);
        fs_forget(e->config.fs, ino, 1);
}

/* A name that is there and that others have come by since it was seen not to be cached may be in use by now. The caller holds the
 * directories' locks, so nobody comes by one after this. */
static bool may_be_cached(struct fuse_edge *e, const struct replay_held *h, bool patient) {
        bool is_open = false, is_dir = false;
        if (!h->asked || fs_name_now(e->config.fs, h->dir, h->name, h->len, &is_dir, &is_open) == 0)
                return false;
        return !patient || is_dir || is_open;
}

/* Whether the kernel may have the directory `ino` under name i when the call begins. The first name is looked up first, which fetches its
 * directory from the second. */
static bool may_hold(const struct replay_held *names, size_t i, uint64_t ino) {
        return shows(names, i + 1, ino);
}

/* Whether the kernel has another directory under the name, which the call would invalidate. One that has its place there is left to
 * try_to_clear, unless this is a move. A move may replace one that was removed. */
static bool is_taken(struct fuse_edge *e, const struct replay_held *names, size_t i) {
        bool is_open = false, is_dir = false;
        uint64_t now = fs_name_now(e->config.fs, names[i].dir, names[i].name, names[i].len, &is_dir, &is_open);
        uint64_t other = moved_cached_directory(e, name_of(&names[i]));
        if (names[i].seq == 0 && (other == 0 || other == now))
                other = moved_from(e, name_of(&names[i]), now);
        return other != 0 && !may_hold(names, i, other);
}

/* False: not a name of this replay. */
static bool lookup(struct fuse_edge *e, const struct fuse_in_header *in) {
        struct replay *r = &e->replay;
        struct words w = words_of(in);
        struct replay_held all[REPLAY_NAMES], h = {0};
        bool cached = false;

        (void)pthread_mutex_lock(&r->lock);
        const struct replay_held *found = w.n == 1 && is_active(r) ? held(r, w.dir[0], w.name[0], w.len[0]) : NULL;
        if (found)
                h = *found;
        memcpy(all, r->names, sizeof(all));
        size_t n = r->n;
        bool patient = r->patient;
        (void)pthread_mutex_unlock(&r->lock);
        if (!found)
                return false;
        for (size_t i = 0; i < n; i++)
                cached |= may_be_cached(e, &all[i], patient) || is_taken(e, all, i);
        if (cached) {
                (void)pthread_mutex_lock(&r->lock);
                r->again = true;
                (void)pthread_mutex_unlock(&r->lock);
                (void)answer(e, in, -EINTR, NULL, 0); /* the kernel drops nothing for that */
                return true;
        }
        (void)pthread_mutex_lock(&r->lock);
        r->answered = true;
        (void)pthread_mutex_unlock(&r->lock);
        if (h.face == REPLAY_MISSING)
                (void)answer(e, in, -ENOENT, NULL, 0);
        else if (h.face >= REPLAY_INODE)
                answer_inode(e, in, &h);
        else
                (void)answer_decoy(e, in, h.ino, h.face == REPLAY_DIR);
        return true;
}

/* The caller holds the locks of both directories, so no paused request does. A lifetime goes along to the new name: false if nothing would
 * end it there any more. */
static bool note_rename(struct fuse_edge *e, const struct words *w, bool exchange, bool granted, uint64_t seq) {
        struct dentry_name from = dentry_name(w->dir[0], w->name[0]), to = dentry_name(w->dir[1], w->name[1]);
        struct dentry_op *op = dentries_op_begin(e->dentries, exchange ? DENTRY_EXCHANGE : DENTRY_RENAME, from, to, 0);
        bool safe = !granted || (moved_is_awaited(e, to, seq) && (!exchange || moved_is_awaited(e, from, seq)));
        dentries_op_end(op, safe ? 0 : -ECANCELED);
        for (size_t i = 0; i < w->n; i++)
                pause_clear_suspects(e->pauses, w->dir[i], env_monotonic_ns(env_system()));
        return safe;
}

/* Nothing is done, and the kernel believes that it was. */
static void pretend(struct fuse_edge *e, const struct fuse_in_header *in) {
        struct replay *r = &e->replay;
        struct words w = words_of(in);
        struct crash_record *records[REPLAY_NAMES] = {0};
        uint64_t decoy = 0;

        for (size_t i = 0; i < w.n; i++)
                records[i] = edge_record_name(e->config.crash_table, (struct dentry_name){w.dir[i], w.name[i], w.len[i]});
        (void)pthread_mutex_lock(&r->lock);
        bool ours = is_active(r) && w.n > 0;
        for (size_t i = 0; i < w.n && ours; i++)
                ours = held(r, w.dir[i], w.name[i], w.len[i]) != NULL;
        ours = ours && w.n == r->n;
        r->answered |= ours;
        if (ours && (in->opcode == FUSE_MKNOD || in->opcode == FUSE_MKDIR))
                decoy = r->made = DECOYS + ++r->decoys;
        bool granted = r->granted;
        uint64_t seq = r->names[0].seq, moving[REPLAY_NAMES] = {0};
        for (size_t i = 0; i < r->n && seq != 0; i++)
                moving[i] = r->names[i].face == REPLAY_INODE ? r->names[i].ino : 0;
        (void)pthread_mutex_unlock(&r->lock);
        if (ours && w.n == 2) {
                for (size_t i = 0; i < w.n; i++)
                        if (moving[i] != 0)
                                dentries_confirm(e->dentries, dentry_name(w.dir[i], w.name[i]), moving[i], UINT64_MAX);
                bool exchange = in->opcode == FUSE_RENAME2 && (((const struct fuse_rename2_in *)(in + 1))->flags & RENAME_EXCHANGE);
                ours = note_rename(e, &w, exchange, granted, seq);
        }
        if (!ours)
                (void)answer(e, in, -ECANCELED, NULL, 0);
        else if (decoy)
                (void)answer_decoy(e, in, decoy, in->opcode == FUSE_MKDIR);
        else
                (void)answer(e, in, 0, NULL, 0);
        for (size_t i = 0; i < w.n; i++)
                crash_remove(e->config.crash_table, records[i]);
}

static void getattr(struct fuse_edge *e, const struct fuse_in_header *in) {
        struct fuse_attr_out out = {.attr = decoy_attr(in->nodeid, decoy_is_dir(&e->replay, in->nodeid))};
        (void)answer(e, in, 0, &out, sizeof(out));
}

/* Its pages stay, and nothing goes through them. */
static void open_file(struct fuse_edge *e, const struct fuse_in_header *in) {
        struct fuse_open_out out = {.fh = HANDLE, .open_flags = FOPEN_KEEP_CACHE | FOPEN_DIRECT_IO | FOPEN_NOFLUSH};
        (void)answer(e, in, 0, &out, sizeof(out));
}

/* The permission check of an open that breaks leases must leave nothing in the kernel's caches: each further invalidation could cost a
 * reader the file's size (expired.h). So the attributes get no lifetime, and CAP_DAC_OVERRIDE has to stand in for the ACL. */
static bool breaks_leases(struct fuse_edge *e, const struct fuse_in_header *in) {
        struct fs_entry entry;
        struct fuse_entry_out out;

        switch (in->opcode) {
        case FUSE_GETATTR:
                atomic_store(&worker_self->active, notify_generation(e->notify));
                if (!edge_entry_of(e, in->nodeid, &entry))
                        return false;
                edge_entry_out(e, &entry, false, &out);
                (void)answer(e, in, 0, &(struct fuse_attr_out){.attr = out.attr}, sizeof(struct fuse_attr_out));
                return true;
        case FUSE_GETXATTR:
                (void)answer(e, in, -EACCES, NULL, 0);
                return true;
        case FUSE_OPEN:
                (void)answer(e, in, -ECANCELED, NULL, 0);
                return true;
        default:
                return false;
        }
}

static bool caller_asks(struct fuse_edge *e, const struct fuse_in_header *in) {
        if (in->nodeid == atomic_load(&e->replay.breaking) && breaks_leases(e, in))
                return true;
        switch (in->opcode) {
        case FUSE_LOOKUP:
                return lookup(e, in);
        case FUSE_MKNOD:
        case FUSE_MKDIR:
        case FUSE_UNLINK:
        case FUSE_RMDIR:
        case FUSE_RENAME:
        case FUSE_RENAME2:
                pretend(e, in);
                return true;
        case FUSE_OPEN:
                open_file(e, in);
                return true;
        case FUSE_FLUSH:
        case FUSE_RELEASE:
        case FUSE_FALLOCATE:
        case FUSE_REMOVEXATTR:
                (void)answer(e, in, 0, NULL, 0);
                return true;
        case FUSE_GETATTR:
                if (!is_decoy(in->nodeid))
                        return false;
                getattr(e, in);
                return true;
        case FUSE_GETXATTR:
                if (!is_decoy(in->nodeid))
                        return false;
                (void)answer(e, in, -ENODATA, NULL, 0);
                return true;
        case FUSE_FORGET: /* these speak of whatever the kernel has let go of, in the name of who happened to make it do so */
        case FUSE_BATCH_FORGET:
        case FUSE_RELEASEDIR:
        case FUSE_READLINK:
        case FUSE_STATFS:
                return false;
        default: /* never carried out */
                (void)answer(e, in, -ECANCELED, NULL, 0);
                return true;
        }
}

static bool caller_lives(struct replay *r) {
        (void)pthread_mutex_lock(&r->lock);
        struct pollfd end = {.fd = r->caller_pidfd, .events = POLLIN}; /* -1 is passed over */
        bool lives = poll(&end, 1, 0) == 0;
        (void)pthread_mutex_unlock(&r->lock);
        return lives;
}

bool replay_is_caller(struct fuse_edge *e, int32_t pid) {
        return pid != 0 && pid == atomic_load_explicit(&e->replay.caller, memory_order_acquire) && caller_lives(&e->replay);
}

static struct crash_record *record_caller(struct fuse_edge *e, int32_t pid) {
        return crash_add(e->config.crash_table, CRASH_HERALD, 1, &(struct crash_item){.words = {(uint32_t)pid}});
}

void replay_add_former(struct fuse_edge *e, int32_t pid) {
        struct replay *r = &e->replay;
        cleanup_fd int pidfd = pidfd_open(pid, 0);
        struct pollfd end = {.fd = pidfd, .events = POLLIN};
        char name[PROC_NAME_SIZE] = "";

        (void)proc_name(pid, name); /* else it is empty */
        if (pidfd < 0 || poll(&end, 1, 0) > 0 || strcmp(name, REPLAY_CALLER_NAME) != 0 || r->n_formers == REPLAY_FORMERS)
                return; /* it has exited, and its number may be another process's */
        r->formers[r->n_formers].pid = pid;
        r->formers[r->n_formers++].pidfd = steal_fd(&pidfd);
        (void)record_caller(e, pid); /* stays to the end */
}

static bool is_former(const struct replay *r, int32_t pid) {
        for (size_t i = 0; i < r->n_formers; i++) {
                struct pollfd end = {.fd = r->formers[i].pidfd, .events = POLLIN};
                if (r->formers[i].pid == pid && poll(&end, 1, 0) == 0)
                        return true;
        }
        return false;
}

bool replay_takes(struct fuse_edge *e, const struct fuse_in_header *in) {
        struct replay *r = &e->replay;

        if (replay_is_caller(e, (int32_t)in->pid)) {
                atomic_store(&r->asked_ns, worker_self->taken_ns);
                return caller_asks(e, in);
        }
        if (in->opcode == FUSE_RELEASE && ((const struct fuse_release_in *)(const void *)(in + 1))->fh == HANDLE) {
                (void)answer(e, in, 0, NULL, 0);
                return true;
        }
        if (is_former(r, (int32_t)in->pid) && !hold_only_reads(in) && in->opcode != FUSE_RELEASEDIR) {
                (void)answer(e, in, -ECANCELED, NULL, 0);
                return true;
        }
        if (is_active(r))
                others_ask(r, in);
        return false;
}

/* --- the other side --- */

void fuse_replay_caller(struct fuse_edge *e, pid_t pid, int pidfd) {
        struct replay *r = &e->replay;

        crash_remove(e->config.crash_table, r->caller_record);
        r->caller_record = pid != 0 ? record_caller(e, pid) : NULL;
        (void)pthread_mutex_lock(&r->lock);
        r->caller_pidfd = pidfd;
        atomic_store(&r->caller, (int32_t)pid);
        (void)pthread_mutex_unlock(&r->lock);
}

void fuse_replay_breaking(struct fuse_edge *e, uint64_t ino) {
        atomic_store(&e->replay.breaking, ino);
}

void fuse_replay_enable(struct fuse_edge *e, bool enabled) {
        notify_replays(e->notify, enabled);
}

void fuse_replay_reached(struct fuse_edge *e, uint64_t seq) {
        notify_replayed(e->notify, seq);
}

struct fs *fuse_edge_fs(const struct fuse_edge *e) {
        return e->config.fs;
}

uint32_t fuse_edge_device(const struct fuse_edge *e) {
        return e->mount.dev_major << 20 | e->mount.dev_minor;
}

static void hold(struct replay *r, const struct replay_name *names, size_t n, bool patient) {
        r->n = n;
        r->patient = patient;
        r->answered = r->again = r->granted = false;
        r->made = 0;
        for (size_t i = 0; i < n; i++) {
                struct replay_held *h = &r->names[i];
                PRE(names[i].len <= LIMIT_NAME);
                *h = (struct replay_held){.dir = names[i].dir, .ino = names[i].ino, .len = names[i].len, .face = names[i].face, .seq = names[i].seq};
                memcpy(h->name, names[i].name, names[i].len);
                if (h->face == REPLAY_FILE || h->face == REPLAY_DIR)
                        h->ino = DECOYS + ++r->decoys;
        }
}

/* Not asked for by others, and not known to the kernel, hence not cached under this name. Once what was asked for before has arrived there.
 */
static bool is_news(struct fuse_edge *e, size_t i, uint64_t ino) {
        struct replay *r = &e->replay;
        (void)pthread_mutex_lock(&r->lock);
        bool asked = r->names[i].asked;
        (void)pthread_mutex_unlock(&r->lock);
        return !asked && !notify_knows(e->notify, ino);
}

/* Without FUSE_EXPIRE_ONLY this only waits for the directory's lock. */
static errint_t expire(struct fuse_edge *e, const struct replay_name *name, uint64_t since) {
        if (e->expire)
                return notify_send_name(e, (struct dentry_name){name->dir, name->name, name->len}, false, since);
        return notify_await_lock(e, name->dir) ?: -ENOSYS;
}

static void forget_asked(struct replay *r, size_t i) {
        (void)pthread_mutex_lock(&r->lock);
        r->names[i].asked = false;
        (void)pthread_mutex_unlock(&r->lock);
}

/* Returns 0 or -EAGAIN, as notify_send_name does. */
static errint_t drop(struct fuse_edge *e, size_t i, uint64_t since) {
        forget_asked(&e->replay, i);
        return notify_send_name(e, name_of(&e->replay.names[i]), true, since) == -EAGAIN ? -EAGAIN : 0;
}

/* Drops what nobody uses: true: nothing of it is cached any more under this name. */
static bool prune(struct fuse_edge *e, const struct replay_name *name, size_t i, uint64_t ino, uint64_t since) {
        if (e->prune)
                (void)notify_send_prune(e, &ino, 1);
        forget_asked(&e->replay, i);
        if (expire(e, name, since) == -ENOENT)
                return true;
        for (int tries = 0; e->prune && tries < FORGET_TRIES; tries++) { /* what is cached may be that there was no such name: then a FORGET comes */
                if (is_news(e, i, ino))
                        return true;
                (void)nanosleep(&(struct timespec){.tv_nsec = FORGET_PAUSE_NS}, NULL);
        }
        return false;
}

/* Whether the kernel has, or may have, an inode that this replay moves under the name. Expiring it would let the next lookup detach its
 * mounts. */
static bool has_its_own(struct fuse_edge *e, size_t i) {
        struct dentry_value cached;
        return pause_active(e->pauses, e->replay.names[i].dir) && dentries_get(e->dentries, name_of(&e->replay.names[i]), &cached) &&
               may_hold(e->replay.names, i, cached.ino) && fs_is_linked(e->config.fs, cached.ino);
}

/* Whether the kernel has nothing under the name, or a directory that this replay moves. A lookup may have taken that there, so the
 * name is neither dropped nor expired. */
static bool is_ready_for_move(struct fuse_edge *e, size_t i, uint64_t now) {
        const struct replay *r = &e->replay; /* only this thread changes the names */
        struct dentry_value cached = {0};
        if (!moved_is_awaited(e, name_of(&r->names[i]), r->names[i].seq))
                return false;
        (void)dentries_get(e->dentries, name_of(&r->names[i]), &cached);
        if (cached.ino != 0)
                return cached.is_dir && may_hold(r->names, i, cached.ino);
        return !cached.unsure && (now == 0 || now == r->names[0].ino);
}

/* 0: the caller can use the name without taking it from anybody, and whoever caches it later is noticed. -EBUSY: it cannot. -EAGAIN: a
 * local rename came first. `moving`: the inode that is renamed by this replay, or 0. */
static errint_t try_to_clear(struct fuse_edge *e, const struct replay_name *name, size_t i, uint64_t moving) {
        bool is_dir = false, is_open = false;
        while (moved_must_wait(e, name_of(&e->replay.names[i]), name->seq))
                (void)nanosleep(&(struct timespec){.tv_nsec = FORGET_PAUSE_NS}, NULL);
        if (name->seq != 0 && dentries_is_renamed(e->dentries, name_of(&e->replay.names[i])) && notify_await_lock(e, name->dir) == 0)
                return -EAGAIN;
        uint64_t since = dentries_clock(e->dentries);
        uint64_t ino = fs_name_now(e->config.fs, name->dir, name->name, name->len, &is_dir, &is_open);
        struct dentry_value cached;
        if (name->face == REPLAY_PARKED) /* the directory may be there already */
                return ino == 0 ? 0 : -EBUSY;
        if (is_ready_for_move(e, i, ino))
                return 0;
        if (is_taken(e, e->replay.names, i))
                return -EBUSY;
        if (has_its_own(e, i))
                return 0;
        if (expire(e, name, since) == -EAGAIN) /* takes the directory's lock: whoever asked before has his answer */
                return -EAGAIN;
        since = dentries_clock(e->dentries);
        ino = fs_name_now(e->config.fs, name->dir, name->name, name->len, &is_dir, &is_open);
        if (dentries_get(e->dentries, name_of(&e->replay.names[i]), &cached) && cached.is_dir && cached.ino != ino)
                moved_wait_for_tasks(e, cached.ino);
        if (is_ready_for_move(e, i, ino))
                return 0;
        if (is_taken(e, e->replay.names, i))
                return -EBUSY;
        if (ino == 0 && !e->expire && !(i == 0 && moving != 0))
                return drop(e, i, since);
        if (ino == 0 || (name->face == REPLAY_INODE && ino == name->ino) || (is_dir && ino == moving))
                return 0;
        if (is_news(e, i, ino) || prune(e, name, i, ino, since))
                return 0;
        if (e->prune || is_dir || is_open)
                return -EBUSY;
        return drop(e, i, since); /* this kernel cannot tell whether the name is in use; the file is not open, at least */
}

static bool clear(struct fuse_edge *e, const struct replay_name *name, size_t i, uint64_t moving) {
        errint_t r = -EAGAIN;
        while (r == -EAGAIN)
                r = try_to_clear(e, name, i, moving);
        return r == 0;
}

static void stop_telling(struct replay *r) {
        (void)pthread_mutex_lock(&r->lock);
        r->telling--;
        (void)pthread_cond_broadcast(&r->idle);
        (void)pthread_mutex_unlock(&r->lock);
}

errint_t fuse_replay_begin(struct fuse_edge *e, const struct replay_name *names, size_t n, bool patient, size_t *ret_busy) {
        struct replay *r = &e->replay;
        errint_t error = 0;

        PRE(n <= REPLAY_NAMES);
        (void)pthread_mutex_lock(&r->lock);
        PRE(!is_active(r));
        if (r->stopping) {
                (void)pthread_mutex_unlock(&r->lock);
                return -ESHUTDOWN;
        }
        hold(r, names, n, patient);
        r->telling++;
        atomic_store(&r->active, true);
        (void)pthread_mutex_unlock(&r->lock);
        for (size_t i = 0; i < n && error == 0; i++)
                if (!clear(e, &names[i], i, n == 2 && names[0].face == REPLAY_INODE ? names[0].ino : 0)) {
                        *ret_busy = i;
                        error = -EBUSY;
                }
        stop_telling(r);
        if (error < 0)
                (void)fuse_replay_end(e);
        return error;
}

uint64_t fuse_replay_stamp(struct fuse_edge *e) {
        return dentries_last_stamp(e->dentries);
}

void fuse_replay_placed(struct fuse_edge *e, uint64_t ino, uint64_t dir, const char *name, uint64_t stamp) {
        dentries_confirm(e->dentries, dentry_name(dir, name), ino, stamp);
}

void fuse_replay_drop(struct fuse_edge *e, uint64_t dir, const char *name) {
        const struct replay_name missing = {.dir = dir, .name = name, .len = strlen(name), .face = REPLAY_MISSING};
        size_t busy;
        if (fuse_replay_begin(e, &missing, 1, true, &busy) == 0)
                (void)fuse_replay_end(e); /* nothing was asked */
}

errint_t fuse_replay_end(struct fuse_edge *e) {
        struct replay *r = &e->replay;
        (void)pthread_mutex_lock(&r->lock);
        errint_t error = r->again ? -EAGAIN : r->answered || r->n == 0 ? 0 : -ECANCELED;
        uint64_t decoys[REPLAY_NAMES + 1];
        size_t n = 0;
        for (size_t i = 0; i < r->n; i++)
                if (is_decoy(r->names[i].ino))
                        decoys[n++] = r->names[i].ino;
        if (r->made)
                decoys[n++] = r->made;
        bool tells = e->prune && n > 0 && !r->stopping;
        r->telling += tells;
        r->n = 0;
        atomic_store(&r->active, false);
        (void)pthread_mutex_unlock(&r->lock);
        if (tells) {
                (void)notify_send_prune(e, decoys,
                                        n); /* else the next one to come by the name drops it, or the kernel when it needs room */
                stop_telling(r);
        }
        return error;
}

void replay_stop(struct fuse_edge *e) {
        struct replay *r = &e->replay;
        (void)pthread_mutex_lock(&r->lock);
        r->stopping = true;
        while (r->telling > 0)
                (void)pthread_cond_wait(&r->idle, &r->lock);
        (void)pthread_mutex_unlock(&r->lock);
}
