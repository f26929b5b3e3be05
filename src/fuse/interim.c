/* interim.c: see fuse/interim.h. */
#include "fuse/interim.h"

#include "base/io.h"
#include "base/proc.h"
#include "crash.h"
#include "edge.h"
#include "fs/crash.h"

#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define REQUEST_MAX   (EDGE_MAX_WRITE + EDGE_REQUEST_HEAD)
#define DROPPERS_MAX  16u  /* processes that drop pages */
#define BATCH_MAX     256u /* requests per call, so that the guardian keeps its time limit */
#define KILL_CHECK_MS 50

struct queued {
        struct fuse_in_header header;
        struct crash_record *record;
        bool interrupted;
};

struct fuse_interim {
        int connection, table;
        pid_t manager;
        bool exited;
        GHashTable *lost_handles;
        struct crash_table *queue;
        GArray *queued;
        struct fuse_in_header *request;
};

/* --- pages. Dropping one waits for a read or a writeback of it, hence for the next daemon. */

[[noreturn]] static void drop_next_pages(int connection, const GArray *inos,
                                         _Atomic unsigned *next) {
        (void)dup2(connection, STDIN_FILENO);
        (void)close_range(STDIN_FILENO + 1, UINT_MAX, 0); /* nobody waits for this process */
        for (unsigned i; (i = atomic_fetch_add(next, 1)) < inos->len;)
                crash_invalidate(STDIN_FILENO, g_array_index(inos, uint64_t, i), true);
        _exit(0);
}

static void drop_pages(int connection, const GArray *inos) {
        _Atomic unsigned *next = mmap(NULL, sizeof(*next), PROT_READ | PROT_WRITE,
                                      MAP_SHARED | MAP_ANONYMOUS, -1, 0);

        if (next == MAP_FAILED)
                return;
        for (unsigned i = 0; i < MIN_OF(DROPPERS_MAX, inos->len) && *next < inos->len; i++)
                if (fork() == 0)
                        drop_next_pages(connection, inos, next);
        (void)munmap((void *)next, sizeof(*next)); /* it was mapped just now */
}

static void read_handles(struct fuse_interim *i, const struct crash_view *v) {
        g_autoptr(GArray) inos = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        g_autoptr(GHashTable) seen = g_hash_table_new(g_direct_hash, g_direct_equal);
        struct fs_crashed_handle h;

        for (size_t at = 0; fs_next_crashed_handle(v, &at, &h);) {
                if (h.lost)
                        (void)g_hash_table_add(i->lost_handles, (gpointer)(uintptr_t)h.fh);
                if (g_hash_table_add(seen, (gpointer)(uintptr_t)h.ino))
                        (void)g_array_append_vals(inos, &h.ino, 1);
        }
        drop_pages(i->connection, inos);
}

struct fuse_interim *fuse_interim_begin(int connection, int table, pid_t manager) {
        CLEANUP(crash_view_done) struct crash_view v = {0};
        struct crash_table *queue = NULL;

        if (crash_view_open(table, &v) < 0 || v.incomplete || crash_table_new(&queue) < 0)
                return NULL;
        struct fuse_interim *i = NEW(struct fuse_interim);
        *i = (struct fuse_interim){.connection = connection,
                                   .table = table,
                                   .manager = manager,
                                   .lost_handles = g_hash_table_new(g_direct_hash, g_direct_equal),
                                   .queue = queue,
                                   .queued = g_array_new(FALSE, FALSE, sizeof(struct queued)),
                                   .request = xmalloc(REQUEST_MAX)};
        crash_expire_attributes(connection, &v);
        crash_fail_taken(connection, &v);
        read_handles(i, &v);
        return i;
}

int fuse_interim_queue_fd(const struct fuse_interim *i) {
        return crash_table_fd(i->queue);
}

/* --- requests */

static struct queued *queued_at(const struct fuse_interim *i, guint index) {
        return &g_array_index(i->queued, struct queued, index);
}

static void fail_queued(struct fuse_interim *i, guint index, errint_t error) {
        const struct queued *q = queued_at(i, index);

        crash_fail(i->connection, q->header.unique, q->header.opcode, error);
        crash_remove(i->queue, q->record);
        (void)g_array_remove_index_fast(i->queued, index);
}

