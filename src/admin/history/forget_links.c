/* forget_links.c: see forget_links.h. */
#include "forget_links.h"

#include "base/seal.h"

#include <string.h>

#define PREFIX      "history forget, for nodes that are away: "
#define PURPOSE     "forget link 1"
#define ID_SIZE     16u
#define REQUEST_LEN (HISTORY_FORGET_TEXT - 1)
#define MISSED_MAX  128u /* each takes a pass over the history, while the node does not answer */

char *forget_link_text(const uint8_t cluster_id[16], const char *request, const char *previous) {
        g_autofree char *both = g_strconcat(request, previous, nullptr);
        g_autofree char *sealed = seal_text(cluster_id, ID_SIZE, PURPOSE, both);

        return g_strconcat(PREFIX, sealed, nullptr);
}

struct forget_link {
        struct forget_request request;
        char previous[HISTORY_FORGET_TEXT];
        bool ambiguous; /* one for an earlier name can be made twice */
};

static struct forget_link *open_link(const struct clusterlog_entry *e, const uint8_t id[16]) {
        g_autofree char *text = g_strndup(e->text, e->text_len);

        if (!g_str_has_prefix(text, PREFIX))
                return nullptr;
        g_autofree char *both = seal_open(id, ID_SIZE, PURPOSE, text + strlen(PREFIX));
        if (!both || strlen(both) < REQUEST_LEN)
                return nullptr;
        struct forget_link *link = NEW(struct forget_link);
        (void)g_strlcpy(link->request.text, both, HISTORY_FORGET_TEXT);
        (void)g_strlcpy(link->previous, both + REQUEST_LEN, HISTORY_FORGET_TEXT);
        link->request.time = e->first;
        return link;
}

/* By the text of their requests. */
static GHashTable *open_links(const struct clusterlog *log, const uint8_t id[16]) {
        GHashTable *links = g_hash_table_new_full(g_str_hash, g_str_equal, nullptr, free);

        for (size_t i = 0; i < clusterlog_count(log); i++) {
                struct forget_link *link = open_link(clusterlog_at(log, i), id);
                if (!link)
                        continue;
                link->ambiguous = g_hash_table_contains(links, link->request.text);
                (void)g_hash_table_replace(links, link->request.text, link);
        }
        return links;
}

GArray *forget_links_between(const struct clusterlog *log, const uint8_t cluster_id[16],
                             const char *own, const char *last) {
        GArray *missed = g_array_new(FALSE, FALSE, sizeof(struct forget_request));

        if (strcmp(own, last) == 0 || history_forget_until(own) != 0) /* that may have come again */
                return missed;
        g_autoptr(GHashTable) links = open_links(log, cluster_id);
        for (const char *at = last; strcmp(at, own) != 0;) {
                const struct forget_link *link = g_hash_table_lookup(links, at);
                if (!link || link->ambiguous || missed->len == MISSED_MAX)
                        return g_array_set_size(missed, 0);
                g_array_prepend_val(missed, link->request);
                at = link->previous;
        }
        return missed;
}
