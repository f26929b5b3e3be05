/* take_back.c: see take_back.h. */
#include "take_back.h"

#include "base/failpoint.h"
#include "base/log.h"

/* Of transactions that fail, or that leave something to do although they had room for more. */
constexpr unsigned ATTEMPTS_BEFORE = 4;
constexpr unsigned ATTEMPTS_AFTER = 256;
constexpr unsigned CHANGES_MAX = 32; /* attempts at the rule, which a new hard link makes fail */
constexpr size_t LINKS_LISTED = 1000;

enum take_back_step { STEP_MARK, STEP_CLOSE_BEFORE, STEP_CHANGE, STEP_CLOSE_AFTER, STEP_UNMARK };

struct take_back {
        struct take_back_request request;
        enum take_back_step step;
        guint index; /* of the directory that the step has come to */
        unsigned attempts, changes;
        size_t entries_max;
        GString *removed;
        size_t n_removed, n_kept;
        bool has_closed;
        char *writable; /* and gid: the first of the directories' rests */
        uint32_t gid;

        struct op op; /* under way; it points into the following */
        struct txn_builder builder;
        char xattr[RULE_XATTR_MAX];
        char *marker_text;
};

static void proceed(struct take_back *k);

static const struct hand_over *current(const struct take_back *k) {
        return k->request.hand_overs->pdata[k->index];
}

static void finish(struct take_back *k, errint_t error) {
        const size_t n_links = k->n_removed + k->n_kept;

        if (n_links > LINKS_LISTED)
                g_string_append_printf(k->removed, "and %zu more\n", n_links - LINKS_LISTED);
        struct take_back_result result = {.error = error,
                                          .removed = k->removed->str,
                                          .n_removed = k->n_removed,
                                          .n_kept = k->n_kept,
                                          .has_closed = k->has_closed,
                                          .writable = k->writable,
                                          .gid = k->gid};
        if (error < 0 && k->step != STEP_CHANGE)
                result.at = current(k);
        k->request.done(k->request.ctx, &result);
        (void)g_string_free(k->removed, TRUE);
        txn_builder_done(&k->builder);
        g_free(k->marker_text);
        g_free(k->writable);
        free(k);
}

static void begin_at(struct take_back *k, enum take_back_step step, guint index) {
        k->step = step;
        k->index = index;
        k->attempts = 0;
        k->entries_max = LIMIT_TXN_PATHS;
        proceed(k);
}

static void next_directory(struct take_back *k) {
        if (k->index + 1 < k->request.hand_overs->len)
                begin_at(k, k->step, k->index + 1);
        else if (k->step == STEP_UNMARK)
                finish(k, 0);
        else
                begin_at(k, k->step + 1, 0);
}

static void submit(struct take_back *k, struct op *op,
                   void (*done)(void *take_back, const struct op_result *result)) {
        op->caller = k->request.caller;
        env_system()->realtime(nullptr, &op->time.sec, &op->time.nsec);
        engine_submit(k->request.targets->cluster->engine, op, done, k, nullptr);
}

/* --- markers */

static void marker_applied(void *take_back, const struct op_result *result) {
        if (result->error == 0 || result->error == -ENODATA) /* another command has removed it */
                next_directory(take_back);
        else
                finish(take_back, result->error);
}

static void set_marker(struct take_back *k, bool present) {
        if (current(k)->keeps_links) {
                next_directory(k);
                return;
        }
        g_autofree char *name = hand_over_marker_name(current(k));
        g_free(k->marker_text);
        k->marker_text = hand_over_marker_text(current(k));
        const size_t len = present ? strlen(k->marker_text) : 0;
        k->op = rule_op(name, k->xattr, k->marker_text, len, RULE_REPLACE);
        submit(k, &k->op, marker_applied);
}

/* --- closing */

static void list_link(struct take_back *k, const char *verb, const char *path, size_t *count) {
        char quoted[LIMIT_PATH];

        if (k->n_removed + k->n_kept < LINKS_LISTED)
                g_string_append_printf(k->removed, "%s the symlink %s\n", verb,
                                       log_quote(path, strlen(path), quoted, sizeof(quoted)));
        (*count)++;
}

