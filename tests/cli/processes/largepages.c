/* largepages.c: preloaded, it makes the memory calls behave as with pages of COTERIE_PAGE bytes.
 *
 * An address or offset within a page, which such a kernel refuses, aborts the process. So does
 * discarding a part of a page, where it would zero the rest too. Each discard appends a byte to
 * the file COTERIE_PAGE_LOG. getpagesize(3) is left alone: libfuse uses it to agree on the size of
 * requests with the real kernel. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The C library's headers name the parameters with reserved identifiers. */
/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name, performance-no-int-to-ptr) */

static size_t page(void) {
        const char *text = getenv("COTERIE_PAGE");
        const size_t size = text ? strtoul(text, NULL, 10) : 0;

        if (size == 0)
                abort();
        return size;
}

static size_t whole(size_t n) {
        return (n + page() - 1) / page() * page();
}

static void require_aligned(uintptr_t n) {
        if (n % page() != 0)
                abort();
}

long sysconf(int name) {
        long (*real)(int) = NULL;
        void *symbol = dlsym(RTLD_NEXT, "sysconf");

        memcpy(&real, &symbol, sizeof(real));
        return name == _SC_PAGESIZE ? (long)page() : real(name);
}

/* With 64-bit offsets, the header makes this mmap64. */
void *mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset) {
        require_aligned((uintptr_t)at | (uintptr_t)offset);
        if (flags & MAP_FIXED)
                return (void *)syscall(SYS_mmap, at, whole(len), protection, flags, fd, offset);
        const long room = syscall(SYS_mmap, NULL, whole(len) + page(), PROT_NONE,
                                  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (room == -1)
                return MAP_FAILED;
        return (void *)syscall(SYS_mmap, whole((size_t)room), whole(len), protection,
                               flags | MAP_FIXED, fd, offset);
}

int munmap(void *at, size_t len) {
        require_aligned((uintptr_t)at);
        return (int)syscall(SYS_munmap, at, whole(len));
}

void *mremap(void *at, size_t old, size_t len, int flags, ...) {
        void *to = mmap(NULL, len, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

        require_aligned((uintptr_t)at);
        return to == MAP_FAILED ? to
                                : (void *)syscall(SYS_mremap, at, whole(old), whole(len),
                                                  flags | MREMAP_FIXED, to);
}

int mprotect(void *at, size_t len, int protection) {
        require_aligned((uintptr_t)at);
        return (int)syscall(SYS_mprotect, at, whole(len), protection);
}

int madvise(void *at, size_t len, int advice) {
        const char *log = getenv("COTERIE_PAGE_LOG");

        require_aligned((uintptr_t)at | (advice == MADV_DONTNEED ? len : 0));
        if (advice == MADV_DONTNEED && log) {
                const int fd = open(log, O_WRONLY | O_APPEND | O_CLOEXEC);
                if (fd < 0 || write(fd, "x", 1) != 1 || close(fd) < 0)
                        abort();
        }
        return (int)syscall(SYS_madvise, at, whole(len), advice);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name, performance-no-int-to-ptr) */
