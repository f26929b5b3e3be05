/* history_server.c: see admin/history.h. */
#include "history_query.h"

#include "base/hold.h"
#include "base/work_queue.h"

#include <glib.h>

struct history_server {
        struct history_sources sources;
        pthread_mutex_t answering; /* held while sources are in use */
        struct work_queue *calls;  /* at most one per client */
};

static void answer_hold(const struct history_sources *s, struct ctl_call *c) {
        const bool held = strcmp(ctl_call_word(c, 0), "hold") == 0;
        const char *reply = history_hold(s->history, ctl_call_word(c, 1), held)
                                    ? "{\"changed\": true}"
                                    : "{\"changed\": false}";

        ctl_call_reply(c, CTL_OK, "", reply, strlen(reply));
}

static void answer_size(const struct history_sources *s, struct ctl_call *c) {
        g_autofree char *reply =
                g_strdup_printf("{\"bytes\": %ju}", (uintmax_t)history_size(s->history));

        ctl_call_reply(c, CTL_OK, "", reply, strlen(reply));
}

static const struct query_kind {
        const char *name;
        size_t words;
        void (*answer)(const struct history_sources *s, struct ctl_call *c);
        bool has_scope; /* so members of the control group may ask it */
} kinds[] = {
        {"list", 4, history_answer_list, true},
        {"pruned", 4, history_answer_pruned, true},
        {"messages", 4, history_answer_messages, true},
        {"compare", 5, history_answer_compare, true},
        {"compare", 6, history_answer_compare, true},
        {"state", 3, history_answer_state, true},
        {"arrivals", 4, history_answer_arrivals, true},
        {"known", 2, history_answer_known, true},
        {"several", 3, history_answer_several, true},
        {"content", 6, history_answer_content},
        {"contents", 3, history_answer_contents, true},
        {"content-of", 7, history_answer_content_of, true},
        {"renames", 3, history_answer_renames},
        {"links", 3, history_answer_links},
        {"hold", 2, answer_hold},
        {"release", 2, answer_hold},
        {"size", 1, answer_size},
        {"unfinished", 4, history_answer_unfinished, true},
        {"recent", 3, history_answer_recent, true},
};

static const struct query_kind *kind_of(const struct ctl_call *c) {
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                if (strcmp(ctl_call_word(c, 0), kinds[i].name) == 0 &&
                    ctl_call_count(c) == kinds[i].words)
                        return &kinds[i];
        return NULL;
}

static void answer(void *server, void *call) {
        struct history_server *s = server;

        HOLD(&s->answering);
        kind_of(call)->answer(&s->sources, call);
}

struct history_server *history_server_new(struct shared_state *state, struct history *history) {
        struct history_server *s = NEW(struct history_server);

        s->sources = (struct history_sources){.state = state, .history = history};
        (void)pthread_mutex_init(&s->answering, NULL);
        s->calls = work_queue_new("history", answer, s, -1);
        return s;
}

void history_server_set(struct history_server *s, struct history *history) {
        HOLD(&s->answering);
        s->sources.history = history;
}

void history_server_free(struct history_server *s) {
        if (!s)
                return;
        work_queue_free(s->calls);
        (void)pthread_mutex_destroy(&s->answering);
        free(s);
}

struct history *history_server_history(struct history_server *s) {
        return s->sources.history;
}

void history_command(struct history_server *s, struct ctl_call *c) {
        if (ctl_call_peer(c).reader && !(kind_of(c) && kind_of(c)->has_scope)) {
                ctl_call_deny(c);
                return;
        }
        if (!kind_of(c)) {
                ctl_call_fail(
                        c, CTL_USAGE,
                        "usage: history list|compare|state|arrivals|known|content|hold|release|"
                        "size|forget ...");
                return;
        }
        errint_t error = work_queue_add(s->calls, c);
        if (error < 0)
                ctl_call_fail(c, CTL_FAILED, "the history cannot be read: %s", strerror(-error));
}