static void note_rest(struct take_back *k, const struct hand_over_rest *rest) {
        for (guint i = 0; i < rest->links->len; i++)
                list_link(k, "kept", rest->links->pdata[i], &k->n_kept);
        if (k->writable)
                return;
        k->writable = g_strdup(rest->writable);
        k->gid = rest->gid;
}

static void note_removed_links(struct take_back *k) {
        struct txn_reader reader;
        struct txn_entry e;

        for (txn_reader_init(&reader, &k->op); txn_next(&reader, &e);)
                if (e.action == TXN_DELETE)
                        list_link(k, "removed", e.path, &k->n_removed);
}

/* After a failed condition, the entries before it go by themselves. They include the directories
 * above that path, so the user loses ground with each attempt. */
static void closed(void *take_back, const struct op_result *result) {
        struct take_back *k = take_back;

        if (result->error == 0) {
                note_removed_links(k);
                k->has_closed = true;
                k->attempts += k->builder.n < LIMIT_TXN_PATHS;
                k->entries_max = LIMIT_TXN_PATHS;
        } else if (result->error == -ECANCELED) {
                k->attempts++;
                k->entries_max = MAX_OF((size_t)result->offset, (size_t)2) - 1;
        } else {
                finish(k, result->error);
                return;
        }
        proceed(k);
}

static void close_directory(struct take_back *k) {
        const struct command_targets *t = k->request.targets;
        const bool before = k->step == STEP_CLOSE_BEFORE;
        struct hand_over_rest rest = {.links = g_ptr_array_new_with_free_func(g_free)};
        const struct hand_over_closing closing = {.change = before ? k->request.change : nullptr,
                                                  .mountpoint = t->report->options->mountpoint,
                                                  .entries_max = k->entries_max,
                                                  .rest = &rest};

        txn_builder_done(&k->builder);
        txn_builder_init(&k->builder);
        errint_t r = hand_over_close(shared_state_read(t->state)->tree, current(k), closing,
                                     &k->builder);
        shared_state_done_read(t->state);
        if (!before && r == 0 && k->builder.n == 0)
                note_rest(k, &rest);
        g_ptr_array_unref(rest.links);
        g_free(rest.writable);
        if (before && r == -ENAMETOOLONG) /* the user must not be able to prevent the change */
                r = 0;
        if (r == 0 && (k->builder.n == 0 || (before && k->attempts == ATTEMPTS_BEFORE))) {
                next_directory(k);
                return;
        }
        if (r == 0 && k->attempts == ATTEMPTS_AFTER)
                r = -EBUSY;
        k->op = (struct op){};
        if (r == 0)
                r = txn_builder_finish(&k->builder, &k->op);
        if (r < 0)
                finish(k, r);
        else
                submit(k, &k->op, closed);
}

/* --- the rule */

static void changed(void *take_back, const struct op_result *result) {
        struct take_back *k = take_back;

        if (result->error == -EUCLEAN && ++k->changes < CHANGES_MAX) {
                begin_at(k, STEP_CLOSE_BEFORE, 0);
        } else if (result->error < 0) {
                finish(k, result->error);
        } else {
                failpoint_kill("take_back.changed");
                begin_at(k, STEP_CLOSE_AFTER, 0);
        }
}

static void proceed(struct take_back *k) {
        switch (k->step) {
        case STEP_MARK:
        case STEP_UNMARK:
                set_marker(k, k->step == STEP_MARK);
                break;
        case STEP_CLOSE_BEFORE:
        case STEP_CLOSE_AFTER:
                close_directory(k);
                break;
        case STEP_CHANGE:
                submit(k, k->request.change, changed);
                break;
        }
}

void take_back_start(struct take_back_request request) {
        struct take_back *k = NEW(struct take_back);

        PRE(request.hand_overs->len > 0);
        *k = (struct take_back){.request = request, .removed = g_string_new(nullptr)};
        txn_builder_init(&k->builder);
        begin_at(k, request.change ? STEP_MARK : STEP_CLOSE_AFTER, 0);
}
