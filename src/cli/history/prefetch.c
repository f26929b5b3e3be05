/* prefetch.c: see prefetch.h. */
#include "prefetch.h"

#define CONTENT_MAX (64 * KIB)            /* a larger one is worth its own request */
#define LIST_MAX    (CTL_REQUEST_MAX / 2) /* before Base64, so that the top fits beside it */
#define ITEM_MAX    (LIMIT_PATH + 64)

struct expected {
        char *path;
        struct path_state state;
        struct position at;
        guint index;
        bool was_asked;
        struct blob *content;
};

struct prefetch {
        GPtrArray *all;       /* struct expected, in order */
        GHashTable *by_state; /* the `state` of each -> itself */
        guint first, end;     /* of those that were asked for last */
};

static guint state_hash(gconstpointer state) {
        return (guint)((const struct path_state *)state)->check;
}

static gboolean is_same_content(gconstpointer a, gconstpointer b) {
        const struct path_state *x = a, *y = b;

        return x->ino == y->ino && x->size == y->size && x->check == y->check;
}

static void expected_free(void *expected) {
        struct expected *x = expected;

        g_free(x->path);
        blob_unref(x->content);
        free(x);
}

struct prefetch *prefetch_new(void) {
        struct prefetch *p = NEW(struct prefetch);

        p->all = g_ptr_array_new_with_free_func(expected_free);
        p->by_state = g_hash_table_new(state_hash, is_same_content);
        return p;
}

void prefetch_free(struct prefetch *p) {
        if (!p)
                return;
        g_hash_table_unref(p->by_state);
        g_ptr_array_unref(p->all);
        free(p);
}

void prefetch_expect(struct prefetch *p, const char *path, const struct side *side) {
        if (!side->known || side->state.size == 0 || side->state.size > CONTENT_MAX)
                return;
        struct expected *x = NEW(struct expected);
        *x = (struct expected){g_strdup(path), side->state, side->at, p->all->len};
        g_ptr_array_add(p->all, x);
        g_hash_table_insert(p->by_state, &x->state, x);
}

static void list_from(struct prefetch *p, guint first, struct enc *list) {
        uint64_t bytes = 0;

        for (p->first = p->end = first; p->end < p->all->len; p->end++) {
                struct expected *x = p->all->pdata[p->end];
                bytes += x->state.size;
                if (x->was_asked || bytes > HISTORY_PAGE_BYTES || list->len + ITEM_MAX > LIST_MAX)
                        return;
                x->was_asked = true;
                enc_text(list, x->path);
                enc_varint(list, x->state.ino);
                enc_varint(list, x->state.size);
                enc_u64(list, x->state.check);
                enc_varint(list, x->at.epoch);
                enc_varint(list, x->at.seq);
        }
}

static void ask_from(struct prefetch *p, const struct cli *cli, const char *top, guint first) {
        CLEANUP(ctl_result_done) struct ctl_result reply = {0};
        CLEANUP(enc_done) struct enc list;
        struct dec d;

        for (guint i = p->first; i < p->end; i++)
                blob_unref(steal_pointer(&((struct expected *)p->all->pdata[i])->content));
        enc_init(&list, LIST_MAX);
        list_from(p, first, &list);
        g_autofree char *word = g_base64_encode(list.data, list.len);
        if (cli_drop(cli_try(cli, 4, (const char *const[]){"history", "contents", top, word},
                             &reply)) != 0)
                return;
        dec_init(&d, reply.body, reply.len);
        for (guint i = p->first; i < p->end && d.err == 0; i++) {
                struct expected *x = p->all->pdata[i];
                size_t len = 0;
                const uint8_t *bytes = dec_bytes(&d, CONTENT_MAX, &len);
                if (d.err == 0 && len == x->state.size)
                        (void)blob_from_bytes(bytes, len, &x->content); /* else it stays NULL */
        }
}

struct blob *prefetch_take(struct prefetch *p, const struct cli *cli, const char *top,
                           const struct path_state *state) {
        struct expected *x = g_hash_table_lookup(p->by_state, state);

        if (!x)
                return NULL;
        if (!x->was_asked)
                ask_from(p, cli, top, x->index);
        return blob_ref(x->content);
}
