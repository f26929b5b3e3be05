/* crash_table.c: see base/crash_table.h. The file grows by chunks that are mapped one by one, so
 * records never move. A removed record keeps its size, and is used again for one of that size. */
#include "base/crash_table.h"

#include "base/codec.h"

#include <fcntl.h>
#include <glib.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC         "CoterieC"
#define HEADER_SIZE   16u
#define INCOMPLETE_AT 12u
#define WORD          sizeof(uint64_t)
#define CHUNK_SIZE    ((size_t)256 << 10)
#define SIZE_CLASSES  64u /* records of more words than this are rare, and are not used again */

struct crash_record {
        _Atomic uint64_t head;
        _Atomic uint64_t words[]; /* no COUNTED_BY: their number is a bit field of `head` */
};

struct crash_table {
        int fd;
        bool in_file;
        pthread_mutex_t lock; /* guards the rest */
        GPtrArray *chunks;
        size_t used; /* of the last chunk */
        GPtrArray *removed[SIZE_CLASSES];
};

struct head {
        unsigned kind;
        size_t n_words, len, size;
};

static struct head head_decode(uint64_t stored) {
        uint64_t v = le64toh(stored);

        return (struct head){.kind = v & 0xff,
                             .n_words = v >> 8 & 0xff,
                             .len = v >> 16 & 0xffff,
                             .size = v >> 32};
}

static void head_store(struct crash_record *r, struct head h) {
        uint64_t v = h.kind | h.n_words << 8 | h.len << 16 | (uint64_t)h.size << 32;

        atomic_store_explicit(&r->head, htole64(v), memory_order_release);
}

/* --- writing */

static errint_t grow(struct crash_table *t) {
        size_t offset = t->chunks->len * CHUNK_SIZE;
        struct rlimit limit;

        if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && offset + CHUNK_SIZE > limit.rlim_cur)
                return -EFBIG; /* ftruncate would raise SIGXFSZ */
        if (ftruncate(t->fd, (off_t)(offset + CHUNK_SIZE)) < 0)
                return -errno;
        /* A store into a hole would raise SIGBUS on a full filesystem. */
        int error = t->in_file ? posix_fallocate(t->fd, (off_t)offset, CHUNK_SIZE) : 0;
        if (error != 0)
                return -error;
        void *chunk =
                mmap(NULL, CHUNK_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, t->fd, (off_t)offset);
        if (chunk == MAP_FAILED)
                return -errno;
        g_ptr_array_add(t->chunks, chunk);
        t->used = 0;
        return 0;
}

static void unmap_chunk(gpointer chunk) {
        (void)munmap(chunk, CHUNK_SIZE); /* a whole mapping: cannot fail */
}

/* Takes the result of the call that opened the file. */
static errint_t table_new(int fd, bool in_file, struct crash_table **ret) {
        if (fd < 0)
                return -errno;
        struct crash_table *t = NEW(struct crash_table);
        t->fd = fd;
        t->in_file = in_file;
        t->chunks = g_ptr_array_new_with_free_func(unmap_chunk);
        (void)pthread_mutex_init(&t->lock, NULL);
        for (size_t i = 0; i < SIZE_CLASSES; i++)
                t->removed[i] = g_ptr_array_new();
        errint_t error = grow(t);
        if (error < 0) {
                crash_table_free(t);
                return error;
        }
        uint8_t *header = t->chunks->pdata[0];
        memcpy(header, MAGIC, WORD);
        le_put(header + WORD, CRASH_TABLE_VERSION, 4);
        t->used = HEADER_SIZE;
        *ret = t;
        return 0;
}

errint_t crash_table_new(struct crash_table **ret) {
        return table_new(memfd_create("coterie-crash-table", MFD_CLOEXEC), false, ret);
}

errint_t crash_table_create(const char *path, struct crash_table **ret) {
        return table_new(open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600), true, ret);
}

void crash_table_free(struct crash_table *t) {
        if (!t)
                return;
        for (size_t i = 0; i < SIZE_CLASSES; i++)
                g_ptr_array_unref(t->removed[i]);
        g_ptr_array_unref(t->chunks);
        (void)pthread_mutex_destroy(&t->lock);
        cleanup_fdp_(&t->fd);
        free(t);
}

int crash_table_fd(const struct crash_table *t) {
        return t->fd;
}

/* A free record at the end. It has its size at once, so that a reader gets past it. */
static struct crash_record *append(struct crash_table *t, size_t size) {
        void *at = (uint8_t *)t->chunks->pdata[t->chunks->len - 1] + t->used;

        head_store(at, (struct head){.kind = CRASH_FREE, .size = size});
        t->used += size;
        return at;
}

static struct crash_record *allocate(struct crash_table *t, size_t size) {
        GPtrArray *removed = size / WORD < SIZE_CLASSES ? t->removed[size / WORD] : NULL;

