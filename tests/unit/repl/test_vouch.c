/* test_vouch.c: a member vouches only if its witnesses confirm its database. */
#include "suites.h"

#include "member/election_info.h"
#include "repl/vouch.h"

#define PROMISED 7u
#define SEQ      40u

static const uint8_t cluster[16] = {1, 2, 3};
static struct state state;
static uint8_t note[REPL_NOTE_SIZE];
static struct vouch_evidence evidence;

static void write_note(struct epoch_note content, const uint8_t *cluster_id) {
        if (cluster_id)
                memcpy(content.cluster_id, cluster_id, sizeof(content.cluster_id));
        epoch_note_encode(&content, note);
}

static void setup(void) {
        state_init(&state);
        state.pos = (struct position){PROMISED, SEQ};
        write_note((struct epoch_note){.promised = PROMISED}, cluster);
        evidence = (struct vouch_evidence){
                .state = &state, .cluster_id = cluster, .promised = PROMISED, .note = note};
}

static void teardown(void) {
        state_done(&state);
}

static bool vouches(void) {
        return vouch_doubt(&evidence) == NULL;
}

static void set_watermark(uint64_t promised, uint64_t seq) {
        static struct watermark watermark;

        watermark = (struct watermark){promised, seq};
        evidence.watermark = &watermark;
}

START_TEST(each_bit_of_the_note_counts) {
        for (size_t bit = 0; bit < 8 * sizeof(note); bit++) {
                note[bit / 8] ^= (uint8_t)(1u << bit % 8);
                ck_assert(!vouches());
                note[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
        ck_assert(vouches());
        memset(note, 0, sizeof(note));
        ck_assert(!vouches());
        evidence.promised = 0; /* a founder */
        ck_assert(vouches());
}
END_TEST

START_TEST(the_note_must_not_be_ahead) {
        write_note((struct epoch_note){.promised = PROMISED - 1}, cluster);
        ck_assert(vouches());
        write_note((struct epoch_note){.promised = PROMISED}, NULL); /* of version 0.2.0 */
        ck_assert(vouches());
        write_note((struct epoch_note){.promised = PROMISED + 1}, cluster);
        ck_assert(!vouches());
        write_note((struct epoch_note){.promised = PROMISED, .acked = {PROMISED, SEQ + 1, 5, 1}},
                   cluster);
        ck_assert(!vouches());
        write_note((struct epoch_note){.promised = PROMISED}, (const uint8_t[16]){9});
        ck_assert(!vouches());
}
END_TEST

START_TEST(an_open_log_needs_the_watermark) {
        evidence.log_unflushed = true;
        ck_assert(!vouches());
        set_watermark(PROMISED, SEQ);
        ck_assert(vouches());
        set_watermark(PROMISED, SEQ + 1);
        ck_assert(!vouches());
        set_watermark(PROMISED + 1, SEQ);
        ck_assert(!vouches());
        set_watermark(PROMISED, SEQ);
        evidence.log_cut = true;
        ck_assert(!vouches());
}
END_TEST

START_TEST(a_copy_needs_the_watermark) {
        evidence.note_copied = true;
        ck_assert(!vouches());
        set_watermark(PROMISED, SEQ);
        ck_assert(vouches());
}
END_TEST

START_TEST(a_power_cut_explains_only_what_was_not_flushed) {
        struct epoch_note ahead = {.promised = PROMISED + 1,
                                   .acked = {.epoch = PROMISED, .seq = SEQ + 2},
                                   .flushed = SEQ};

        evidence.log_unflushed = evidence.log_cut = true;
        write_note(ahead, cluster);
        ck_assert(!vouches() && !vouch_flushed_loss(&evidence));
        ahead.flushed = SEQ + 1;
        write_note(ahead, cluster);
        ck_assert(vouch_flushed_loss(&evidence));
        ahead.promised = PROMISED - 1; /* a takeover has followed */
        write_note(ahead, cluster);
        ck_assert(!vouch_flushed_loss(&evidence));
        write_note((struct epoch_note){.promised = PROMISED + 1, .acked.epoch = PROMISED + 1},
                   cluster);
        ck_assert(vouch_flushed_loss(&evidence));
        memset(note, 0, sizeof(note));
        ck_assert(vouch_flushed_loss(&evidence));
}
END_TEST

START_TEST(a_closed_log_must_have_all_that_was_acknowledged) {
        evidence.log_cut = true;
        ck_assert(vouch_flushed_loss(&evidence));
        evidence.log_cut = false;
        write_note((struct epoch_note){.promised = PROMISED, .acked.seq = SEQ + 1}, cluster);
        ck_assert(vouch_flushed_loss(&evidence));
}
END_TEST

Suite *suite_vouch(void) {
        Suite *s = suite_create("vouch");
        TCase *t = tcase_create("vouch");

        tcase_add_checked_fixture(t, setup, teardown);
        tcase_add_test(t, each_bit_of_the_note_counts);
        tcase_add_test(t, the_note_must_not_be_ahead);
        tcase_add_test(t, an_open_log_needs_the_watermark);
        tcase_add_test(t, a_copy_needs_the_watermark);
        tcase_add_test(t, a_power_cut_explains_only_what_was_not_flushed);
        tcase_add_test(t, a_closed_log_must_have_all_that_was_acknowledged);
        suite_add_tcase(s, t);
        return s;
}
