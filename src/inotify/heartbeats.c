/* heartbeats.c: see heartbeats.h. */
#include "heartbeats.h"

#include <glib.h>
#include <inttypes.h>

#define BEATS_MIN      4u
#define PAUSE_MIN_MS   500u
#define PAUSE_MAX_MS   120000u
#define PER_BEAT_MAX   8u
#define PER_SECOND_MAX 64u /* of all names together */
#define NAMES_MAX      1024u

struct rhythm {
        uint64_t last_ms, beats, changes; /* changes: since the last pause */
};

struct heartbeats {
        GHashTable *names;        /* "DIRECTORY/NAME" -> struct rhythm */
        uint64_t second, changes; /* changes: in that second */
};

struct heartbeats *heartbeats_new(void) {
        struct heartbeats *b = NEW(struct heartbeats);
        b->names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free);
        return b;
}

void heartbeats_free(struct heartbeats *b) {
        g_hash_table_destroy(b->names);
        free(b);
}

bool heartbeats_note(struct heartbeats *b, uint64_t dir, const char *name, bool is_program,
                     uint64_t now_ms) {
        b->changes = now_ms / 1000 == b->second ? b->changes + 1 : 1;
        b->second = now_ms / 1000;
        if (b->changes > PER_SECOND_MAX || g_hash_table_size(b->names) == NAMES_MAX) {
                g_hash_table_remove_all(b->names);
                return false;
        }
        g_autofree char *key = g_strdup_printf("%" PRIu64 "/%s", dir, name);
        char *dot = strrchr(key, '.');
        if (dot && dot[1 + strspn(dot + 1, "0123456789")] == '\0')
                dot[1] = '\0';
        struct rhythm *r = g_hash_table_lookup(b->names, key);
        if (!r || now_ms > r->last_ms + PAUSE_MAX_MS) {
                r = NEW(struct rhythm);
                (void)g_hash_table_replace(b->names, steal_pointer(&key), r);
        } else if (now_ms >= r->last_ms + PAUSE_MIN_MS) {
                r->beats++;
                r->changes = 0;
        }
        r->last_ms = now_ms;
        if (++r->changes > PER_BEAT_MAX || is_program)
                r->beats = 0;
        return r->beats >= BEATS_MIN;
}
