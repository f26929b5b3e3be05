/* watermark.c: see engine/watermark.h. */
#include "engine/watermark.h"

#include "base/log.h"
#include <endian.h>
#include <fcntl.h>
#include <glib.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>

#define WATERMARK_VERSION UINT64_C(1)

/* Little-endian. */
struct watermark_file {
        _Atomic uint64_t owner, promised, seq;
};

static_assert(sizeof(struct watermark_file) == WATERMARK_SIZE, "the layout is fixed");

static uint64_t owner_of(const uint8_t cluster_id[16]) {
        return htole64((uint64_t)crc32c(0, cluster_id, 16) << 32 | WATERMARK_VERSION);
}

struct watermark_file *watermark_open(const char *run_dir) {
        g_autofree char *path = g_build_filename(run_dir, "watermark", NULL);
        cleanup_fd int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        const size_t size = sizeof(struct watermark_file);
        /* A store into a hole would raise SIGBUS on a full filesystem. */
        int error = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)size);
        void *p = error ? MAP_FAILED : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

        if (p != MAP_FAILED)
                return p;
        log_warning("cannot write %s: %s; after a crash this node may wait for the others", path,
                    strerror(error ? error : errno));
        (void)unlink(path); /* it would fall behind */
        return NULL;
}

void watermark_close(struct watermark_file *w) {
        if (w)
                (void)munmap(w, sizeof(*w)); /* it is mapped */
}

bool watermark_get(const struct watermark_file *w, const uint8_t cluster_id[16],
                   struct watermark *ret) {
        if (!w || atomic_load(&w->owner) != owner_of(cluster_id))
                return false;
        *ret = (struct watermark){.promised = le64toh(atomic_load(&w->promised)),
                                  .seq = le64toh(atomic_load(&w->seq))};
        return true;
}

void watermark_set_cluster(struct watermark_file *w, const uint8_t cluster_id[16]) {
        if (w)
                atomic_store(&w->owner, owner_of(cluster_id));
}

void watermark_set_promised(struct watermark_file *w, uint64_t promised) {
        if (w)
                atomic_store(&w->promised, htole64(promised));
}

void watermark_set_seq(struct watermark_file *w, uint64_t seq) {
        if (w)
                atomic_store_explicit(&w->seq, htole64(seq), memory_order_release);
}
