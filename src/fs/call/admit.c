/* admit.c: see admit.h. */
#include "admit.h"

#include "base/hold.h"
#include "internal.h"
#include "recent.h"

#include <fcntl.h>

/* Requests do not say when their path was resolved. They may have waited for a lock of the kernel
 * since, so changes count for this long before their arrival. */
#define WALK_MS     2000u
#define RESTART_MS  10000u /* how long a restart is remembered */
#define ANSWER_MS   400u   /* a later answer may have waited for this node to run again */
#define FOUND_SLOTS 64u
/* As many calls as a replace makes. Further ones before any operation are better off with a window.
 */
#define DATAGRAM_CALLS 2u

/* The last restart of a thread. Those outside the daemon's PID namespace share one. */
struct admit_restart {
        uint64_t at_ms, absence;
        unsigned due;                /* second tries that have not come */
        uint64_t found[FOUND_SLOTS]; /* the inodes that it has looked up since */
};

struct admission {
        _Atomic bool has_restarts;
        pthread_mutex_t lock;     /* guards the rest */
        uint64_t epoch, began_ms; /* in which this node was last primary, and since when */
        uint64_t first_ms;        /* when it first was */
        uint64_t window_end_ms;
        uint64_t waited_ms;    /* when a call last came outside the window */
        unsigned waited_calls; /* how many have, without a pause or a window in between */
        uint64_t current_ms;   /* no change before this can have been missed */
        uint64_t absence;      /* counts the epochs before which changes were missed */
        GHashTable *restarts;
        uint64_t pruned_ms;
};

struct attempt {
        struct fs *fs;
        struct fs_call call;
        admitted_fn run;
        uint64_t arrived_ms;
        uint64_t epoch;         /* at that time */
        uint64_t walked_ms;     /* its path was resolved after this */
        uint64_t absence;       /* and after the changes of this one */
        bool may_race;          /* with a change that was answered early */
        bool may_use_datagrams; /* for its echo */
        bool may_be_second;     /* try of its call, which ESTALE would fail */
        bool is_open;           /* it belongs to an open file, and only waits for the quorum */
};

struct admission *admission_new(void) {
        struct admission *a = NEW(struct admission);

        (void)pthread_mutex_init(&a->lock, NULL);
        a->restarts = g_hash_table_new_full(NULL, NULL, NULL, free);
        return a;
}

void admission_free(struct admission *a) {
        g_hash_table_destroy(a->restarts);
        (void)pthread_mutex_destroy(&a->lock);
        free(a);
}

/* --- the window */

/* The lock is held. */
static void enter_epoch(struct fs *fs, uint64_t epoch, uint64_t now_ms) {
        struct admission *a = fs->admission;

        if (epoch == 0 || epoch == a->epoch)
                return;
        a->absence += recent_set_missed(fs->recent, a->current_ms, now_ms < a->began_ms + WALK_MS);
        if (a->epoch == 0)
                a->first_ms = now_ms;
        a->epoch = epoch;
        a->current_ms = a->began_ms = now_ms;
        a->window_end_ms = 0;
}

void admission_primary(struct fs *fs) {
        if (!fs_can_lag(fs))
                return;
        const uint64_t now_ms = fs_now_ms(fs), epoch = fs_standing(fs).epoch;
        HOLD(&fs->admission->lock);
        enter_epoch(fs, epoch, now_ms);
}

void admission_answered(struct fs *fs, uint64_t epoch, uint64_t sent_ms) {
        struct admission *a = fs->admission;
        const uint64_t answered_ms = MIN_OF(fs_now_ms(fs), sent_ms + ANSWER_MS);

        admission_primary(fs);
        HOLD(&a->lock);
        if (epoch != a->epoch)
                return;
        a->current_ms = MAX_OF(a->current_ms, sent_ms);
        a->waited_calls = 0;
        a->window_end_ms = MAX_OF(a->window_end_ms, answered_ms + ADMIT_WINDOW_MS);
}

