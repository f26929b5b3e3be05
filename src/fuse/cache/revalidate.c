/* revalidate.c: see revalidate.h. */
#include "revalidate.h"

#include "base/proc.h"
#include "base/thread.h"
#include "own_mount.h"

#include <fcntl.h>
#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

#define THREADS_MAX 64u

enum step { STEP_OPENING, STEP_ARMED, STEP_REFUSED, STEP_PASSED };

struct revalidation {
        struct revalidator *owner;
        uint64_t dir;
        char name[LIMIT_NAME + 1];
        /* The rest is protected by the owner's lock. */
        unsigned refs;
        int32_t tid;
        int stat_fd; /* among the daemon's descriptors, so the thread itself cannot close it */
        enum step step;
        errint_t result;
};
struct revalidator {
        struct fuse_edge *edge;
        pthread_mutex_t lock;
        pthread_cond_t ended;
        GQueue running; /* protected by lock */
};

struct revalidator *revalidator_new(struct fuse_edge *e) {
        struct revalidator *r = NEW(struct revalidator);
        r->edge = e;
        (void)pthread_mutex_init(&r->lock, NULL);
        (void)pthread_cond_init(&r->ended, NULL);
        return r;
}

void revalidator_stop(struct revalidator *r) {
        (void)pthread_mutex_lock(&r->lock);
        while (r->running.head)
                (void)pthread_cond_wait(&r->ended, &r->lock);
        (void)pthread_mutex_unlock(&r->lock);
}

bool revalidator_is_busy(struct revalidator *r) {
        (void)pthread_mutex_lock(&r->lock);
        bool busy = r->running.head != NULL;
        (void)pthread_mutex_unlock(&r->lock);
        return busy;
}

void revalidator_free(struct revalidator *r) {
        (void)pthread_cond_destroy(&r->ended);
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
}

static void unref(struct revalidation *v) {
        if (--v->refs == 0)
                free(v);
}

errint_t open_in_mount_at(const struct fuse_edge *e, uint64_t ino, const char *inside, int *ret) {
        struct statx st;
        g_autofree char *path = g_strconcat(e->mountpoint, inside, NULL);
        cleanup_own_fd int fd = own_mount_open(path, O_PATH | O_NOFOLLOW);
        if (fd < 0)
                return fd;
        if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &st) < 0)
                return -errno;
        if (st.stx_ino != ino || st.stx_dev_major != e->mount.dev_major ||
            st.stx_dev_minor != e->mount.dev_minor)
                return -EXDEV; /* something is mounted over it */
        *ret = steal_fd(&fd);
        return 0;
}

errint_t open_in_mount(const struct fuse_edge *e, uint64_t ino, int *ret) {
        char inside[LIMIT_PATH];
        errint_t error = fs_path_now(e->config.fs, ino, inside, sizeof(inside));
        return error < 0 ? error : open_in_mount_at(e, ino, inside, ret);
}

static errint_t look_up(struct revalidation *v) {
        struct revalidator *r = v->owner;
        cleanup_own_fd int dir = -1;
        struct statx st;
        errint_t error = open_in_mount(r->edge, v->dir, &dir);
        if (error < 0)
                return error;
        (void)pthread_mutex_lock(&r->lock);
        v->step = STEP_ARMED;
        (void)pthread_mutex_unlock(&r->lock);
        int flags = AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC;
        return statx(dir, v->name, flags, 0, &st) == 0 || errno == ENOENT ? 0 : -errno;
}

static void *revalidation_main(void *arg) {
        struct revalidation *v = arg;
        struct revalidator *r = v->owner;
        int stat_fd = proc_state_open();
        (void)pthread_mutex_lock(&r->lock);
        v->tid = gettid();
        if (v->refs > 1) /* not released yet */
                v->stat_fd = steal_fd(&stat_fd);
        (void)pthread_mutex_unlock(&r->lock);
        cleanup_fdp_(&stat_fd);

        own_mount_drop_descriptors();
        errint_t error = look_up(v);

        (void)pthread_mutex_lock(&r->lock);
        if (v->result == -EINPROGRESS)
                v->result = error == 0 && v->step != STEP_PASSED ? -EAGAIN : error;
        (void)g_queue_remove(&r->running, v);
        unref(v);
        (void)pthread_cond_broadcast(&r->ended);
        (void)pthread_mutex_unlock(&r->lock);
        return NULL;
}

struct revalidation *revalidation_start(struct revalidator *r, struct dentry_name name) {
        struct revalidation *v = NEW(struct revalidation);
        *v = (struct revalidation){
                .owner = r, .dir = name.dir, .refs = 1, .stat_fd = -1, .result = -EAGAIN};
        memcpy(v->name, name.text, name.len);
        (void)pthread_mutex_lock(&r->lock);
        if (r->running.length < THREADS_MAX &&
            thread_start("revalidate", revalidation_main, v, NULL) == 0) {
                v->refs++;
                v->result = -EINPROGRESS;
                g_queue_push_tail(&r->running, v);
        }
        (void)pthread_mutex_unlock(&r->lock);
        return v;
}

/* A thread waits interruptibly for a reply, and uninterruptibly for a directory's lock. */
errint_t revalidation_result(struct revalidation *v) {
        (void)pthread_mutex_lock(&v->owner->lock);
        if (v->result == -EINPROGRESS && v->step == STEP_PASSED &&
            proc_state_read(v->stat_fd) == 'D')
                v->result = 0;
        errint_t result = v->result;
        (void)pthread_mutex_unlock(&v->owner->lock);
        return result;
}

void revalidation_release(struct revalidation *v) {
        if (!v)
                return;
        struct revalidator *r = v->owner;
        (void)pthread_mutex_lock(&r->lock);
        cleanup_fdp_(&v->stat_fd);
        unref(v);
        (void)pthread_mutex_unlock(&r->lock);
}

enum revalidator_answer revalidator_getattr(struct revalidator *r, int32_t pid, uint64_t dir) {
        enum revalidator_answer answer = REVALIDATOR_NOT_MINE;
        (void)pthread_mutex_lock(&r->lock);
        for (const GList *l = r->running.head; l && pid != 0; l = l->next) {
                struct revalidation *v = l->data;
                if (v->tid != pid)
                        continue;
                bool its_own = v->dir == dir && v->step != STEP_OPENING;
                answer = its_own && v->step == STEP_ARMED ? REVALIDATOR_ESTALE : REVALIDATOR_PASS;
                if (its_own)
                        v->step = v->step == STEP_ARMED ? STEP_REFUSED : STEP_PASSED;
        }
        (void)pthread_mutex_unlock(&r->lock);
        return answer;
}
