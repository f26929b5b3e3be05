/* main.c: runs all suites of the replication machine. */
#include "suites.h"
#include "unit.h"

int main(void) {
        SRunner *r = srunner_create(suite_alone());
        srunner_add_suite(r, suite_wire());
        srunner_add_suite(r, suite_image());
        srunner_add_suite(r, suite_cluster());
        srunner_add_suite(r, suite_continuation());
        srunner_add_suite(r, suite_merge());
        srunner_add_suite(r, suite_split());
        srunner_add_suite(r, suite_rise());
        srunner_add_suite(r, suite_sides());
        srunner_add_suite(r, suite_witnesses());
        srunner_add_suite(r, suite_stall());
        srunner_add_suite(r, suite_absence());
        srunner_add_suite(r, suite_early());
        srunner_add_suite(r, suite_direct());
        srunner_add_suite(r, suite_digests());
        srunner_add_suite(r, suite_losses());
        srunner_add_suite(r, suite_donor());
        srunner_add_suite(r, suite_freeze());
        srunner_add_suite(r, suite_portions());
        srunner_add_suite(r, suite_share());
        srunner_add_suite(r, suite_nodestatus_messages());
        srunner_add_suite(r, suite_closes());
        srunner_add_suite(r, suite_batch());
        srunner_add_suite(r, suite_founding());
        srunner_add_suite(r, suite_vouch());
        srunner_add_suite(r, suite_explore());
        return unit_run_suites(r);
}
