/* status.c: see status.h. */
#include "status.h"

#include "base/hold.h"
#include "json.h"

#include <glib.h>

#define METRIC_PREFIX  "rrd/"
#define METRIC_LIFE_MS 300000
#define NODES_MAX      1024u

/* A deleted value stays, with length 0: its version must not begin anew, and a node that was away
 * has to learn of the deletion. */
struct value {
        uint8_t *data; /* with a NUL after it */
        size_t len;
        uint64_t version;
        int64_t set_ms;
        bool own;
};

struct status {
        struct status_config config;
        pthread_mutex_t lock;
        /* All below is protected by lock. */
        GHashTable *nodes;   /* name -> key -> struct value */
        GHashTable *own;     /* this node's table in nodes */
        GHashTable *metrics; /* key -> struct value */
        GHashTable *unsent;  /* a set of keys */
        uint64_t bytes;
        bool metrics_changed;
        GBytes *metrics_text;     /* the last reply, or NULL */
        int64_t metrics_first_ms; /* when the oldest metric was set, at that time */
};

static void value_free(void *p) {
        free(((struct value *)p)->data);
        free(p);
}

static GHashTable *table_new(void) {
        return g_hash_table_new_full(g_str_hash, g_str_equal, free, value_free);
}

static void table_free(void *table) {
        g_hash_table_destroy(table);
}

struct status *status_new(const struct status_config *config) {
        struct status *s = NEW(struct status);

        s->config = *config;
        (void)pthread_mutex_init(&s->lock, NULL);
        s->nodes = g_hash_table_new_full(g_str_hash, g_str_equal, free, table_free);
        s->own = table_new();
        s->metrics = table_new();
        s->unsent = g_hash_table_new_full(g_str_hash, g_str_equal, free, NULL);
        g_hash_table_insert(s->nodes, xstrdup(config->self), s->own);
        return s;
}

void status_free(struct status *s) {
        g_hash_table_destroy(s->nodes);
        g_hash_table_destroy(s->metrics);
        g_hash_table_destroy(s->unsent);
        g_bytes_unref(s->metrics_text);
        (void)pthread_mutex_destroy(&s->lock);
        free(s);
}

static bool is_metric(const char *key) {
        return g_str_has_prefix(key, METRIC_PREFIX);
}

static int64_t now_ms(const struct status *s) {
        return (int64_t)env_monotonic_ms(s->config.env);
}

/* Drops expired metrics, or a node's deleted values. */
static void prune(struct status *s, GHashTable *table) {
        int64_t expired_ms = now_ms(s) - METRIC_LIFE_MS;
        GHashTableIter it;
        void *key, *p;

        g_hash_table_iter_init(&it, table);
        while (g_hash_table_iter_next(&it, &key, &p)) {
                const struct value *x = p;
                if (table == s->metrics ? x->set_ms > expired_ms : x->len > 0)
                        continue;
                if (x->own && table == s->metrics)
                        g_hash_table_remove(s->unsent, key);
                s->metrics_changed |= x->len > 0;
                s->bytes -= x->len;
                g_hash_table_iter_remove(&it);
        }
}

static GHashTable *table_for(struct status *s, const char *node, const char *key) {
        GHashTable *table = is_metric(key) ? s->metrics : g_hash_table_lookup(s->nodes, node);

        if (!table && g_hash_table_size(s->nodes) < NODES_MAX) {
                table = table_new();
                g_hash_table_insert(s->nodes, xstrdup(node), table);
        }
        return table;
}

static struct value *add(struct status *s, GHashTable *table, const char *key, int64_t set_ms) {
        if (g_hash_table_size(table) >= STATUS_KEYS_MAX)
                prune(s, table);
        if (g_hash_table_size(table) >= STATUS_KEYS_MAX)
                return NULL;
        struct value *x = NEW(struct value);
        *x = (struct value){.version = UINT64_MAX /* the first value makes it 0 */,
                            .set_ms = set_ms};
        g_hash_table_insert(table, xstrdup(key), x);
        return x;
}