static bool has_caller(const struct fuse_in_header *in) {
        return in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET &&
               in->opcode != FUSE_RELEASE && in->opcode != FUSE_RELEASEDIR;
}

/* The next daemon would wait for these, or they for it. One that asks the mount is not taking it
 * over: it has another run directory, or is older. */
static bool must_not_wait(const struct fuse_interim *i, pid_t thread) {
        static const char *const programs[] = {"coteried*", "pmxcfs", "mount",
                                               "mount.*",   "umount", "fusermount*"};
        char name[PROC_NAME_SIZE] = "";
        bool found = thread != 0 && thread == i->manager;

        (void)proc_name(proc_peek(thread).thread_group, name); /* else it is empty */
        for (size_t k = 0; k < ARRAY_LEN(programs) && !found; k++)
                found = g_pattern_match_simple(programs[k], name);
        return found;
}

static void enqueue(struct fuse_interim *i, const struct fuse_in_header *in) {
        struct queued q = {.header = *in};

        if (in->len <= UINT16_MAX)
                q.record = crash_add(i->queue, CRASH_QUEUED, 0,
                                     &(struct crash_item){.text = in, .len = in->len});
        if (!q.record)
                crash_fail(i->connection, in->unique, in->opcode, -ECONNABORTED);
        else if (has_caller(in))
                (void)g_array_append_vals(i->queued, &q, 1);
}

/* The kernel does not tell the next daemon again, so a wait for a lock has to end here. */
static void interrupt(struct fuse_interim *i, uint64_t unique) {
        for (guint k = 0; k < i->queued->len; k++) {
                struct queued *q = queued_at(i, k);
                q->interrupted |= q->header.unique == unique;
                if (q->interrupted && q->header.opcode == FUSE_SETLKW) {
                        fail_queued(i, k, -EINTR);
                        return;
                }
        }
}

static void take(struct fuse_interim *i, const struct fuse_in_header *in) {
        uint64_t first = 0; /* a FLUSH's handle; the request that an INTERRUPT is about */

        memcpy(&first, in + 1, sizeof(first));
        if (in->opcode == FUSE_FLUSH) {
                bool lost = g_hash_table_contains(i->lost_handles, (gpointer)(uintptr_t)first);
                crash_fail(i->connection, in->unique, in->opcode, lost ? -EIO : 0);
        } else if (in->opcode == FUSE_WRITE) { /* every handle that can write is lost */
                crash_fail(i->connection, in->unique, in->opcode, -EIO);
        } else if (in->opcode == FUSE_INTERRUPT) {
                interrupt(i, first);
        } else if (has_caller(in) && must_not_wait(i, (pid_t)in->pid)) {
                crash_fail(i->connection, in->unique, in->opcode, -ENOTCONN);
        } else {
                enqueue(i, in);
        }
}

static void take_all(struct fuse_interim *i) {
        int flags = fcntl(i->connection, F_GETFL);

        if (flags < 0 || fcntl(i->connection, F_SETFL, flags | O_NONBLOCK) < 0)
                return;
        for (unsigned n = 0; n < BATCH_MAX && read(i->connection, i->request, REQUEST_MAX) > 0; n++)
                take(i, i->request);
        (void)fcntl(i->connection, F_SETFL, flags); /* it worked a moment ago */
}

int fuse_interim_serve(struct fuse_interim *i, bool exited) {
        CLEANUP(crash_view_done) struct crash_view v = {0};
        int due_ms = -1;

        if (!i->exited && crash_view_open(i->table, &v) == 0)
                crash_fail_taken(i->connection, &v);
        i->exited = exited;
        take_all(i);
        for (guint k = i->queued->len; k-- > 0;) {
                if (!queued_at(i, k)->interrupted)
                        continue;
                if (proc_peek((pid_t)queued_at(i, k)->header.pid).killed)
                        fail_queued(i, k, -EINTR);
                else
                        due_ms = KILL_CHECK_MS;
        }
        return due_ms;
}

void fuse_interim_retry(struct fuse_interim *i) {
        while (i->queued->len > 0)
                fail_queued(i, i->queued->len - 1, -ESTALE);
}
