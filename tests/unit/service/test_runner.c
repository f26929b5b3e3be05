/* test_runner.c: the real runner and the real plan under seeded schedules (world.h).
 *
 * A schedule mixes changes in the tree with local edits, failures, standby, boots and kills. The
 * model checks each step as it happens. When the faults have ended, the rollouts must come to rest
 * without anybody's help. COTERIE_SEED is the first seed, and COTERIE_SEEDS their number; a single
 * one is printed. */
#include "unit.h"
#include "world.h"

#include <inttypes.h>
#include <string.h>

#define SEEDS       200U
#define RECOVERY_MS 150000U /* for a lease to expire, and for the retries and turns after it */

struct schedule {
        struct world world;
        bool has_writer; /* it rewrites a file every second, with the same content */
        uint64_t dns_ms[NODES];
};

static void pass_time(struct schedule *s, uint64_t ms) {
        struct world *w = &s->world;

        for (const uint64_t end = w->now_ms + ms; w->now_ms < end && !w->violation;) {
                world_run(w, MIN_OF(end - w->now_ms, s->has_writer ? 1000 : ms));
                if (s->has_writer && world_has_quorum(w))
                        world_commit(w, w->tree[w->position]);
        }
}

/* --- disturbances */

static int new_content(struct world *w, unsigned flaws) {
        PRE(w->n_contents + 1 < CONTENTS);
        w->flaws[++w->n_contents] = flaws;
        return w->n_contents;
}

static void change_tree(struct world *w) {
        struct files files = w->tree[w->position];
        const unsigned possible = ~((w->definition.health ? 0U : FAILS_HEALTH) |
                                    (w->definition.check ? 0U : FAILS_CHECK));
        const unsigned flaws = world_pick(w, 3) ? 0 : possible & 1U << world_pick(w, 4);

        for (int i = 0; i < FILES; i++) /* mostly, a change also corrects the last one */
                if (w->flaws[files.content[i]] && world_pick(w, 4))
                        files.content[i] = new_content(w, 0);
        files.content[world_pick(w, FILES)] = world_pick(w, 5) ? new_content(w, flaws) : 0;
        if (world_has_quorum(w)) {
                world_commit(w, files);
                w->cut_offs = 0;
        }
}

/* It corrects no bad file, or the node would pass a change that it does not run. */
static void edit_locally(struct world *w, struct machine *m) {
        const int file = world_pick(w, FILES), content = world_pick(w, 3) ? new_content(w, 0) : 0;

        w->is_local[content] = content != 0;
        if (!m->is_installing && !w->flaws[m->disk.now.content[file]])
                disk_edit(m, file, content);
}

static void toggle_standby(struct world *w, struct machine *m) {
        if (m->disk.pending || world_flaws(w, &m->disk.now))
                return;
        m->standby = !m->standby;
        m->runs = m->standby ? (struct files){0} : m->disk.now;
}

static void disturb(struct schedule *s) {
        struct world *w = &s->world;
        const int node = world_pick(w, NODES), kind = world_pick(w, 21);
        struct machine *m = w->turn && world_pick(w, 2) ? w->turn : &w->machines[node];

        if (w->is_traced)
                (void)printf("%8" PRIu64 " disturbance %d at node %d\n", w->now_ms, kind,
                             (int)(m - w->machines) + 1);
        if (kind < 7) {
                change_tree(w);
        } else if (kind < 11) {
                edit_locally(w, m);
        } else if (kind < 15) {
                machine_kill(m, kind >= 13);
                w->cut_offs = 0;
        } else if (kind == 15) {
                toggle_standby(w, &w->machines[NODES - 1]);
        } else if (kind == 16 && w->now_ms >= s->dns_ms[m - w->machines] + 5000) {
                m->dns_down = !m->dns_down;
                s->dns_ms[m - w->machines] = w->now_ms;
        } else if (kind == 17) {
                m->disk_full = !m->disk_full;
        } else if (kind == 20) {
                FOR_MACHINES (each, w)
                        machine_kill(each, true);
                w->cut_offs = 0;
        } else if (kind >= 18) {
                m->unplugged = true;
                pass_time(s, (uint64_t)world_pick(w, 40000));
                m->unplugged = false;
                w->cut_offs = 0;
        }
}

/* --- checkers */

static bool is_held_for_an_outage(const struct world *w) {
        for (int i = 0; i < NODES; i++)
                if (failure_is_outage(&w->machines[i].published.failure))
                        return true;
        return false;
}