static errint_t set_locked(struct status *s, const char *node, const struct status_value *v) {
        GHashTable *table = table_for(s, node, v->key);
        struct value *x = table ? g_hash_table_lookup(table, v->key) : NULL;
        int64_t set_ms = now_ms(s) - (int64_t)v->age_ms;

        if (!table || s->bytes - (x ? x->len : 0) + v->len > STATUS_BYTES_MAX)
                return -ENOSPC;
        if (!x && !(x = add(s, table, v->key, set_ms)))
                return -ENOSPC;
        if (table == s->metrics && set_ms < x->set_ms)
                return 0; /* resent by the node that the guest has left */
        x->set_ms = set_ms;
        x->own = strcmp(node, s->config.self) == 0;
        if (x->own)
                g_hash_table_add(s->unsent, xstrdup(v->key));
        if (x->len == v->len && (v->len == 0 || memcmp(x->data, v->data, v->len) == 0))
                return 0;
        s->bytes = s->bytes - x->len + v->len;
        x->data = xrealloc(x->data, v->len + 1);
        if (v->len > 0)
                memcpy(x->data, v->data, v->len);
        x->data[v->len] = '\0';
        x->len = v->len;
        x->version++;
        s->metrics_changed |= table == s->metrics;
        if (table == s->metrics && v->len > 0)
                s->config.metric(s->config.ctx, v->key + strlen(METRIC_PREFIX), (char *)x->data);
        return 0;
}

errint_t status_set(struct status *s, const char *node, const struct status_value *v) {
        struct status_value checked = *v;

        if (v->len > STATUS_VALUE_MAX)
                return -EFBIG;
        if (is_metric(v->key) && v->len > 0) {
                checked.len = strnlen((const char *)v->data, v->len);
                if (strpbrk(v->key, ":\n") || memchr(v->data, '\n', checked.len) ||
                    !memchr(v->data, ':', checked.len))
                        return -EINVAL;
        }
        HOLD(&s->lock);
        return set_locked(s, node, &checked);
}

static const struct value *find(const struct status *s, const char *node, const char *key) {
        GHashTable *table = node[0] ? g_hash_table_lookup(s->nodes, node) : s->own;
        const struct value *x = table ? g_hash_table_lookup(table, key) : NULL;

        return x && x->len > 0 ? x : NULL;
}

errint_t status_get(struct status *s, const char *node, const char *key, struct enc *out) {
        (void)pthread_mutex_lock(&s->lock);
        const struct value *x = strcmp(key, STATUS_ADDRESS_KEY) == 0 ? NULL : find(s, node, key);
        if (x)
                enc_raw(out, x->data, x->len);
        (void)pthread_mutex_unlock(&s->lock);
        return x ? 0 : -ENOENT;
}

bool status_address(struct status *s, const char *node, char ret[NAME_SIZE]) {
        (void)pthread_mutex_lock(&s->lock);
        const struct value *x = find(s, node, STATUS_ADDRESS_KEY);
        if (x)
                (void)g_strlcpy(ret, (const char *)x->data, NAME_SIZE); /* an address fits */
        (void)pthread_mutex_unlock(&s->lock);
        return x != NULL;
}

static void keys_json(GHashTable *table, struct enc *out) {
        const char *before = "";
        GHashTableIter it;
        void *key, *p;

        g_hash_table_iter_init(&it, table);
        while (g_hash_table_iter_next(&it, &key, &p)) {
                const struct value *x = p;
                if (x->len == 0 || strcmp(key, STATUS_ADDRESS_KEY) == 0)
                        continue;
                json_raw(out, before);
                json_text(out, key);
                json_number(out, ": ", x->version);
                before = ",\n";
        }
}

void status_versions_json(struct status *s, struct enc *out) {
        const char *before = "";
        GHashTableIter it;
        void *node, *table;

        json_raw(out, "{\n");
        (void)pthread_mutex_lock(&s->lock);
        g_hash_table_iter_init(&it, s->nodes);
        for (; g_hash_table_iter_next(&it, &node, &table); before = ",\n") {
                json_raw(out, before);
                json_text(out, node);
                json_raw(out, ": {\n");
                keys_json(table, out);
                json_raw(out, "}\n");
        }
        (void)pthread_mutex_unlock(&s->lock);
        json_raw(out, "}");
}

