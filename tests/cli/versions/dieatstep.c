/* dieatstep.c: preloaded into `coterie`, kills it when it has made DIE_AFTER_STEPS changes to the
 * tree and begins another. A change is a rename, a link, or a transaction, which needs a memfd. */
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags);
int memfd_create(const char *name, unsigned flags);

static void step(void) {
        static long made;
        const char *allowed = getenv("DIE_AFTER_STEPS");

        if (allowed && made++ == strtol(allowed, NULL, 10))
                (void)raise(SIGKILL);
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags) {
        step();
        return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);
}

int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags) {
        step();
        return (int)syscall(SYS_linkat, from_dir, from, to_dir, to, flags);
}

int memfd_create(const char *name, unsigned flags) {
        step();
        return (int)syscall(SYS_memfd_create, name, flags);
}
