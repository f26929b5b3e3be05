/* history_messages.c: see history_messages.h, and the trees of messages in store/history.h. */
#include "history_messages.h"

#include "core/txn_message.h"
#include "history_rows.h"
#include "history_sql.h"

#define MESSAGE_VERSION 1u

static gint by_position(gconstpointer a, gconstpointer b, gpointer) {
        return position_cmp(*(const struct position *)a, *(const struct position *)b);
}

GTree *history_messages_new(void) {
        return g_tree_new_full(by_position, nullptr, g_free, g_free);
}

void history_messages_add(GTree *messages, struct position pos, const char *text) {
        g_tree_replace(messages, g_memdup2(&pos, sizeof(pos)), g_strdup(text));
}

/* --- rows */

static void key_of(struct position pos, uint8_t key[MESSAGE_KEY_BYTES]) {
        const uint64_t big_endian[] = {GUINT64_TO_BE(pos.epoch), GUINT64_TO_BE(pos.seq)};

        memcpy(key, big_endian, MESSAGE_KEY_BYTES);
}

static struct position position_of(const void *key) {
        uint64_t big_endian[2];

        memcpy(big_endian, key, MESSAGE_KEY_BYTES);
        return (struct position){GUINT64_FROM_BE(big_endian[0]), GUINT64_FROM_BE(big_endian[1])};
}

void message_row_encode(struct position pos, const char *text, uint8_t key[MESSAGE_KEY_BYTES],
                        struct enc *value) {
        key_of(pos, key);
        enc_u32(value, 0);
        enc_u8(value, MESSAGE_VERSION);
        enc_text(value, text);
        history_value_seal(value, crc32c(0, key, MESSAGE_KEY_BYTES));
}

enum message_row message_row_decode(const struct history_raw_row *row, GTree *messages) {
        uint8_t key[MESSAGE_KEY_BYTES];

        if (row->key_len != sizeof(key) || row->len == 0)
                return MESSAGE_DAMAGED;
        g_autofree uint8_t *value = g_memdup2(row->value, row->len);
        memcpy(key, row->key, sizeof(key));
        const bool corrected = history_value_correct(key, sizeof(key), value, row->len);
        struct dec d = history_value_unseal(value, row->len, crc32c(0, key, sizeof(key)));
        if (dec_u8(&d) != MESSAGE_VERSION && d.err == 0)
                return MESSAGE_UNKNOWN;
        g_autofree char *text = dec_text(&d, TXN_MESSAGE_MAX);
        if (dec_finish(&d) < 0)
                return MESSAGE_DAMAGED;
        if (messages)
                history_messages_add(messages, position_of(key), text);
        return corrected ? MESSAGE_CORRECTED : MESSAGE_SOUND;
}

/* --- the table */

static void bind_position(struct sql_query *q, struct position pos) {
        uint8_t key[MESSAGE_KEY_BYTES];

        key_of(pos, key);
        bind_bytes(q, key, sizeof(key));
}

bool messages_have_table(struct home *h) {
        QUERY(has, h, HAS_MESSAGES);
        return fetch(&has) != -ENOENT;
}

errint_t messages_get(struct home *h, struct position after, GTree *messages) {
        errint_t r = 0;

        if (!messages_have_table(h))
                return 0;
        QUERY(q, h, NEXT_MESSAGES);
        bind_position(&q, after);
        while ((r = fetch(&q)) == 0) {
                struct history_raw_row row = {};
                row.key = column(&q, 0, &row.key_len);
                row.value = column(&q, 1, &row.len);
                if (message_row_decode(&row, messages) == MESSAGE_DAMAGED)
                        return -EBADMSG;
        }
        return r == -ENOENT ? 0 : r;
}

static errint_t put_one(struct home *h, struct position pos, const char *text) {
        CLEANUP(enc_done) struct enc value;
        uint8_t key[MESSAGE_KEY_BYTES];
        QUERY(q, h, PUT_MESSAGE);

        enc_init(&value, HISTORY_VALUE_MAX);
        message_row_encode(pos, text, key, &value);
        bind_bytes(&q, key, sizeof(key));
        bind_value(&q, &value);
        return run(&q);
}

errint_t messages_put(struct home *h, GTree *messages) {
        GTreeNode *at = messages ? g_tree_node_first(messages) : nullptr;
        errint_t r = 0;

        if (at && !messages_have_table(h))
                r = home_exec(h, "CREATE TABLE " MESSAGES_TABLE "(key BLOB PRIMARY KEY, data BLOB)"
                                 " WITHOUT ROWID");
        for (; r == 0 && at; at = g_tree_node_next(at))
                r = put_one(h, *(struct position *)g_tree_node_key(at), g_tree_node_value(at));
        return r;
}

/* --- pruning */

static errint_t run_for(struct home *h, enum statement which, struct position pos) {
        QUERY(q, h, which);

        bind_position(&q, pos);
        return run(&q);
}

/* -ENOENT: it has none. */
static errint_t find_message(struct home *h, struct position pos) {
        QUERY(q, h, FIND_MESSAGE);

        bind_position(&q, pos);
        return fetch(&q);
}

/* Likewise. */
static errint_t find_version(struct history_rows *rows, uint64_t end_id, struct position pos) {
        CLEANUP(history_row_done) struct history_row row = {};
        uint64_t id = 0;
        errint_t r = history_rows_find_position(rows, end_id, pos, &id);

        if (r < 0)
                return r;
        if (id == 0)
                return -ENOENT;
        r = history_rows_get(rows, id, &row);
        if (r == 0 && position_cmp(row.version.at.pos, pos) != 0)
                return -ENOENT;
        return r;
}

static errint_t delete_if_unused(struct history_rows *rows, uint64_t end_id, struct position pos) {
        errint_t r = find_message(rows->home, pos);

        if (r < 0)
                return r == -ENOENT ? 0 : r;
        r = find_version(rows, end_id, pos);
        return r == -ENOENT ? run_for(rows->home, DELETE_MESSAGE, pos) : r;
}

static void note_row(void *rows, const struct history_raw_row *row) {
        if (row->key_len == MESSAGE_KEY_BYTES)
                history_rows_note_position(rows, position_of(row->key));
}

errint_t messages_prune(struct history_rows *rows, const struct history_meta *meta, bool thorough) {
        if (!messages_have_table(rows->home))
                return 0;
        errint_t r = run_for(rows->home, DELETE_OLD_MESSAGES, meta->span.begin.pos);
        if (r == 0 && thorough)
                r = history_db_each(rows->home, MESSAGES_TABLE, false, note_row, rows);
        g_autoptr(GArray) noted = g_steal_pointer(&rows->noted);
        for (guint i = 0; r == 0 && noted && i < noted->len; i++)
                r = delete_if_unused(rows, meta->next_id, g_array_index(noted, struct position, i));
        return r;
}