static void list_metrics(struct status *s, struct enc *out) {
        const size_t start = out->len;
        GHashTableIter it;
        void *key, *p;

        prune(s, s->metrics);
        s->metrics_first_ms = now_ms(s);
        g_hash_table_iter_init(&it, s->metrics);
        while (g_hash_table_iter_next(&it, &key, &p)) {
                const struct value *x = p;
                s->metrics_first_ms = MIN_OF(s->metrics_first_ms, x->set_ms);
                if (x->len == 0)
                        continue;
                json_raw(out, (const char *)key + strlen(METRIC_PREFIX));
                enc_u8(out, ':');
                enc_raw(out, x->data, x->len);
                enc_u8(out, '\n');
        }
        g_clear_pointer(&s->metrics_text, g_bytes_unref);
        if (out->err == 0 && out->len > start)
                s->metrics_text = g_bytes_new(out->data + start, out->len - start);
}

bool status_metrics(struct status *s, struct enc *out) {
        HOLD(&s->lock);
        if (s->metrics_text && !s->metrics_changed &&
            now_ms(s) < s->metrics_first_ms + METRIC_LIFE_MS)
                enc_raw(out, g_bytes_get_data(s->metrics_text, NULL),
                        g_bytes_get_size(s->metrics_text));
        else
                list_metrics(s, out);
        bool changed = s->metrics_changed;
        s->metrics_changed = false;
        return changed;
}

static void put_value(const struct status *s, const char *key, const struct value *x,
                      struct enc *bulletin) {
        struct status_value v = {.key = key, .data = x->data, .len = x->len};

        if (is_metric(key))
                v.age_ms = (uint64_t)MIN_OF(now_ms(s) - x->set_ms, METRIC_LIFE_MS);
        bulletin_put_value(bulletin, &v);
}

void status_take_unsent(struct status *s, struct enc *bulletin) {
        GHashTableIter it;
        void *key;

        HOLD(&s->lock);
        g_hash_table_iter_init(&it, s->unsent);
        while (bulletin->len < BULLETIN_FULL && g_hash_table_iter_next(&it, &key, NULL)) {
                const struct value *x =
                        g_hash_table_lookup(is_metric(key) ? s->metrics : s->own, key);
                if (!x)
                        bulletin_put_value(bulletin, &(struct status_value){.key = key});
                else if (x->own)
                        put_value(s, key, x, bulletin);
                g_hash_table_iter_remove(&it);
        }
}

static void mark_unsent(void *key, void *value, void *unsent) {
        if (((struct value *)value)->own)
                g_hash_table_add(unsent, xstrdup(key));
}

void status_resend(struct status *s) {
        HOLD(&s->lock);
        prune(s, s->metrics);
        g_hash_table_foreach(s->own, mark_unsent, s->unsent);
        g_hash_table_foreach(s->metrics, mark_unsent, s->unsent);
}

static void save_table(struct status *s, const char *node, GHashTable *table, struct enc *out) {
        CLEANUP(enc_done) struct enc bulletin;
        GHashTableIter it;
        void *key, *p;

        enc_init(&bulletin, BULLETIN_MAX);
        g_hash_table_iter_init(&it, table);
        while (g_hash_table_iter_next(&it, &key, &p)) {
                const struct value *x = p;
                enc_reset(&bulletin);
                bulletin_begin(&bulletin, x->own ? s->config.self : node);
                put_value(s, key, x, &bulletin);
                enc_bytes(out, bulletin.data, bulletin.len);
        }
}

void status_save(struct status *s, struct enc *out) {
        GHashTableIter it;
        void *node, *table;

        HOLD(&s->lock);
        g_hash_table_iter_init(&it, s->nodes);
        while (g_hash_table_iter_next(&it, &node, &table))
                save_table(s, node, table, out);
        save_table(s, "", s->metrics, out);
}
