/* modules.c: the admin modules on a bare engine, without a daemon or a mount. */
#include "admin/conflict_alarm.h"
#include "admin/messages.h"
#include "admin/nodekeys.h"

#include "core/nodestatus.h"
#include "engine/engine_rig.h"
#include "engine_internal.h"
#include "unit.h"
#include "workdir.h"
#include <string.h>

static void begin(void) {
        rig_setup();
        rig_open();
        rig_start();
}

static void end(void) {
        ck_assert_int_eq(rig_stop(), 0);
        rig_teardown();
}

START_TEST(message_reaches_the_log) {
        const struct op_caller caller = {.program = "tester"};
        struct answer answer = ANSWER;
        CLEANUP(enc_done) struct enc text = {0};

        begin();
        struct cluster cluster = {.engine = rig.engine, .net = rig.net, .standalone = true};
        struct messages *m = messages_new(&cluster, rig.state);
        ck_assert_int_eq(messages_say(m, &caller, 5, NULL, "", 0, answered, &answer), -EINVAL);
        ck_assert_int_eq(messages_say(m, &caller, 5, NULL, "hello", 5, answered, &answer), 0);
        ck_assert_int_eq(wait_answer(&answer), 0);
        enc_init(&text, 1024);
        ck_assert_int_eq(messages_text(m, &text), 0);
        enc_u8(&text, 0);
        ck_assert_ptr_nonnull(strstr((const char *)text.data, " notice tester: hello\n"));
        messages_free(m);
        end();
}
END_TEST

START_TEST(node_key_is_read_back) {
        CLEANUP(enc_done) struct enc keys = {0};
        struct nodestatus_item item;

        begin();
        struct nodekeys *k = nodekeys_new(rig.engine, rig.net);
        enc_init(&keys, NODESTATUS_MAX);
        ck_assert_int_eq(nodekeys_set(k, "rack", "b7", 2), 0);
        ck_assert_int_eq(nodekeys_get(k, 2, &keys), -ENOENT);
        ck_assert_int_eq(nodekeys_get(k, 1, &keys), 0);
        struct dec dec = nodestatus_begin(keys.data, keys.len);
        ck_assert(nodestatus_next(&dec, &item));
        ck_assert_uint_eq(item.len, 2);
        ck_assert_mem_eq(item.value, "b7", 2);
        nodekeys_free(k);
        end();
}
END_TEST

static void announce(struct messages *m, uint32_t uid, const char *text) {
        const struct op_caller caller = {.uid = uid};
        struct answer answer = ANSWER;
        const errint_t r = messages_say(m, &caller, 5, "coteried-conflicts", text, strlen(text),
                                        answered, &answer);

        ck_assert_int_eq(r, 0);
        ck_assert_int_eq(wait_answer(&answer), 0);
}

START_TEST(only_root_announces_conflict_records) {
        struct conflict_holders holders;

        workdir_enter();
        begin();
        struct cluster cluster = {.engine = rig.engine, .net = rig.net};
        struct messages *m = messages_new(&cluster, rig.state);
        struct conflicts *records = conflicts_new("db");
        struct conflict_alarm *alarm = conflict_alarm_new(&cluster, rig.state, records, NULL);
        announce(m, 0, "node 2 holds 3 records");
        announce(m, 1000, "node 2 holds 0 records");
        conflict_alarm_holders(alarm, &holders);
        ck_assert_uint_eq(holders.n, 1);
        ck_assert_uint_eq(holders.items[0].records, 3);
        messages_free(m);
        end();
        conflict_alarm_free(alarm);
        conflicts_free(records);
}
END_TEST

static void count_alarm(void *count, const char *text) {
        (void)text;
        ++*(unsigned *)count;
}

/* During a view change, a node takes requests although it is not primary yet. */
START_TEST(an_alarm_from_a_view_change_is_raised) {
        unsigned raised = 0;
        const struct conflict_listener listener = {.raised = count_alarm, .ctx = &raised};

        workdir_enter();
        begin();
        struct cluster cluster = {.engine = rig.engine, .net = rig.net};
        struct nodekeys *keys = nodekeys_new(rig.engine, rig.net);
        struct conflicts *records = conflicts_new("db");
        struct conflict_alarm *alarm = conflict_alarm_new(&cluster, rig.state, records, keys);
        conflict_alarm_set_unsaved(alarm, 2);

        const uint64_t epoch = atomic_exchange(&rig.engine->primary_epoch, 0);
        (void)conflict_alarm_tick(alarm, &listener);
        ck_assert_int_eq(do_barrier(), 0);
        atomic_store(&rig.engine->primary_epoch, epoch);
        for (int i = 0; i < 2; i++) {
                (void)conflict_alarm_tick(alarm, &listener);
                ck_assert_int_eq(do_barrier(), 0);
                ck_assert_uint_eq(raised, 1);
        }
        nodekeys_free(keys);
        end();
        conflict_alarm_free(alarm);
        conflicts_free(records);
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {message_reaches_the_log, node_key_is_read_back,
                                      only_root_announces_conflict_records,
                                      an_alarm_from_a_view_change_is_raised};
        return suite_of("admin", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
