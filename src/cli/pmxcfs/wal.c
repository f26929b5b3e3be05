/* wal.c: see wal.h. */
#include "wal.h"

#include "base/io.h"

#include <glib.h>
#include <string.h>

#define MAGIC    0x377f0682u /* plus 1 if the checksums read big-endian words */
#define PAGE_MIN 512u
#define PAGE_MAX 65536u

/* Offsets and sizes */
enum { HEADER_PAGE_SIZE = 8, HEADER_SALT = 16, HEADER_SUM = 24, HEADER_SIZE = 32 };
enum { FRAME_COMMIT = 4, FRAME_SALT = 8, FRAME_SUM = 16, FRAME_PAGE = 24, SALT_SIZE = 8 };

struct checksum {
        bool big_endian;
        uint32_t a, b;
};

static uint32_t word(const uint8_t *p, bool big_endian) {
        uint32_t w = 0;

        memcpy(&w, p, sizeof(w));
        return big_endian ? GUINT32_FROM_BE(w) : GUINT32_FROM_LE(w);
}

static void checksum_add(struct checksum *c, const uint8_t *p, size_t n) {
        for (size_t i = 0; i + 8 <= n; i += 8) {
                c->a += word(p + i, c->big_endian) + c->b;
                c->b += word(p + i + 4, c->big_endian) + c->a;
        }
}

static bool checksum_is(const struct checksum *c, const uint8_t *p) {
        return c->a == word(p, true) && c->b == word(p + 4, true);
}

/* SQLite stops after the last commit before the first invalid frame. Frames with another salt are
 * left over from before the last checkpoint, and mean nothing. */
static const char *frames_damage(int fd, const uint8_t *salt, size_t page, struct checksum sum,
                                 bool in_use) {
        size_t size = FRAME_PAGE + page;
        g_autofree uint8_t *frame = g_malloc(size);
        bool valid = true, uncommitted = false;
        size_t n = 0;
        errint_t r = 0;

        while ((r = io_read_all(fd, frame, size, &n)) == 0 && n == size) {
                bool current = memcmp(frame + FRAME_SALT, salt, SALT_SIZE) == 0;
                checksum_add(&sum, frame, FRAME_SALT);
                checksum_add(&sum, frame + FRAME_PAGE, page);
                valid = valid && current && checksum_is(&sum, frame + FRAME_SUM);
                if (current && !valid)
                        return "is damaged";
                if (current)
                        uncommitted = word(frame + FRAME_COMMIT, true) == 0;
        }
        if (r < 0)
                return "cannot be read";
        if (in_use)
                return NULL;
        if (n > 0)
                return "ends within a frame";
        return uncommitted ? "ends within a transaction" : NULL;
}

const char *wal_damage(const char *path, bool in_use) {
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);
        uint8_t header[HEADER_SIZE] = {0};
        size_t n = 0;

        if (fd < 0 || io_read_all(fd, header, sizeof(header), &n) < 0)
                return errno == ENOENT ? NULL : "cannot be read";
        if (n == 0)
                return NULL;
        uint32_t magic = word(header, true), page = word(header + HEADER_PAGE_SIZE, true);
        struct checksum sum = {.big_endian = magic & 1};
        checksum_add(&sum, header, HEADER_SUM);
        if (n != HEADER_SIZE || (magic & ~1u) != MAGIC || page < PAGE_MIN || page > PAGE_MAX ||
            !checksum_is(&sum, header + HEADER_SUM))
                return "has a damaged header";
        return frames_damage(fd, header + HEADER_SALT, page, sum, in_use);
}
