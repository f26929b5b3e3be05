/* home_holes.c: see home_holes.h. */
#include "home_holes.h"

#include "home.h"

#include <glib.h>

#define HEADER_FIRST_TRUNK 8u /* in words of the first page */
#define HEADER_FREE_COUNT  9u
#define PAGE_WORDS         (HOME_PAGE_SIZE / 4)
#define BLOCK_PAGES        (4096u / HOME_PAGE_SIZE) /* a smaller hole frees nothing */

enum page_use { PAGE_USED, PAGE_TRUNK, PAGE_FREE };

static errint_t read_page(struct disk_file *f, uint32_t number, uint32_t words[PAGE_WORDS]) {
        size_t n = 0;
        errint_t r =
                disk_pread(f, words, HOME_PAGE_SIZE, (uint64_t)(number - 1) * HOME_PAGE_SIZE, &n);

        if (r < 0)
                return r;
        if (n != HOME_PAGE_SIZE)
                return -EBADMSG;
        for (size_t i = 0; i < PAGE_WORDS; i++)
                words[i] = GUINT32_FROM_BE(words[i]);
        return 0;
}

/* Pages count from 1. False: the list is damaged. */
static bool mark(GByteArray *uses, uint32_t number, enum page_use use) {
        if (number < 2 || number > uses->len || uses->data[number - 1] != PAGE_USED)
                return false;
        uses->data[number - 1] = (uint8_t)use;
        return true;
}

static errint_t find_free(struct disk_file *f, uint64_t file_size, GByteArray *uses) {
        uint32_t words[PAGE_WORDS];
        errint_t r = read_page(f, 1, words);

        if (r < 0)
                return r;
        uint32_t left = words[HEADER_FREE_COUNT];
        g_byte_array_set_size(uses, (guint)(file_size / HOME_PAGE_SIZE));
        memset(uses->data, PAGE_USED, uses->len);
        for (uint32_t trunk = words[HEADER_FIRST_TRUNK]; trunk != 0; trunk = words[0]) {
                if (!mark(uses, trunk, PAGE_TRUNK))
                        return -EBADMSG;
                r = read_page(f, trunk, words);
                if (r < 0)
                        return r;
                const uint32_t count = words[1];
                if (count > PAGE_WORDS - 2)
                        return -EBADMSG;
                for (uint32_t i = 0; i < count; i++)
                        if (!mark(uses, words[2 + i], PAGE_FREE))
                                return -EBADMSG;
                left -= 1 + count;
        }
        return left == 0 ? 0 : -EBADMSG;
}

uint64_t home_punch_free_pages(struct disk_file *f) {
        g_autoptr(GByteArray) uses = g_byte_array_new();
        uint64_t size = 0, punched = 0;

        if (f->ops->size(f, &size) < 0 || find_free(f, size, uses) < 0)
                return 0;
        for (uint64_t from = 0, to = 0; from < uses->len; from = to + BLOCK_PAGES) {
                for (to = from; to < uses->len && uses->data[to] == PAGE_FREE;)
                        to++;
                to -= to % BLOCK_PAGES;
                const uint64_t bytes = (to - from) * HOME_PAGE_SIZE;
                if (bytes > 0 && f->ops->punch(f, from * HOME_PAGE_SIZE, bytes) < 0)
                        break; /* not every filesystem can */
                punched += bytes;
        }
        return punched;
}
