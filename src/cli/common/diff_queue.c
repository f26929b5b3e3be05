/* diff_queue.c: see diff_queue.h. The first batches are small, so that a pager or head(1) gets its
 * lines early. */
#include "diff_queue.h"

#include "core/limits.h"
#include "diff_batch.h"
#include "unified.h"

constexpr size_t FIRST_STEPS = 16;
constexpr size_t GROWTH = 8;
constexpr uint64_t BYTES_MAX = 8 * MIB; /* of the contents in one batch */

struct diff_queue_batch {
        FILE *stream; /* writes `text`, which is all output but that of the pairs */
        char *text;
        size_t len;
        GArray *pairs;   /* struct diff_pair */
        GArray *offsets; /* size_t: where each pair belongs in the text */
        size_t steps;
        uint64_t bytes;
};

static struct {
        struct cli *cli; /* NULL: nothing is held back */
        void (*before_message)(void);
        struct diff_queue_batch *batch; /* NULL: empty */
        size_t steps_max;
        int exit;
} queue;

static void pair_done(void *pair) {
        struct diff_pair *p = pair;

        for (unsigned side = 0; side < 2; side++) {
                g_free(p->labels[side]);
                blob_unref(p->contents[side]);
        }
        if (p->text)
                g_string_free(p->text, true);
}

static struct diff_queue_batch *current_batch(void) {
        if (queue.batch)
                return queue.batch;
        struct diff_queue_batch *b = queue.batch = NEW(struct diff_queue_batch);
        b->stream = open_memstream(&b->text, &b->len);
        POST(b->stream);
        b->pairs = g_array_new(false, false, sizeof(struct diff_pair));
        g_array_set_clear_func(b->pairs, pair_done);
        b->offsets = g_array_new(false, false, sizeof(size_t));
        return b;
}

/* A pair that the batch has missed gets a run of its own, which can say what is wrong. */
static int print_pair(const struct diff_pair *p) {
        if (!p->text)
                return cli_unified_diff(queue.cli, p->labels[0], p->contents[0], p->labels[1],
                                        p->contents[1]);
        unified_print(stdout, p->text);
        return 0;
}

static void print_batch(void) {
        cleanup_free struct diff_queue_batch *b =
                steal_pointer(&queue.batch); /* a message calls this too */
        size_t at = 0;

        if (!b)
                return;
        const int closed = fclose(b->stream);
        POST(closed == 0); /* only memory can lack */
        struct diff_pair *pairs = (void *)b->pairs->data;
        if (b->pairs->len > 1)
                diff_batch_run(pairs, b->pairs->len);
        for (guint i = 0; i < b->pairs->len && queue.exit == 0; i++) {
                const size_t offset = g_array_index(b->offsets, size_t, i);
                (void)fwrite(b->text + at, 1, offset - at, stdout); /* main checks the stream */
                at = offset;
                queue.exit = print_pair(&pairs[i]);
        }
        if (queue.exit == 0)
                (void)fwrite(b->text + at, 1, b->len - at, stdout);
        (void)fflush(stdout);
        g_array_unref(b->pairs);
        g_array_unref(b->offsets);
        free(b->text);
}

static void before_message(void) {
        print_batch();
        if (queue.before_message)
                queue.before_message();
}

void diff_queue_begin(struct cli *cli) {
        PRE(!queue.cli);
        queue = (typeof(queue)){.cli = cli,
                                .before_message = cli->before_message,
                                .steps_max = MIN_OF(FIRST_STEPS, diff_batch_max())};
        cli->before_message = before_message;
}

int diff_queue_end(int exit) {
        print_batch();
        queue.cli->before_message = queue.before_message;
        queue.cli = nullptr;
        return exit ?: queue.exit;
}

FILE *diff_queue_output(void) {
        return queue.cli ? current_batch()->stream : stdout;
}

void diff_queue_step(void) {
        struct diff_queue_batch *b = queue.batch;

        if (!b || (++b->steps < queue.steps_max && b->bytes < BYTES_MAX))
                return;
        print_batch();
        queue.steps_max = MIN_OF(queue.steps_max * GROWTH, diff_batch_max());
}

int diff_queue_add(const struct cli *cli, const char *old_label, struct blob *old,
                   const char *new_label, struct blob *new) {
        if (!queue.cli)
                return cli_unified_diff(cli, old_label, old, new_label, new);
        struct diff_queue_batch *b = current_batch();
        if (!unified_print_one_sided(b->stream, old_label, old, new_label, new)) {
                const size_t offset = (size_t)ftell(b->stream);
                const struct diff_pair pair = {.labels = {g_strdup(old_label), g_strdup(new_label)},
                                               .contents = {blob_ref(old), blob_ref(new)}};
                g_array_append_vals(b->pairs, &pair, 1);
                g_array_append_vals(b->offsets, &offset, 1);
        }
        b->bytes += blob_size(old) + blob_size(new);
        diff_queue_step();
        return queue.exit;
}