/* --- restarts */

static struct admit_restart *restart_of(const struct admission *a, int32_t pid) {
        return g_hash_table_lookup(a->restarts, GINT_TO_POINTER(pid));
}

static gboolean is_old(gpointer pid, gpointer restart, gpointer now_ms) {
        (void)pid;
        return ((struct admit_restart *)restart)->at_ms + RESTART_MS < *(uint64_t *)now_ms;
}

/* The lock is held. */
static void prune(struct admission *a, uint64_t now_ms) {
        if (now_ms < a->pruned_ms + WALK_MS)
                return;
        a->pruned_ms = now_ms;
        (void)g_hash_table_foreach_remove(a->restarts, is_old, &now_ms);
        a->has_restarts = g_hash_table_size(a->restarts) > 0;
}

/* The lock is held. */
static struct admit_restart *restart_add(struct admission *a, int32_t pid, uint64_t now_ms) {
        prune(a, now_ms);
        struct admit_restart *x = restart_of(a, pid);
        if (!x) {
                x = NEW(struct admit_restart);
                (void)g_hash_table_insert(a->restarts, GINT_TO_POINTER(pid), x);
        }
        x->at_ms = now_ms;
        x->absence = a->absence;
        a->has_restarts = true;
        return x;
}

void fs_call_restarted(struct fs *fs, int32_t pid) {
        if (!fs_can_lag(fs))
                return;
        const uint64_t now_ms = fs_now_ms(fs);
        admission_primary(fs);
        HOLD(&fs->admission->lock);
        (void)restart_add(fs->admission, pid, now_ms);
}

static void expect_second_try(const struct attempt *t) {
        const int32_t pid = t->call.caller.pid;
        const uint64_t now_ms = fs_now_ms(t->fs);

        HOLD(&t->fs->admission->lock);
        struct admit_restart *x = restart_add(t->fs->admission, pid, now_ms);
        if (pid != 0 || x->due == 0) {
                memset(x->found, 0, sizeof(x->found));
                x->due = 0;
        }
        x->due += t->may_race;
        x->found[t->call.ino % FOUND_SLOTS] = t->call.ino; /* /proc/self/fd needs no lookup */
}

/* A second try looks up every name again. If one is missing, the call ends in the kernel. */
void admission_looked_up(struct fs *fs, int32_t pid, uint64_t ino) {
        if (!fs->admission->has_restarts)
                return;
        HOLD(&fs->admission->lock);
        struct admit_restart *x = restart_of(fs->admission, pid);
        if (x && ino != 0)
                x->found[ino % FOUND_SLOTS] = ino;
        else if (x && x->due > 0)
                x->due--;
}

/* --- what a call needs */

static bool edits_inode(const struct fs_call *call) {
        return call->kind == CALL_SETATTR || call->kind == CALL_SETXATTR ||
               call->kind == CALL_REMOVEXATTR;
}

/* It only reads, concerns a file that no other node knows, or belongs to an open file. */
static bool is_exempt(struct fs *fs, const struct fs_call *call) {
        if (fs_is_virtual(call->ino))
                return true;
        if (call->kind == CALL_UNLINK)
                return temp_exists(fs, call->ino, call->name);
        if (call->kind == CALL_OPEN && (call->flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY)
                return true;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, call->ino);
        if (!n)
                return false;
        if (call->set.set & FS_SET_SIZE &&
            (call->fh != 0 || (call->set.size == 0 && opening_has(n, call->caller.pid))))
                return true;
        HOLD(&n->lock);
        return n->tmpfile || n->temp.overhead != 0;
}

/* ftruncate(2) is the only call on a descriptor that the kernel marks as such. */
static bool may_use_descriptor(struct fs *fs, const struct fs_call *call) {
        if (!edits_inode(call) || call->set.set & FS_SET_SIZE)
                return false;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, call->ino);
        return n != NULL;
}

