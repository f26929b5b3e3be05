/* logbook.c: see logbook.h. */
#include "logbook.h"

#include "base/hold.h"
#include "json.h"

#include <glib.h>
#include <unistd.h>

#define DEFAULT_COUNT  50u
#define ENTRY_OVERHEAD 48u

struct logbook_item {
        struct log_entry entry; /* points into texts */
        size_t size;
        struct enc json; /* of the entry, once a reply has had it */
        bool unsent;
        char texts[] COUNTED_BY(size);
};

struct logbook {
        const char *self;
        pthread_mutex_t lock;
        /* All below is protected by lock. */
        GQueue items; /* oldest first */
        size_t bytes, n_unsent;
        uint32_t uid;
};

static void item_free(void *item) {
        enc_done(&((struct logbook_item *)item)->json);
        free(item);
}

struct logbook *logbook_new(const char *self) {
        struct logbook *l = NEW(struct logbook);

        l->self = self;
        (void)pthread_mutex_init(&l->lock, NULL);
        return l;
}

void logbook_free(struct logbook *l) {
        g_queue_clear_full(&l->items, item_free);
        (void)pthread_mutex_destroy(&l->lock);
        free(l);
}

static const char *keep(char **at, const char *text, size_t len) {
        char *copy = memcpy(*at, text, len);

        copy[len] = '\0';
        *at += len + 1;
        return copy;
}

static struct logbook_item *item_new(const struct log_entry *x) {
        size_t node = strlen(x->node), user = strlen(x->user), tag = strlen(x->tag);
        size_t fixed = ENTRY_OVERHEAD + node + user + tag + 4;
        size_t text = strnlen(x->text, LOG_TEXT_MAX - fixed);
        struct logbook_item *item = xcalloc(1, sizeof(*item) + fixed + text);

        item->size = fixed + text;
        char *at = item->texts;
        enc_init(&item->json, LOGBOOK_BYTES);
        item->entry = *x;
        item->entry.node = keep(&at, x->node, node);
        item->entry.user = keep(&at, x->user, user);
        item->entry.tag = keep(&at, x->tag, tag);
        item->entry.text = keep(&at, x->text, text);
        return item;
}

static const struct log_entry *entry_at(const GList *link) {
        return &((const struct logbook_item *)link->data)->entry;
}

/* Within a second, entries keep the order of their arrival. */
static void insert(struct logbook *l, const struct log_entry *x, bool unsent) {
        GList *before = l->items.tail;

        while (before && entry_at(before)->time > x->time)
                before = before->prev;
        for (const GList *i = before; i && entry_at(i)->time == x->time; i = i->prev)
                if (entry_at(i)->uid == x->uid && entry_at(i)->pid == x->pid &&
                    strcmp(entry_at(i)->node, x->node) == 0)
                        return;
        struct logbook_item *item = item_new(x);
        item->unsent = unsent;
        g_queue_insert_after(&l->items, before, item);
        l->bytes += item->size;
        l->n_unsent += unsent;
        while (l->bytes > LOGBOOK_BYTES) {
                struct logbook_item *oldest = g_queue_pop_head(&l->items);
                l->bytes -= oldest->size;
                l->n_unsent -= oldest->unsent;
                item_free(oldest);
        }
}

void logbook_write(struct logbook *l, const struct log_entry *x) {
        struct log_entry own = *x;

        own.node = l->self;
        HOLD(&l->lock);
        own.uid = ++l->uid;
        insert(l, &own, true);
}

void logbook_write_own(struct logbook *l, uint8_t priority, const char *tag, const char *text) {
        logbook_write(l, &(struct log_entry){.time = (uint32_t)time(NULL),
                                             .pid = (uint32_t)getpid(),
                                             .priority = priority,
                                             .user = "root",
                                             .tag = tag,
                                             .text = text});
}

void logbook_merge(struct logbook *l, const struct log_entry *x) {
        HOLD(&l->lock);
        if (strcmp(x->node, l->self) == 0) /* of an earlier daemon: do not repeat its uid */
                l->uid = MAX_OF(l->uid, x->uid);
        insert(l, x, false);
}

static void entry_json(const struct log_entry *x, struct enc *out) {
        json_number(out, "{\"uid\": ", x->uid);
        json_number(out, ", \"time\": ", x->time);
        json_number(out, ", \"pri\": ", x->priority);
        json_raw(out, ", \"tag\": ");
        json_log_text(out, x->tag);
        json_number(out, ", \"pid\": ", x->pid);
        json_raw(out, ", \"node\": ");
        json_log_text(out, x->node);
        json_raw(out, ", \"user\": ");
        json_log_text(out, x->user);
        json_raw(out, ", \"msg\": ");
        json_log_text(out, x->text);
        json_raw(out, "}");
}

static void item_json(struct logbook_item *item, struct enc *out) {
        if (item->json.len == 0)
                entry_json(&item->entry, &item->json);
        if (item->json.err == 0)
                enc_raw(out, item->json.data, item->json.len);
        else
                entry_json(&item->entry, out);
}

void logbook_json(struct logbook *l, uint32_t count, const char *user, struct enc *out) {
        uint32_t limit = count > 0 ? count : DEFAULT_COUNT, n = 0;

        json_raw(out, "{\n\"data\": [\n");
        (void)pthread_mutex_lock(&l->lock);
        for (const GList *i = l->items.tail; i && n < limit; i = i->prev) {
                if (user[0] && strcmp(user, entry_at(i)->user) != 0)
                        continue;
                if (n++ > 0)
                        json_raw(out, ",\n");
                item_json(i->data, out);
        }
        (void)pthread_mutex_unlock(&l->lock);
        json_raw(out, n > 0 ? "\n]\n}\n" : "]\n}\n");
}

void logbook_take_unsent(struct logbook *l, struct enc *bulletin) {
        HOLD(&l->lock);
        for (GList *i = l->items.head; i && l->n_unsent > 0 && bulletin->len < BULLETIN_FULL;
             i = i->next) {
                struct logbook_item *item = i->data;
                if (item->unsent)
                        bulletin_put_entry(bulletin, &item->entry);
                l->n_unsent -= item->unsent;
                item->unsent = false;
        }
}

void logbook_resend(struct logbook *l) {
        HOLD(&l->lock);
        for (GList *i = l->items.head; i; i = i->next)
                ((struct logbook_item *)i->data)->unsent = true;
        l->n_unsent = l->items.length;
}

void logbook_save(struct logbook *l, struct enc *out) {
        CLEANUP(enc_done) struct enc bulletin;

        enc_init(&bulletin, BULLETIN_MAX);
        HOLD(&l->lock);
        for (const GList *i = l->items.head; i; i = i->next) {
                enc_reset(&bulletin);
                bulletin_begin(&bulletin, l->self);
                bulletin_put_entry(&bulletin, entry_at(i));
                enc_bytes(out, bulletin.data, bulletin.len);
        }
}