static void check_rest(struct schedule *s, bool may_be_held) {
        struct world *w = &s->world;

        pass_time(s, RECOVERY_MS);
        const unsigned reloads = w->reloads;
        pass_time(s, 40000);
        const struct files *tree = &w->tree[w->position];
        const bool is_sound = !world_flaws(w, tree) && !(may_be_held && is_held_for_an_outage(w));
        world_require(w, w->reloads == reloads || !is_sound, "the reloads go on");
        FOR_MACHINES (m, w) {
                const bool has_tree = memcmp(&m->disk.installed, tree, sizeof(*tree)) == 0;
                world_require(w, !world_flaws(w, &m->runs) || m->disk.pending,
                              "a service still runs a bad change");
                world_require(w, m->published.phase != PHASE_CURRENT || has_tree,
                              "a node is current without the files");
                world_require(w, !is_sound || m->published.phase == PHASE_CURRENT,
                              "a sound change is stranded");
        }
}

static void define(struct world *w, GPtrArray *paths) {
        static char command[] = "true", path[] = "/t";

        g_ptr_array_add(paths, path);
        w->definition = (struct definition){.paths = paths,
                                            .check = world_pick(w, 4) ? command : NULL,
                                            .reload = command,
                                            .standby = command,
                                            .health = world_pick(w, 4) ? command : NULL,
                                            .targets = {{.path = path, .local = path}},
                                            .n_targets = 1,
                                            .settle_ms = 2000,
                                            .timeout_ms = 5000,
                                            .reverts = world_pick(w, 2)};
        w->definition.targets[0].merges = world_pick(w, 3);
        w->check_is_blind = world_pick(w, 3) == 0;
}

static void change_all(struct world *w) {
        struct files files;

        for (int i = 0; i < FILES; i++)
                files.content[i] = new_content(w, 0);
        world_commit(w, files);
}

/* Neither local files nor reloads that have failed before may let it reach a second node. */
static void end_a_service(struct schedule *s) {
        struct world *w = &s->world;
        const bool refuse = w->definition.health && world_pick(w, 4) == 0;
        bool is_ended = false;

        FOR_MACHINES (m, w) {
                m->has_stray_file = world_pick(w, 2);
                m->refuses_reloads = refuse;
        }
        if (refuse) {
                change_all(w);
                pass_time(s, 25000);
        }
        struct files files = w->tree[w->position];
        files.content[0] = new_content(w, ENDS_SERVICE);
        world_commit(w, files);
        pass_time(s, 40000);
        FOR_MACHINES (m, w)
                is_ended |= m->is_ended;
        world_require(w, is_ended, "no node has tried the change");
}

static const char *play(uint64_t seed, enum variant variant, bool is_traced) {
        g_autofree struct schedule *s = g_new0(struct schedule, 1);
        g_autoptr(GPtrArray) paths = g_ptr_array_new();
        struct world *w = &s->world;

        w->variant = variant;
        w->random = seed;
        w->is_traced = is_traced;
        define(w, paths);
        world_start(w);
        change_all(w);
        pass_time(s, 20000);
        s->has_writer = world_pick(w, 5) == 0;
        for (int left = 1 + world_pick(w, 25); left > 0; left--) {
                disturb(s);
                pass_time(s, (uint64_t)world_pick(w, world_pick(w, 3) ? 5000 : 40000));
        }
        FOR_MACHINES (m, w)
                m->dns_down = m->disk_full = false;
        check_rest(s, true);
        change_all(w);
        check_rest(s, false);
        end_a_service(s);
        world_done(w);
        return w->violation;
}

START_TEST(no_schedule_breaks_a_rule) {
        const char *only = getenv("COTERIE_SEED"), *count = getenv("COTERIE_SEEDS");
        const uint64_t first = only ? strtoull(only, NULL, 10) : 0;
        const uint64_t n = count ? strtoull(count, NULL, 10) : SEEDS;

        for (uint64_t seed = first; seed < first + n; seed++) {
                const char *violation = play(seed, RIGHT, n == 1);
                (void)fflush(stdout);
                ck_assert_msg(!violation, "seed %" PRIu64 ": %s", seed, violation);
        }
}
END_TEST