static bool has_opened(struct fs *fs, const struct fs_call *call) {
        if (!may_use_descriptor(fs, call))
                return false;
        HOLD(&fs->handles_lock);
        for (const struct handle *h = fs->handles; h; h = h->next)
                if (h->node->ino == call->ino && h->opener.pid == call->caller.pid)
                        return true;
        return false;
}

static bool has_descriptor(struct fs *fs, const struct fs_call *call) {
        const struct fs_backend *b = backend_of(fs);

        return has_opened(fs, call) ||
               (may_use_descriptor(fs, call) && call->caller.pid != 0 && b->holder_has_closed &&
                !b->holder_has_closed(b->ctx, call->caller.pid, call->ino, true));
}

/* Shells ignore errors of close(2), so an open must learn first that its writes can be sent. A new
 * file is an operation, or has a temporary name, whose close is one. Truncations and the calls on
 * an open file may join its gathered writes. */
static bool reports_own_result(struct fs *fs, const struct fs_call *call) {
        if (call->kind == CALL_OPEN || call->kind == CALL_TMPFILE)
                return false;
        return !edits_inode(call) ||
               (!(call->set.set & FS_SET_SIZE) && !may_use_descriptor(fs, call));
}

/* The lock is held. */
static unsigned count_waiting_call(struct admission *a, uint64_t now_ms) {
        if (now_ms >= a->waited_ms + ADMIT_WINDOW_MS)
                a->waited_calls = 0;
        a->waited_ms = now_ms;
        return ++a->waited_calls;
}

static void examine(struct attempt *t) {
        struct admission *a = t->fs->admission;
        const struct fs_call *call = &t->call;
        const struct fs_standing now = fs_standing(t->fs);

        t->epoch = now.epoch;
        t->may_race = now.early & EARLY_ELSEWHERE &&
                      (call->kind == CALL_OPEN || (edits_inode(call) && !has_opened(t->fs, call)));
        t->walked_ms = t->arrived_ms - MIN_OF(t->arrived_ms, (uint64_t)WALK_MS);
        const bool reports = reports_own_result(t->fs, call);
        HOLD(&a->lock);
        t->call.caller.in_window = now.epoch == a->epoch && t->arrived_ms < a->window_end_ms;
        if (!t->call.caller.in_window && reports)
                t->may_use_datagrams = count_waiting_call(a, t->arrived_ms) <= DATAGRAM_CALLS;
        prune(a, t->arrived_ms);
        struct admit_restart *x = restart_of(a, call->caller.pid);
        /* The restarts by the previous daemon are not known. */
        t->may_be_second = call->caller.pid == 0 || a->epoch == 0 ||
                           t->arrived_ms < (x ? x->at_ms : a->first_ms) + WALK_MS;
        if (!x)
                return;
        t->walked_ms = MAX_OF(t->walked_ms, x->at_ms);
        t->absence = x->absence;
        if (x->due > 0 && x->found[call->ino % FOUND_SLOTS] == call->ino) {
                x->due--;
                t->may_race = false; /* its first try has waited */
        }
}

/* --- the verdict */

static bool follows_absence(const struct attempt *t) {
        struct admission *a = t->fs->admission;

        HOLD(&a->lock);
        return t->absence != a->absence && t->arrived_ms < a->began_ms + WALK_MS;
}

static bool is_out_of_date(const struct attempt *t) {
        struct recent_changes *recent = t->fs->recent;
        const struct fs_call *call = &t->call;

        if (t->may_race &&
            (recent_since(recent, call->ino, t->walked_ms) || !fs_is_linked(t->fs, call->ino)))
                return true;
        if (!follows_absence(t))
                return false;
        const struct tree *tree = shared_state_read(t->fs->config.state)->tree;
        const bool missed = recent_was_missed(recent, tree, call->ino, !t->may_be_second) ||
                            recent_was_missed(recent, tree, call->other, false);
        shared_state_done_read(t->fs->config.state);
        return missed;
}

