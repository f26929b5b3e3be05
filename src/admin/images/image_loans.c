/* image_loans.c: see image_loans.h. */
#include "image_loans.h"

#include "core/sparse.h"

#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOANS_MAX                                                                                  \
        4u /* each keeps the records of all inodes, and content that has changed since             \
            */
#define PIECE (64 * KIB)

struct loan {
        struct image *image; /* NULL: unused */
        uint64_t token;
        int pidfd;
};

struct image_loans {
        struct loan loans[LOANS_MAX];
};

static void drop(struct loan *loan) {
        if (!loan->image)
                return;
        image_free(steal_pointer(&loan->image));
        (void)close(loan->pidfd); /* nothing was written */
}

struct image_loans *image_loans_new(void) {
        return NEW(struct image_loans);
}

void image_loans_free(struct image_loans *l) {
        for (size_t i = 0; l && i < LOANS_MAX; i++)
                drop(&l->loans[i]);
        free(l);
}

errint_t image_loans_add(struct image_loans *l, struct image **image, uint64_t token, int32_t pid) {
        (void)image_loans_expire(l);
        for (size_t i = 0; i < LOANS_MAX; i++) {
                if (l->loans[i].image)
                        continue;
                int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
                if (pidfd < 0)
                        return -errno;
                image_skip_files(*image);
                l->loans[i] = (struct loan){steal_pointer(image), token, pidfd};
                return 0;
        }
        return -EBUSY;
}

struct image *image_loans_find(const struct image_loans *l, uint64_t token) {
        for (size_t i = 0; i < LOANS_MAX; i++)
                if (l->loans[i].image && l->loans[i].token == token)
                        return l->loans[i].image;
        return NULL;
}

void image_loans_end(struct image_loans *l, uint64_t token) {
        for (size_t i = 0; i < LOANS_MAX; i++)
                if (l->loans[i].token == token)
                        drop(&l->loans[i]);
}

bool image_loans_expire(struct image_loans *l) {
        bool left = false;
        for (size_t i = 0; i < LOANS_MAX; i++) {
                struct pollfd died = {.fd = l->loans[i].pidfd, .events = POLLIN};
                if (l->loans[i].image && poll(&died, 1, 0) > 0)
                        drop(&l->loans[i]);
                left = left || l->loans[i].image;
        }
        return left;
}

static void read_file(const struct blob *content, uint64_t ino, uint64_t at, struct enc *e,
                      size_t enough) {
        uint8_t bytes[PIECE];
        while (at < blob_size(content) && e->len < enough && e->err == 0) {
                struct extent x = sparse_next(content, at);
                size_t n = blob_read(content, x.offset, bytes, (size_t)MIN_OF(x.length, PIECE));
                enc_varint(e, ino);
                enc_varint(e, x.offset);
                enc_bytes(e, bytes, n);
                at = x.offset + n;
        }
}

errint_t image_loans_read(const struct image *image, const char *offset, const char *inodes,
                          struct enc *e, size_t enough) {
        char *end = NULL;
        uint64_t at = strtoull(offset, &end, 16);
        if (end == offset || *end != '\0')
                return -EINVAL;
        for (const char *p = inodes; e->len < enough && e->err == 0; p = end + 1, at = 0) {
                uint64_t ino = strtoull(p, &end, 16);
                const struct blob *content = image_content(image, ino);
                if (at >= blob_size(content) || (*end != ',' && *end != '\0'))
                        return -EINVAL;
                read_file(content, ino, at, e, enough);
                if (*end == '\0')
                        break;
        }
        return e->err;
}
