/* thread.c: see base/thread.h. */
#include "base/thread.h"

#include "base/waker.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#define OWN_BYTES (32u * 1024u) /* what a handler needs; the kernel's frame comes on top */

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_key_t key;
static bool usable; /* set within once */

static size_t page(void) {
        return (size_t)sysconf(_SC_PAGESIZE);
}

static size_t usable_bytes(void) {
        long frame = sysconf(_SC_MINSIGSTKSZ);
        return (OWN_BYTES + (size_t)MAX_OF(frame, 0) + page() - 1) / page() * page();
}

static void give_back(void *p) {
        (void)sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
        (void)munmap(p, page() + usable_bytes());
}

static void make_key(void) {
        usable = pthread_key_create(&key, give_back) == 0;
}

void altstack_set(void) {
        stack_t was = {0};

        (void)pthread_once(&once, make_key);
        if (!usable || sigaltstack(NULL, &was) < 0 || !(was.ss_flags & SS_DISABLE))
                return;
        char *p = mmap(NULL, page() + usable_bytes(), PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
        if (p == MAP_FAILED)
                return;
        (void)mprotect(p, page(), PROT_NONE); /* an overflow of this one, too, ends there */
        if (sigaltstack(&(stack_t){.ss_sp = p + page(), .ss_size = usable_bytes()}, NULL) < 0 ||
            pthread_setspecific(key, p) != 0)
                give_back(p);
}

/* Blocked, these would end the process without the program's handler. */
static const int own_faults[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP, SIGSYS};

struct start {
        const char *name;
        void *(*run)(void *arg);
        void *arg;
};

static void *begin(void *p) {
        const struct start s = *(struct start *)p;

        free(p);
        altstack_set();
        if (s.name)
                (void)prctl(PR_SET_NAME, s.name); /* only for display */
        return s.run(s.arg);
}

errint_t thread_start(const char *name, void *(*run)(void *arg), void *arg, pthread_t *ret) {
        struct start *s = NEW(struct start);
        pthread_t detached;
        sigset_t blocked, before;

        (void)sigfillset(&blocked); /* none of these calls can fail */
        for (size_t i = 0; i < ARRAY_LEN(own_faults); i++)
                (void)sigdelset(&blocked, own_faults[i]);
        (void)pthread_sigmask(SIG_BLOCK, &blocked, &before);
        *s = (struct start){name, run, arg};
        errint_t r = -pthread_create(ret ? ret : &detached, NULL, begin, s);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (r < 0)
                free(s);
        else if (!ret)
                (void)pthread_detach(detached); /* cannot fail for a new thread */
        return r;
}

errint_t thread_loop_start(struct thread_loop *l, const char *name, void *(*run)(void *),
                           void *arg) {
        errint_t r = l->running ? 0 : thread_start(name, run, arg, &l->thread);

        l->running = r == 0;
        return r;
}

void thread_loop_pause(struct thread_loop *l) {
        if (!l->running)
                return;
        l->ending = true;
        waker_wake(l->wake);
        (void)pthread_join(l->thread, NULL); /* it is joinable */
        l->ending = l->running = false;
}
