/* note.c: the engine flushes the note when the state machine asks for that. */
#include "engine_rig.h"
#include "unit.h"

static _Atomic unsigned flushes;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
void __wrap_note_write(const char *db, const uint8_t *data, bool flush);
void __wrap_note_write(const char *db, const uint8_t *data, bool flush) {
        (void)db, (void)data;
        flushes += flush;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

START_TEST(only_the_first_note_is_flushed) {
        rig_setup();
        rig.note_db = "db";
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        ck_assert_int_eq(rig_stop(), 0);
        ck_assert_uint_eq(flushes, 1);
        rig_teardown();
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {only_the_first_note_is_flushed};

        return suite_of("engine.note", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
