/* change_messages.c: see change_messages.h. */
#include "change_messages.h"

#include "core/txn_message.h"

static void take_message(void *messages, enum history_item kind, const char *, struct dec *d) {
        const struct history_mark at = history_mark_decode(d);
        g_autofree char *text = dec_text(d, TXN_MESSAGE_MAX);

        if (kind != HISTORY_MESSAGE)
                dec_fail(d);
        if (d->err == 0)
                history_messages_add(messages, at.pos, text);
}

/* The changes are of use without their messages, so a failure is only a warning. */
static void ask_messages(const struct recent *r, GTree *messages) {
        struct session *s = r->listing.session;
        /* The listing began there, so the daemon knows that position. */
        const char *since = r->listed_since.seq != 0 ? POSITION_WORD(r->listed_since) : "";
        const char *const words[] = {"messages", s->path, since};

        const bool quiet = s->quiet;
        s->aside = s->quiet = true;
        if (session_ask(s, words, ARRAY_LEN(words), false, take_message, messages) != 0)
                (void)cli_fail(s->cli, 0,
                               "coteried has not sent the messages of the changes; "
                               "see `coterie doctor`");
        s->quiet = quiet;
        s->aside = false;
}

GHashTable *change_messages_fetch(const struct recent *r) {
        g_autoptr(GTree) messages = history_messages_new();
        g_autoptr(GHashTable) previous = g_hash_table_new(nullptr, nullptr); /* by change */
        GHashTable *texts = g_hash_table_new_full(nullptr, nullptr, nullptr, g_free);

        if (r->changes->len > 0)
                ask_messages(r, messages);
        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                struct user_change *c = g_hash_table_lookup(r->grouping.owners, row);
                char *text = g_tree_lookup(messages, &row->version.at.pos);
                if (!c || !text || g_strcmp0(g_hash_table_lookup(previous, c), text) == 0)
                        continue;
                const char *earlier = g_hash_table_lookup(texts, c);
                g_hash_table_insert(previous, c, text);
                g_hash_table_insert(texts, c,
                                    earlier ? g_strjoin("\n", earlier, text, nullptr)
                                            : g_strdup(text));
        }
        return texts;
}

/* Every line has the label, so that none can pass for a path or another change. */
void change_messages_print(const char *text, FILE *out) {
        g_auto(GStrv) lines = g_strsplit(text ?: "", "\n", -1);

        for (char **line = lines; *line; line++) {
                cleanup_free char *shown = cli_shown(*line);
                (void)fprintf(out, "    message:%s%s\n", **line ? " " : "", shown);
        }
}
