/* history_probe.c: see history_probe.h. */
#include "history_probe.h"
#include "history/history_messages.h"

#include "history/history_db.h"
#include "history/history_segments.h"

#include "base/hash.h"

struct probe {
        bool (*is_sound)(struct probe *p, const struct history_raw_row *row);
        history_place_fn see_place;
        void *ctx;
        bool failed;
        uint64_t refs;
        /* The versions add to each balance, and one other table subtracts the same. */
        uint64_t named, placed, indexed;
        struct history_entry entry; /* scratch */
};

static uint64_t weight(uint64_t id, uint64_t ino) {
        const uint64_t both[] = {id, ino};

        return hash128_of(both, sizeof(both)).lo;
}

static bool entry_is_sound(struct probe *p, const struct history_raw_row *row) {
        g_autofree char *key = g_strndup(row->key, row->key_len);

        if (strlen(key) != row->key_len ||
            history_entry_decode(key, row->value, row->len, &p->entry) < 0)
                return false;
        for (size_t i = 0; i < p->entry.n; i++)
                p->named -= weight(p->entry.refs[i].id, 0);
        p->refs += p->entry.n;
        return true;
}

static bool path_is_sound(struct probe *p, const struct history_raw_row *row) {
        struct history_meta meta;

        if (row->key_len == 0)
                return history_meta_decode(row->value, row->len, &meta) == 0;
        return row->key_len <= LIMIT_PATH && *(const char *)row->key == '/' &&
               entry_is_sound(p, row);
}

static bool segmented_is_sound(struct probe *p, const struct history_raw_row *row) {
        return segments_path_of(row->key, row->key_len) && entry_is_sound(p, row);
}

static bool versions_are_sound(struct probe *p, const struct history_raw_row *row) {
        CLEANUP(history_block_done) struct history_block b = {0};

        if (history_block_decode(row->number, row->value, row->len, &b) < 0)
                return false;
        for (const struct history_item *x = b.items; x < b.items + b.n; x++) {
                struct history_version v;
                struct history_place place;
                if (history_item_decode(&b, x, &v, &place) < 0)
                        return false;
                p->named += weight(x->id, 0);
                if (place.kind != CONTENT_NONE && x->inlined_len == 0)
                        p->placed += weight(x->id, 0);
                if (history_place_is_indexed(&place))
                        p->indexed += weight(x->id, v.was.ino);
        }
        return true;
}

static bool places_are_sound(struct probe *p, const struct history_raw_row *row) {
        CLEANUP(history_block_done) struct history_block b = {0};

        if (history_block_decode(row->number, row->value, row->len, &b) < 0)
                return false;
        for (const struct history_item *x = b.items; x < b.items + b.n; x++) {
                struct history_place place = {0};
                if (history_place_decode(b.records.data + x->record_at, x->record_len, &place) < 0)
                        return false;
                const bool goes_on = !p->see_place || p->see_place(p->ctx, &place);
                free(place.extents);
                if (!goes_on)
                        return false;
                p->placed -= weight(x->id, 0);
        }
        return true;
}

/* Its rows have no CRC; only the balance tells. */
static bool index_is_sound(struct probe *p, const struct history_raw_row *row) {
        p->indexed -= weight(row->second_number, row->number);
        return true;
}

static bool timeline_is_sound(struct probe *p, const struct history_raw_row *row) {
        CLEANUP(timeline_freep) struct timeline *t = NULL;
        struct position end;

        (void)p;
        return row->number == 0 &&
               history_timeline_decode(row->value, row->len, &end, &t) != -EBADMSG;
}

bool history_usage_is_sound(uint64_t key, const void *value, size_t len) {
        CLEANUP(history_usage_done) struct history_usage usage = {0};
        uint32_t meta_crc = 0;

        return key == 0 && history_usage_decode(value, len, &usage, &meta_crc) != -EBADMSG;
}

static bool usage_is_sound(struct probe *p, const struct history_raw_row *row) {
        (void)p;
        return history_usage_is_sound(row->number, row->value, row->len);
}

static bool message_is_sound(struct probe *, const struct history_raw_row *row) {
        const enum message_row state = message_row_decode(row, nullptr);

        return state == MESSAGE_SOUND || state == MESSAGE_UNKNOWN;
}

static void see_row(void *probe, const struct history_raw_row *row) {
        struct probe *p = probe;

        p->failed = p->failed || !row->well_typed || !p->is_sound(p, row);
}

static bool table_is_sound(struct probe *p, struct home *home, const char *table,
                           bool (*is_sound)(struct probe *p, const struct history_raw_row *row)) {
        p->is_sound = is_sound;
        return history_db_each(home, table, false, see_row, p) == 0 && !p->failed &&
               history_db_check(home, table) == 0;
}

bool history_probe(struct home *home, history_place_fn see_place, void *ctx) {
        cleanup_free struct probe *p = NEW(struct probe);
        struct history_meta meta;

        p->see_place = see_place;
        p->ctx = ctx;
        return history_db_get_meta(home, &meta) == 0 &&
               table_is_sound(p, home, "history_paths", path_is_sound) &&
               (!segments_have_table(home) ||
                table_is_sound(p, home, "history_segments", segmented_is_sound)) &&
               table_is_sound(p, home, "history_versions", versions_are_sound) &&
               table_is_sound(p, home, "history_extents", places_are_sound) &&
               table_is_sound(p, home, "history_contents", index_is_sound) &&
               (!history_db_has_timeline(home) ||
                table_is_sound(p, home, "history_timeline", timeline_is_sound)) &&
               (!history_db_has_usage(home) ||
                table_is_sound(p, home, "history_usage", usage_is_sound)) &&
               (!messages_have_table(home) ||
                table_is_sound(p, home, MESSAGES_TABLE, message_is_sound)) &&
               p->refs >= meta.count && p->named == 0 && p->placed == 0 && p->indexed == 0;
}
