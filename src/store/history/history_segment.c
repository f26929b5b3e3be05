/* history_segment.c: see history_segment.h. */
#include "history_segment.h"

#include "history_sql.h"

#include "base/hash.h"

/* 16 bits for each row of a full segment. About one lookup in a thousand passes in error. */
#define FILTER_WORDS  (SEGMENT_ROWS / 4)
#define BITS_PER_WORD 4u
#define BUFFER_MAX    16u       /* rows */
#define BUFFER_BYTES  (2 * KIB) /* and one more row */

const char *segments_path_of(const char *key, size_t len) {
        if (len <= SEGMENT_DIGITS || len >= SEGMENT_KEY_SIZE || memchr(key, '\0', len) ||
            key[SEGMENT_DIGITS] != '/')
                return nullptr;
        for (size_t i = 0; i < SEGMENT_DIGITS; i++)
                if (!strchr("0123456789abcdef", key[i]))
                        return nullptr;
        return key + SEGMENT_DIGITS;
}

static const char *key_of(uint32_t number, const char *path, char key[SEGMENT_KEY_SIZE]) {
        for (size_t i = SEGMENT_DIGITS; i-- > 0; number >>= 4)
                key[i] = "0123456789abcdef"[number & 15];
        (void)g_strlcpy(key + SEGMENT_DIGITS, path, LIMIT_PATH + 1); /* fits */
        return key;
}

static uint32_t number_of(const struct segment_row *row) {
        uint32_t number = 0;

        for (size_t i = 0; i < SEGMENT_DIGITS; i++)
                number = number << 4 | (uint32_t)g_ascii_xdigit_value(row->key[i]);
        return number;
}

static void bind_key(struct sql_query *q, uint32_t number, const char *path) {
        char key[SEGMENT_KEY_SIZE];

        (void)key_of(number, path, key);
        bind_bytes(q, key, strlen(key));
}

/* Checks the CRC, so that a damaged key cannot hide a row. */
static errint_t fetch_row(struct sql_query *q, struct segment_row **ret) {
        size_t key_len = 0, len = 0;
        const errint_t r = fetch(q);

        if (r < 0)
                return r;
        if (sqlite3_column_type(q->st, 0) != SQLITE_BLOB)
                return -EBADMSG;
        const char *key = column(q, 0, &key_len);
        const void *value = column(q, 1, &len);
        if (!segments_path_of(key, key_len) ||
            history_value_unseal(value, len, crc32c(0, key, key_len)).err < 0)
                return -EBADMSG;
        struct segment_row *row = xmalloc(sizeof(*row) + key_len + 1 + len);
        row->size = key_len + 1 + len;
        memcpy(row->key, key, key_len);
        row->key[key_len] = '\0';
        row->path = row->key + SEGMENT_DIGITS;
        row->value = memcpy(row->key + key_len + 1, value, len);
        row->len = len;
        *ret = row;
        return 0;
}

/* -ENOENT at the end of the segment. */
static errint_t fetch_own_row(struct sql_query *q, const struct segment *s,
                              struct segment_row **ret) {
        cleanup_free struct segment_row *row = nullptr;
        const errint_t r = fetch_row(q, &row);

        if (r < 0)
                return r;
        if (number_of(row) != s->number)
                return -ENOENT;
        *ret = steal_pointer(&row);
        return 0;
}

static errint_t row_beside(struct home *h, enum statement which, uint32_t number, const char *path,
                           struct segment_row **ret) {
        QUERY(q, h, which);

        bind_key(&q, number, path);
        return fetch_row(&q, ret);
}

static struct segment *segment_between(uint32_t number, const char *lowest, const char *highest) {
        struct segment *s = NEW(struct segment);

        s->number = number;
        s->lowest = g_strdup(lowest);
        s->highest = g_strdup(highest);
        return s;
}

struct segment *segment_new(uint32_t number, const char *first_path) {
        struct segment *s = segment_between(number, first_path, first_path);

        s->filter = xcalloc(FILTER_WORDS, sizeof(*s->filter));
        s->filter_words = FILTER_WORDS;
        return s;
}

errint_t segment_load(struct home *h, uint32_t number, struct segment **ret) {
        cleanup_free struct segment_row *first = nullptr, *last = nullptr;
        errint_t r = row_beside(h, NEXT_SEGMENTED, number, "", &first);

        if (r < 0)
                return r;
        const uint32_t found = number_of(first);
        r = row_beside(h, PREVIOUS_SEGMENTED, found, "0", &last); /* '0' follows '/' */
        if (r < 0)
                return r == -ENOENT ? -EBADMSG : r;
        if (found < number || number_of(last) != found)
                return -EBADMSG;
        *ret = segment_between(found, first->path, last->path);
        return 0;
}

static void drop_buffer(struct segment *s) {
        g_clear_pointer(&s->buffer, g_ptr_array_unref);
        g_clear_pointer(&s->read_from, g_free);
        s->is_exact = false;
}

void segment_end_pass(struct segment *s) {
        drop_buffer(s);
        g_clear_pointer(&s->bound, g_free);
}

void segment_free(void *segment) {
        struct segment *s = segment;

        segment_end_pass(s);
        free(s->filter);
        g_free(s->lowest);
        g_free(s->highest);
        free(s);
}

/* --- the filter */

/* A lookup tests the filters of all segments, so its bits lie in only two words. */
struct segment_probe segment_probe_of(const char *path) {
        const struct hash128 hash = hash128_of(path, strlen(path));
        struct segment_probe p = {};

        for (size_t i = 0; i < ARRAY_LEN(p.words); i++) {
                uint64_t bits = i == 0 ? hash.lo : hash.hi;
                for (unsigned k = 0; k < BITS_PER_WORD; k++, bits /= 64)
                        p.masks[i] |= UINT64_C(1) << bits % 64;
                p.words[i] = (size_t)(bits % FILTER_WORDS);
        }
        return p;
}

