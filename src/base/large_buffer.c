/* large_buffer.c: see base/large_buffer.h. */
#include "base/large_buffer.h"

#include "base/base.h"
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#define LARGE_BYTES ((size_t)2 << 20) /* smaller buffers are worth using again */

void large_buffer_free(void *p) {
        const size_t size = malloc_usable_size(p);

        if (size > LARGE_BYTES) {
                const size_t page = (size_t)sysconf(_SC_PAGESIZE);
                const size_t skipped = page - (uintptr_t)p % page;
                const size_t whole_pages = (size - skipped) / page * page;
                (void)madvise((char *)p + skipped, whole_pages, MADV_DONTNEED); /* a hint */
        }
        free(p);
}
