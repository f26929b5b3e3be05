/* history_replaced.c: what the history says after the state was replaced, and of ended epochs. */
#include "store_helper.h"
#include "unit.h"

#include "base/log.h"
#include "store/history.h"
#include "store/replaced.h"
#include "store/timeline.h"

#include <sys/stat.h>

#define PROMISED 7u

static struct bed bed;
static struct rig other;

static void open_rig(struct rig *r, const char *path) {
        rig_init(r, &(struct store_config){.path = path,
                                           .level = LEVEL_FILESYSTEM,
                                           .log_size = 4 * MIB,
                                           .feature_level = FEATURE_LEVEL_NEWEST,
                                           .history = true,
                                           .boot_id = "1",
                                           .disk = simdisk_disk(bed.disk)});
        OK(rig_open(r));
}

static struct position save(struct rig *r, uint64_t epoch, const char *text) {
        r->epoch = epoch;
        if (!rig_lookup(r, "f"))
                OK(rig_create(r, "f", S_IFREG | 0644));
        OK(rig_replace(r, "f", text, strlen(text)));
        OK(rig_write_out(r));
        return r->state.pos;
}

static void begin(void) {
        log_set_level(LOG_LEVEL_ERROR);
        bed.disk = simdisk_new(NULL);
        open_rig(&bed.r, DB);
        open_rig(&other, "other/db");
}

static void end(void) {
        rig_done(&other);
        bed_end(&bed);
}

static void take_other(enum replacement_reason reason) {
        struct store *s = bed.r.store;

        OK(s->ops->set_promised(s, PROMISED));
        const struct state own = bed.r.state;
        bed.r.state = other.state;
        other.state = own;
        bed.r.number += other.number; /* or its next requests would count as repeated */
        const struct state *old = reason == REPLACED_BY_COPY ? NULL : &other.state;
        store_replaced(s, &(struct replacement){reason, old, &bed.r.state});
        OK(s->ops->replace(s, &bed.r.state, PROMISED, NULL, NULL));
}

static struct history_view *view(void) {
        struct history_view *v = NULL;

        OK(history_view_open(store_history(bed.r.store), "/f", bed.r.state.pos, &v));
        return v;
}

static void expect_content(struct position at, const char *text) {
        CLEANUP(history_view_closep) struct history_view *v = view();
        CLEANUP(blob_unrefp) struct blob *live = NULL, *content = NULL;
        struct history_path p;
        char bytes[32] = "";

        OK(history_view_check(v, at));
        OK(history_view_next(v, "", at, &p));
        ck_assert_msg(p.n > 0, "no version has \"%s\"", text);
        OK(tree_content(bed.r.state.tree, p.versions[0].was.ino, &live));
        OK(history_content(store_history(bed.r.store), &p.versions[0].was, at, live,
                           bed.r.state.pos, &content));
        (void)blob_read(content, 0, bytes, sizeof(bytes) - 1);
        ck_assert_str_eq(bytes, text);
}

/* The other side has a lower epoch, a lower sequence, or the very same position. */
START_TEST(a_takeover_that_does_not_advance_keeps_the_versions) {
        static const struct position theirs[] = {{2, 9}, {3, 2}, {3, 3}};

        for (size_t i = 0; i < ARRAY_LEN(theirs); i++) {
                begin();
                const struct position first = save(&bed.r, 1, "first");
                const struct position own = save(&bed.r, 3, "own");
                while (other.state.pos.seq < theirs[i].seq)
                        (void)save(&other, theirs[i].epoch, "of the other side");
                ck_assert_int_le(position_cmp(other.state.pos, own), 0);
                take_other(REPLACED_BY_TAKEOVER);
                for (unsigned start = 0; start < 2; start++) {
                        expect_content(first, "first");
                        expect_content(own, "own");
                        bed_kill(&bed);
                        OK(rig_open(&bed.r));
                }
                (void)save(&bed.r, theirs[i].epoch, "fetched later"); /* still of that epoch */
                OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
                expect_content(own, "own");
                expect_content((struct position){PROMISED, theirs[i].seq}, "of the other side");
                end();
        }
}
END_TEST

START_TEST(a_copy_begins_a_new_history) {
        begin();
        (void)save(&bed.r, 1, "own");
        const struct position of_copy = save(&other, 2, "of the copy");
        take_other(REPLACED_BY_COPY);
        struct history_view *v = view();
        ck_assert_int_eq(position_cmp(history_view_span(v)->begin.pos, of_copy), 0);
        history_view_close(v);
        end();
}
END_TEST

static errint_t check(struct position pos) {
        CLEANUP(history_view_closep) struct history_view *v = view();

        return history_view_check(v, pos);
}

START_TEST(a_position_beyond_an_epoch_is_refused_also_if_its_end_is_forgotten) {
        begin();
        const struct position last = save(&bed.r, 1, "first");
        for (bed.r.epoch = 2; bed.r.epoch < TIMELINE_EPOCHS_MAX + 10; bed.r.epoch++) {
                OK(rig_unlink(&bed.r, "missing")); /* which leaves no version */
                OK(rig_write_out(&bed.r));
                OK(check(last));
                OK(check(bed.r.state.pos));
                ck_assert_int_eq(check((struct position){1, last.seq + 1}), -ENOENT);
        }
        end();
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {a_takeover_that_does_not_advance_keeps_the_versions,
                                a_copy_begins_a_new_history,
                                a_position_beyond_an_epoch_is_refused_also_if_its_end_is_forgotten};

        return suite_of("store.history_replaced", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