START_TEST(each_missing_safeguard_is_noticed) {
        static const char *const expected[VARIANTS] = {
                [MERGES_NOTHING] = "a file was touched that the tree has not changed",
                [SAVES_NOTHING] = "a local file was lost",
                [RESTORES_LAST_GOOD] = "a failed turn did not leave the node as it found it",
                [CHECKS_ONCE] = "a node kept files that fail the check",
                [NEVER_CONFIRMS] = "a node kept a change that cuts it off",
                [HAS_SHORT_LEASE] = "two nodes were cut off at once",
                [FORGETS_FAILURES] = "a change caused a second outage",
                [FORGETS_TRIAL] = "two nodes were cut off at once",
                [FORGETS_GOOD_STATE] = "the last good state was lost",
                [NEVER_RETRIES] = "a sound change is stranded",
                [SETTLES_BY_WRITES] = "the reloads go on",
                [HIDES_ENDED_SERVICE] = "a change ended two services",
        };

        for (enum variant v = RIGHT + 1; v < VARIANTS; v++) {
                unsigned seed = 0;
                while (seed < SEEDS && strcmp(play(seed, v, false) ?: "", expected[v]) != 0)
                        seed++;
                ck_assert_msg(seed < SEEDS, "never found: %s", expected[v]);
        }
}
END_TEST

/* --- single scenarios */

static struct world *begin_scenario(GPtrArray *paths) {
        struct world *w = g_new0(struct world, 1);

        define(w, paths);
        w->machines[NODES - 1].standby = true;
        world_start(w);
        change_all(w);
        world_run(w, 20000);
        w->reloads = 0;
        return w;
}

static void change_every_second(struct world *w, unsigned seconds, unsigned flaws) {
        for (unsigned i = 0; i < seconds; i++) {
                struct files files = w->tree[w->position];
                files.content[0] = new_content(w, flaws);
                world_commit(w, files);
                world_run(w, 1000);
        }
}

START_TEST(paths_that_never_settle_reach_all_nodes_now_and_then) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new();
        g_autofree struct world *w = begin_scenario(paths);

        change_every_second(w, 29, 0);
        ck_assert_uint_eq(w->reloads, 0);
        change_every_second(w, 21, 0);
        ck_assert_uint_eq(w->reloads, NODES - 1);
        FOR_MACHINES (m, w)
                ck_assert_int_gt(m->disk.installed.content[0], FILES);
        w->reloads = 0;
        change_every_second(w, 200, FAILS_RELOAD);
        ck_assert_uint_le(w->reloads, (NODES - 1) * 3 * 2); /* three attempts, and going back */
        world_done(w);
        ck_assert_pstr_eq(w->violation, NULL);
}
END_TEST

START_TEST(a_slow_deployment_is_not_loaded_by_halves) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new();
        g_autofree struct world *w = begin_scenario(paths);

        for (int i = 0; i < 5; i++) {
                w->spread_ms = w->now_ms;
                change_every_second(w, 20, 0);
        }
        ck_assert_uint_eq(w->reloads, 0);
        change_every_second(w, 30, 0);
        ck_assert_uint_eq(w->reloads, NODES - 1);
        world_done(w);
        ck_assert_pstr_eq(w->violation, NULL);
}
END_TEST

START_TEST(a_node_that_fails_is_retried_without_a_loop_of_reloads) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new();
        g_autofree struct world *w = begin_scenario(paths);
        struct machine *m = w->machines;

        m->disk_full = true;
        change_all(w);
        world_run(w, 3600000);
        ck_assert_uint_eq(w->reloads, 1); /* of the other node */
        m->disk_full = false;
        m->refuses_reloads = true;
        world_run(w, 3600000);
        ck_assert_uint_ge(w->reloads, 1 + (5 * 2));
        ck_assert_uint_le(w->reloads, 1 + (9 * 2));
        m->refuses_reloads = false;
        world_run(w, 3600000);
        ck_assert_int_eq(m->published.phase, PHASE_CURRENT);
        world_done(w);
        ck_assert_pstr_eq(w->violation, NULL);
}
END_TEST

static Suite *runner_suite(void) {
        const TTest *const tests[] = {no_schedule_breaks_a_rule, each_missing_safeguard_is_noticed,
                                      paths_that_never_settle_reach_all_nodes_now_and_then,
                                      a_slow_deployment_is_not_loaded_by_halves,
                                      a_node_that_fails_is_retried_without_a_loop_of_reloads};

        return suite_of("runner", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(runner_suite)