static void conclude(const struct attempt *t, struct fs_reply *r) {
        const struct fs_call *call = &t->call;
        const bool gone = fs_is_gone(t->fs, call->ino) || fs_is_gone(t->fs, call->other);

        if (gone || (is_out_of_date(t) && !has_descriptor(t->fs, call))) {
                expect_second_try(t);
                reply_err(r, -ESTALE);
                return;
        }
        t->run(t->fs, call, r);
}

/* --- waiting */

struct admit_waiter {
        struct attempt attempt;
        bool by_datagrams; /* its echo was ended */
        void *copies[3];   /* of what its call points to */
};

static void finish_waiting(struct gate *g, errint_t error) {
        cleanup_free struct admit_waiter *w = g->ctx;
        struct attempt *t = &w->attempt;
        struct fs_reply *r = gate_take_reply(g); /* NULL: its caller was interrupted */

        if (error == 0 && !t->call.caller.in_window && !t->is_open && !w->by_datagrams)
                admission_answered(t->fs, fs_standing(t->fs).epoch, t->arrived_ms);
        else
                admission_primary(t->fs);
        t->call.has_quorum = error == 0;
        if (r && t->is_open)
                t->run(t->fs, &t->call, r);
        else if (error < 0)
                reply_err(r, error == -ENOSPC ? error : fs_writable(t->fs) ?: -EROFS);
        else if (r)
                conclude(t, r);
        for (size_t i = 0; i < ARRAY_LEN(w->copies); i++)
                g_free(w->copies[i]);
}

static void echoed(void *gate, const struct op_result *result) {
        struct admit_waiter *w = ((struct gate *)gate)->ctx;

        w->by_datagrams = result->by_datagrams;
        gate_fail(gate, result->error);
        gate_pass(gate);
}

static void await_echo(const struct attempt *t, unsigned flags, struct fs_reply *r) {
        const struct fs_backend *b = backend_of(t->fs);
        struct gate *g = gate_new(t->fs, r, finish_waiting);
        struct admit_waiter *w = g->ctx = NEW(struct admit_waiter);
        struct fs_call *call = &w->attempt.call;

        w->attempt = *t;
        call->name = w->copies[0] = g_strdup(call->name);
        call->target = w->copies[1] = g_strdup(call->target);
        call->value = w->copies[2] = g_memdup2(call->value, call->len);
        if (t->may_use_datagrams)
                flags |= SUBMIT_BY_DATAGRAMS;
        b->echo(b->ctx, t->call.caller.in_window, flags, echoed, g);
}

void admit_later(struct fs *fs, const struct fs_call *call, unsigned flags, struct fs_reply *r,
                 admitted_fn run) {
        await_echo(&(struct attempt){.fs = fs, .call = *call, .run = run, .is_open = true},
                   SUBMIT_PATIENT | flags, r);
}

void admit_call(struct fs *fs, const struct fs_call *call, struct fs_reply *r, admitted_fn run) {
        const bool waits = fs_is_patient(fs) && guard_applies(fs, NULL, call->caller.pid);

        /* A read-only node refuses the call anyway, with the error that fits it. */
        if (!fs_can_lag(fs) || is_exempt(fs, call) || (!waits && fs_removable(fs) < 0)) {
                if (waits && call->set.set & FS_SET_SIZE)
                        admit_later(fs, call, 0, r, run);
                else
                        run(fs, call, r);
                return;
        }
        struct attempt t = {.fs = fs, .call = *call, .run = run, .arrived_ms = fs_now_ms(fs)};
        examine(&t);
        if (t.call.caller.in_window && !t.may_race)
                conclude(&t, r);
        else
                await_echo(&t, guard_applies(fs, NULL, call->caller.pid) ? SUBMIT_PATIENT : 0, r);
}
