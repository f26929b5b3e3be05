/* suites.h: the suites of this program. */
#pragma once

#include <check.h>

Suite *suite_absence(void);
Suite *suite_alone(void);
Suite *suite_closes(void);
Suite *suite_batch(void);
Suite *suite_cluster(void);
Suite *suite_continuation(void);
Suite *suite_digests(void);
Suite *suite_direct(void);
Suite *suite_donor(void);
Suite *suite_early(void);
Suite *suite_explore(void);
Suite *suite_founding(void);
Suite *suite_freeze(void);
Suite *suite_image(void);
Suite *suite_losses(void);
Suite *suite_merge(void);
Suite *suite_nodestatus_messages(void);
Suite *suite_portions(void);
Suite *suite_rise(void);
Suite *suite_share(void);
Suite *suite_split(void);
Suite *suite_sides(void);
Suite *suite_witnesses(void);
Suite *suite_stall(void);
Suite *suite_vouch(void);
Suite *suite_wire(void);