static void filter_add(uint64_t *filter, size_t words, const char *path) {
        const struct segment_probe p = segment_probe_of(path);

        for (size_t i = 0; i < ARRAY_LEN(p.words); i++)
                filter[p.words[i] & (words - 1)] |= p.masks[i];
}

/* Thinned segments can be many, so they get twice the bits per row. */
static size_t words_for(size_t rows) {
        size_t words = 2;

        while (words < FILTER_WORDS && words < rows / 2)
                words *= 2;
        return words;
}

errint_t segment_load_filter(struct home *h, struct segment *s, size_t capacity) {
        uint64_t full[FILTER_WORDS] = {};
        size_t rows = 0;

        if (s->filter && s->filter_words >= words_for(capacity))
                return 0;
        QUERY(q, h, NEXT_SEGMENTED);
        bind_key(&q, s->number, "");
        for (;; rows++) {
                cleanup_free struct segment_row *row = nullptr;
                const errint_t r = fetch_own_row(&q, s, &row);
                if (r == -ENOENT)
                        break;
                if (r < 0)
                        return r;
                filter_add(full, FILTER_WORDS, row->path);
        }
        free(s->filter);
        s->rows = rows;
        s->filter_words = words_for(MAX_OF(rows, capacity));
        s->filter = xcalloc(s->filter_words, sizeof(*s->filter));
        for (size_t i = 0; i < FILTER_WORDS; i++)
                s->filter[i & (s->filter_words - 1)] |= full[i];
        return 0;
}

/* --- single rows */

errint_t segment_get(struct home *h, const struct segment *s, const char *path,
                     struct history_entry *ret) {
        cleanup_free struct segment_row *row = nullptr;
        const errint_t r = row_beside(h, GET_SEGMENTED, s->number, path, &row);

        if (r < 0 || !ret)
                return r;
        return history_entry_decode(row->key, row->value, row->len, ret);
}

static void set_text(char **text, const char *value) {
        g_free(*text);
        *text = g_strdup(value);
}

errint_t segment_put(struct home *h, struct segment *s, const char *path,
                     const struct history_entry *x, bool is_new) {
        CLEANUP(enc_done) struct enc e;
        char key[SEGMENT_KEY_SIZE];
        QUERY(q, h, PUT_SEGMENTED);

        drop_buffer(s);
        enc_init(&e, HISTORY_VALUE_MAX);
        history_entry_encode(key_of(s->number, path, key), x, &e);
        bind_bytes(&q, key, strlen(key));
        bind_value(&q, &e);
        const errint_t r = run(&q);
        if (r < 0 || !is_new)
                return r;
        filter_add(s->filter, s->filter_words, path);
        s->rows++;
        if (strcmp(path, s->lowest) < 0)
                set_text(&s->lowest, path);
        if (strcmp(path, s->highest) > 0)
                set_text(&s->highest, path);
        return 0;
}

errint_t segment_delete(struct home *h, struct segment *s, const char *path) {
        QUERY(q, h, DELETE_SEGMENTED);

        drop_buffer(s);
        bind_key(&q, s->number, path);
        const errint_t r = run(&q);
        if (r < 0)
                return r;
        s->rows--;
        if (words_for(s->rows) <= s->filter_words / 4) /* the next lookup reads a smaller one */
                free(steal_pointer(&s->filter));
        return 0;
}

/* --- in the order of paths */

/* It reads twice as many rows as the last time. So a lookup reads one, and a pass needs few
 * searches. */
static errint_t fill_buffer(struct home *h, struct segment *s, const char *after) {
        g_autoptr(GPtrArray) rows = g_ptr_array_new_with_free_func(free);
        const guint wanted = s->buffer ? CLAMP(2 * s->buffer->len, 1, BUFFER_MAX) : 1;
        QUERY(q, h, NEXT_SEGMENTED);
        const char *previous = after;
        errint_t r = 0;

        bind_key(&q, s->number, after);
        for (size_t bytes = 0; rows->len < wanted && bytes < BUFFER_BYTES;) {
                struct segment_row *row = nullptr;
                r = fetch_own_row(&q, s, &row);
                if (r < 0)
                        break;
                g_ptr_array_add(rows, row);
                if (strcmp(row->path, previous) <= 0)
                        return -EBADMSG; /* a damaged page must not make a pass go round */
                previous = row->path;
                bytes += strlen(row->key) + row->len;
        }
        if (r < 0 && r != -ENOENT)
                return r;
        drop_buffer(s);
        s->buffer = g_steal_pointer(&rows);
        s->read_from = g_strdup(after);
        s->buffer_has_last = r == -ENOENT;
        return 0;
}

static const struct segment_row *buffered_above(const struct segment *s, const char *after) {
        for (guint i = 0; i < s->buffer->len; i++) {
                const struct segment_row *row = s->buffer->pdata[i];
                if (strcmp(row->path, after) > 0)
                        return row;
        }
        return nullptr;
}

errint_t segment_next(struct home *h, struct segment *s, const char *after,
                      const struct segment_row **ret) {
        if (strcmp(s->highest, after) <= 0)
                return -ENOENT;
        const bool covers = s->buffer && strcmp(s->read_from, after) <= 0;
        const struct segment_row *row = covers ? buffered_above(s, after) : nullptr;
        if (!row && !(covers && s->buffer_has_last)) {
                const errint_t r = fill_buffer(h, s, after);
                if (r < 0)
                        return r;
                row = buffered_above(s, after);
        }
        if (!row)
                return -ENOENT;
        *ret = row;
        return 0;
}