        if (removed && removed->len > 0)
                return g_ptr_array_steal_index_fast(removed, removed->len - 1);
        if (size <= CHUNK_SIZE - t->used)
                return append(t, size);
        if (t->used < CHUNK_SIZE)
                (void)append(t, CHUNK_SIZE - t->used); /* padding */
        if (grow(t) == 0)
                return append(t, size);
        le_put((uint8_t *)t->chunks->pdata[0] + INCOMPLETE_AT, 1, 4);
        return NULL;
}

struct crash_record *crash_add(struct crash_table *t, enum crash_kind kind, size_t n_words,
                               const struct crash_item *item) {
        if (!t)
                return NULL;
        PRE(n_words <= CRASH_WORDS_MAX && item->len <= UINT16_MAX);
        const struct head head = {.kind = kind,
                                  .n_words = n_words,
                                  .len = item->len,
                                  .size = WORD * (1 + n_words + ((item->len + WORD - 1) / WORD))};
        (void)pthread_mutex_lock(&t->lock);
        struct crash_record *r = allocate(t, head.size);
        (void)pthread_mutex_unlock(&t->lock);
        if (!r)
                return NULL;
        for (size_t i = 0; i < n_words; i++)
                crash_set(r, i, item->words[i]);
        if (item->len > 0)
                memcpy((uint8_t *)r + (WORD * (1 + n_words)), item->text, item->len);
        head_store(r, head);
        return r;
}

void crash_remove(struct crash_table *t, struct crash_record *r) {
        if (!t || !r)
                return;
        size_t size = head_decode(atomic_load_explicit(&r->head, memory_order_relaxed)).size;
        head_store(r, (struct head){.kind = CRASH_FREE, .size = size});
        if (size / WORD >= SIZE_CLASSES)
                return;
        (void)pthread_mutex_lock(&t->lock);
        g_ptr_array_add(t->removed[size / WORD], r);
        (void)pthread_mutex_unlock(&t->lock);
}

void crash_set(struct crash_record *r, size_t word, uint64_t value) {
        if (r)
                atomic_store_explicit(&r->words[word], htole64(value), memory_order_release);
}

void *crash_text(struct crash_record *r) {
        return (uint8_t *)r + (WORD * (1 + head_decode(atomic_load(&r->head)).n_words));
}

/* --- reading */

static uint64_t load(const uint8_t *at) {
        uint64_t stored;

        memcpy(&stored, at, sizeof(stored));
        return stored;
}

/* 1: there is a record at this offset; 0: the table ends there; -EBADMSG. */
static int record_at(const struct crash_view *v, size_t offset, struct head *ret) {
        if (v->size - offset < WORD)
                return 0;
        struct head h = head_decode(load(v->bytes + offset));
        if (h.size == 0)
                return 0;
        if (h.size % WORD != 0 || h.size > v->size - offset ||
            (WORD * (1 + h.n_words)) + h.len > h.size)
                return -EBADMSG;
        *ret = h;
        return 1;
}

errint_t crash_view_parse(const void *p, size_t n, struct crash_view *ret) {
        struct crash_view v = {.bytes = p, .size = n};
        struct head h = {0};
        int found = 1;

        if (n < HEADER_SIZE || memcmp(p, MAGIC, WORD) != 0)
                return -EBADMSG;
        uint64_t header = le64toh(load(v.bytes + WORD));
        if ((uint32_t)header != CRASH_TABLE_VERSION)
                return -EPROTONOSUPPORT;
        v.incomplete = header >> 32 != 0;
        for (size_t offset = HEADER_SIZE; found > 0; offset += h.size)
                found = record_at(&v, offset, &h);
        if (found == 0)
                *ret = v;
        return found;
}

errint_t crash_view_open(int fd, struct crash_view *ret) {
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        void *map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
        if (map == MAP_FAILED)
                return -errno;
        errint_t error = crash_view_parse(map, (size_t)st.st_size, ret);
        if (error < 0)
                (void)munmap(map, (size_t)st.st_size); /* it was mapped just now */
        else
                ret->mapped = true;
        return error;
}

void crash_view_done(struct crash_view *v) {
        if (v->mapped)
                (void)munmap((void *)(uintptr_t)v->bytes, v->size); /* cannot fail */
        *v = (struct crash_view){0};
}

bool crash_next(const struct crash_view *v, enum crash_kind kind, size_t *cursor,
                struct crash_item *ret) {
        struct head h;

        *cursor = MAX_OF(*cursor, (size_t)HEADER_SIZE);
        while (record_at(v, *cursor, &h) > 0) {
                const uint8_t *words = v->bytes + *cursor + WORD;
                *cursor += h.size;
                if (h.kind != kind)
                        continue;
                *ret = (struct crash_item){.text = words + (WORD * h.n_words), .len = h.len};
                for (size_t i = 0; i < MIN_OF(h.n_words, (size_t)CRASH_WORDS_MAX); i++)
                        ret->words[i] = le64toh(load(words + (WORD * i)));
                return true;
        }
        return false;
}
