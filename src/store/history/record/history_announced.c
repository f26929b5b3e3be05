/* history_announced.c: see history_announced.h. */
#include "history_announced.h"

#include "core/txn_message.h"

#include <glib.h>

#define PROCESSES_MAX 64u
#define PAUSE_MAX_S   30 /* after a longer one, the process id may be that of another command */

struct announcement {
        uint32_t node;
        struct op_caller caller;
        int64_t used_sec; /* by that node's clock */
        char *text;
};

struct announced {
        GQueue recent; /* struct announcement, newest first */
};

static void announcement_free(void *announcement) {
        struct announcement *x = announcement;

        g_free(x->text);
        free(x);
}

struct announced *announced_new(void) {
        return NEW(struct announced);
}

void announced_free(struct announced *a) {
        if (!a)
                return;
        g_queue_clear_full(&a->recent, announcement_free);
        free(a);
}

static GList *find_process(const struct announced *a, const struct op *op) {
        for (GList *l = a->recent.head; l; l = l->next) {
                const struct announcement *x = l->data;
                if (x->node == op->origin.node && x->caller.pid == op->caller.pid &&
                    x->caller.uid == op->caller.uid &&
                    x->caller.facts.job == op->caller.facts.job &&
                    strncmp(x->caller.program, op->caller.program, LIMIT_PROGRAM) == 0)
                        return l;
        }
        return nullptr;
}

static const char *take_transaction(struct announced *a, const struct op *op) {
        GList *earlier = find_process(a, op);
        char *text = txn_message(op);

        if (earlier) {
                announcement_free(earlier->data);
                g_queue_delete_link(&a->recent, earlier);
        }
        if (!text)
                return nullptr;
        if (a->recent.length == PROCESSES_MAX)
                announcement_free(g_queue_pop_tail(&a->recent));
        struct announcement *x = NEW(struct announcement);
        *x = (struct announcement){op->origin.node, op->caller, op->time.sec, text};
        g_queue_push_head(&a->recent, x);
        return text;
}

const char *announced_step(struct announced *a, const struct op *op) {
        if (op->kind == OP_TXN)
                return take_transaction(a, op);
        /* The daemon cannot tell apart the processes outside its PID namespace. */
        if ((op->kind != OP_RENAME && op->kind != OP_LINK) || op->caller.pid == 0)
                return nullptr;
        const GList *found = find_process(a, op);
        if (!found)
                return nullptr;
        struct announcement *x = found->data;
        if (op->time.sec < x->used_sec ||
            (uint64_t)op->time.sec - (uint64_t)x->used_sec > PAUSE_MAX_S)
                return nullptr;
        x->used_sec = op->time.sec;
        return x->text;
}
