/* test_digests.c: a state that differs is noticed, although each message has a valid checksum. */
#include "harness.h"
#include "image_take.h"
#include "suites.h"
#include "unit.h"

#include <string.h>
#include <sys/stat.h>

#define NAME    "a name that occurs once"
#define CONTENT "a content that occurs once"

static struct hcluster c;

static void write_file(void) {
        struct op op = {
                .kind = OP_CREATE,
                .create = {.parent = INO_ROOT, .name = {NAME, strlen(NAME)}, .mode = S_IFREG}};
        uint64_t token = hc_submit(&c, 0, &op, (struct op_payload){0});

        hc_settle(&c);
        hc_ok(&c, 0, token);
        token = hc_write(&c, 0, hc_reply(&c, 0, token)->result.ino, CONTENT, strlen(CONTENT));
        hc_settle(&c);
        hc_ok(&c, 0, token);
}

static bool change(uint8_t *p, size_t n, const char *text) {
        uint8_t *found = memmem(p, n, text, strlen(text));

        if (found)
                found[0] ^= 2;
        return found;
}

/* Returns the step that refuses an image in which this text is changed. */
static const char *refusing_step(const char *text) {
        CLEANUP(image_builder_freep) struct image_builder *builder = image_builder_new();
        CLEANUP(image_freep) struct image *image = NULL;
        CLEANUP(enc_done) struct enc bytes;
        struct state state;
        char fault[200];

        enc_init(&bytes, MIB);
        ck_assert_int_eq(image_take(&c.nodes[0].state, 1, &image), 0);
        ck_assert_int_eq(image_read(image, &bytes, SIZE_MAX), 0);
        ck_assert(!text || change(bytes.data, bytes.len, text));
        if (image_builder_add(builder, bytes.data, bytes.len) < 0)
                return "add";
        if (image_builder_end(builder, &state, &(uint64_t){0}, fault, sizeof(fault)) < 0)
                return "end";
        state_done(&state);
        return "none";
}

START_TEST(a_changed_image_is_refused) {
        hc_three(&c);
        write_file();
        ck_assert_str_eq(refusing_step(NULL), "none");
        ck_assert_str_eq(refusing_step(CONTENT), "add");
        ck_assert_str_eq(refusing_step(NAME), "end");
        hc_done(&c);
}
END_TEST

START_TEST(an_acknowledgement_with_another_digest_starts_a_round) {
        hc_three(&c);
        const uint64_t epoch = c.nodes[0].epoch;
        c.nodes[2].state.history.lo ^= 1;
        (void)hc_mkdir(&c, 0, "a");
        hc_tick(&c, 1000);
        ck_assert_uint_gt(c.nodes[0].epoch, epoch);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

static const char *to_change, *awaited_line;

/* Changes the first transfer that has the text, and renews the checksum of its message. */
static bool change_transfer(struct hcluster *cluster, size_t from, size_t to,
                            const struct wire_header *h) {
        const struct hnode *node = &cluster->nodes[to];
        const struct hmessage *m = &node->view->queue[node->at - 1];

        (void)from;
        if (h->type == WIRE_GIVE && to_change && change(m->data, m->len, to_change)) {
                wire_header_encode(h, m->data + WIRE_HEADER, m->len - WIRE_HEADER, NULL, 0,
                                   m->data);
                to_change = NULL;
        }
        return false;
}

static void watch_lines(struct hcluster *cluster, size_t i, const struct repl_effect *f) {
        (void)f;
        if (awaited_line && strstr(cluster->nodes[i].last_line, awaited_line))
                awaited_line = NULL;
}

static void leave_node_2_behind(bool by_log) {
        hc_three(&c);
        hc_crash(&c, 2);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        write_file();
        for (size_t i = 0; i < 2 && !by_log; i++)
                c.nodes[i].log_from = c.nodes[i].n_log;
        c.hooks.effect = watch_lines;
}

static void catch_up(bool by_log, const char *changed, const char *line) {
        leave_node_2_behind(by_log);
        to_change = changed;
        awaited_line = line;
        c.drop = change_transfer;
        hc_boot(&c, 2);
        hc_view(&c, ALL3);
        for (int i = 0; i < 10; i++)
                hc_tick(&c, 1000);
        ck_assert_pstr_eq(to_change, NULL);
        ck_assert_pstr_eq(awaited_line, NULL);
        hc_alike(&c, ALL3);
        ck_assert(hc_has(&c, 2, NAME));
        hc_done(&c);
}

START_TEST(a_changed_transfer_is_repeated) {
        catch_up(true, NAME, "replaying its log gives a different state");
        catch_up(false, NAME, "it sent data that was not requested");
        catch_up(false, CONTENT, "it sent data that was not requested");
}
END_TEST

/* Node 0's state changes after it was chosen, and before the epoch is active. */
static void change_after_the_choice(struct hcluster *cluster, size_t i, const struct hevent *e) {
        if (i != 0 || e->ev.kind != REPL_PERSISTED)
                return;
        cluster->nodes[0].state.history.lo ^= 1;
        cluster->hooks.event = NULL;
}

START_TEST(only_the_chosen_state_begins_an_epoch) {
        const char *lines[] = {"with a state other than the chosen one",
                               "its state is not the one that was chosen"};

        for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
                leave_node_2_behind(false);
                awaited_line = lines[i];
                c.hooks.event = change_after_the_choice;
                hc_crash(&c, 1);
                hc_boot(&c, 2);
                hc_view(&c, HC_SET(0, 2));
                hc_settle(&c);
                ck_assert_pstr_eq(awaited_line, NULL);
                hc_done(&c);
        }
}
END_TEST

Suite *suite_digests(void) {
        const TTest *tests[] = {
                a_changed_image_is_refused, an_acknowledgement_with_another_digest_starts_a_round,
                a_changed_transfer_is_repeated, only_the_chosen_state_begins_an_epoch};

        return suite_of("repl.digests", tests, ARRAY_LEN(tests));
}
