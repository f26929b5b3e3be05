/* heapfigures.c: for LD_PRELOAD: reports the figures of a daemon's allocator. It acts whenever the
 * daemon accepts a connection, so it needs no thread and keeps no descriptor.
 *
 * If /run/heap-figures exists and is empty, it gets four numbers: the bytes in use in the heap,
 * those free in it, those of blocks that are mapped on their own, and how many of all are zstd's.
 * If /run/heap-leak exists, it is removed, and as many bytes as it had are leaked. */
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ZSTD_STATIC_LINKING_ONLY /* for contexts with an allocator */
#include <zstd.h>

#define FIGURES     "/run/heap-figures"
#define LEAK        "/run/heap-leak"
#define CHUNK_BYTES 32 /* what the smallest allocation takes */

static _Atomic size_t zstd_bytes;

static void *counted_malloc(void *opaque, size_t size) {
        void *p = malloc(size);

        (void)opaque;
        zstd_bytes += malloc_usable_size(p);
        return p;
}

static void counted_free(void *opaque, void *p) {
        (void)opaque;
        zstd_bytes -= malloc_usable_size(p);
        free(p);
}

ZSTD_CCtx *ZSTD_createCCtx(void) {
        return ZSTD_createCCtx_advanced((ZSTD_customMem){counted_malloc, counted_free, NULL});
}

ZSTD_DCtx *ZSTD_createDCtx(void) {
        return ZSTD_createDCtx_advanced((ZSTD_customMem){counted_malloc, counted_free, NULL});
}

static void report(void) {
        struct stat st;

        if (stat(FIGURES, &st) < 0 || st.st_size > 0)
                return;
        const struct mallinfo2 m = mallinfo2();
        int fd = open(FIGURES, O_WRONLY | O_CLOEXEC);
        if (fd < 0)
                return;
        /* The test notices if the figures are missing. */
        (void)dprintf(fd, "%zu %zu %zu %zu\n", m.uordblks, m.fordblks, m.hblkhd,
                      (size_t)zstd_bytes);
        (void)close(fd);
}

/* In small pieces, which fill the heap's holes and so hardly show in the resident size. */
static void leak(void) {
        static void *volatile last;
        struct stat st;

        if (stat(LEAK, &st) < 0 || unlink(LEAK) < 0)
                return;
        for (off_t bytes = 0; bytes < st.st_size; bytes += CHUNK_BYTES) {
                void **piece = (void **)malloc(sizeof(*piece));
                if (!piece)
                        return;
                *piece = last;
                last = (void *)piece;
        }
}

int accept4(int fd, __SOCKADDR_ARG addr, socklen_t *restrict addr_len, int flags) {
        leak();
        report();
        return (int)syscall(SYS_accept4, fd, addr.__sockaddr__, addr_len, flags);
}
