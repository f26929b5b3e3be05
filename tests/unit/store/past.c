/* past.c: past_of against a list of the true states, for all short lives of a path, with every
 * way not to record a stretch of them and every way to lose versions afterwards. */
#include "store/past.h"
#include "unit.h"

#include <sys/stat.h>

#define LAST  5u  /* the sequence of the present */
#define OTHER 50u /* the size of a file on a discarded side, plus its sequence */

enum step { STAYS, IS_WRITTEN, IS_REMOVED, STEPS };
enum recording { RECORDS_ALL, IS_OFFLINE, EXCLUDES, LOSES_A_SPLIT, RECORDINGS };
enum loss { KEEPS_ALL, EXPIRES, PRUNES, MERGES, THINS, LOSES_ROWS, LOSES_A_VERSION, LOSSES };

struct node {
        unsigned truth[LAST + 1];   /* the size at each sequence; 0: the path is absent */
        unsigned reasons[LAST + 1]; /* bits by verdict: what may be said instead of the truth */
        struct history_version versions[LAST];
        struct history_path path;
        struct history_span span;
        struct history_fork fork;
        struct past_context context;
};

static struct history_mark mark(unsigned seq) {
        return (struct history_mark){.pos = {1, seq}};
}

static struct path_state file_of(unsigned size) {
        return size == 0 ? (struct path_state){}
                         : (struct path_state){.mode = S_IFREG, .ino = 7, .size = size};
}

/* For the sequences from `from` on, and before `to`. */
static void add_reason(struct node *n, unsigned from, unsigned to, enum past_verdict verdict) {
        for (unsigned seq = from; seq < to; seq++)
                n->reasons[seq] |= 1u << verdict;
}

static void live(struct node *n, unsigned life) {
        n->truth[0] = life % 2 * 100;
        life /= 2;
        for (unsigned seq = 1; seq <= LAST; seq++, life /= STEPS)
                n->truth[seq] = life % STEPS == STAYS        ? n->truth[seq - 1]
                                : life % STEPS == IS_WRITTEN ? seq
                                                             : 0;
}

/* The node has other states than the true ones after `from` and before `to`. */
static void record(struct node *n, enum recording how, unsigned from, unsigned to) {
        unsigned own[LAST + 1];

        memcpy(own, n->truth, sizeof(own));
        for (unsigned seq = from + 1; seq < to && (how == IS_OFFLINE || how == LOSES_A_SPLIT);
             seq++)
                own[seq] = how == IS_OFFLINE ? own[from] : OTHER + seq;
        for (unsigned seq = how == EXCLUDES ? to + 1 : 1; seq <= LAST; seq++)
                if (own[seq] != own[seq - 1])
                        n->versions[n->path.n++] =
                                (struct history_version){.at = mark(seq),
                                                         .what = VERSION_CONTENT,
                                                         .was = file_of(own[seq - 1])};
        n->span.n_gaps = how != RECORDS_ALL;
        n->span.gaps[0].from = mark(how == LOSES_A_SPLIT ? to - 1 : from);
        n->span.gaps[0].to = mark(to);
        n->span.gaps[0].patterns[0] = how == EXCLUDES ? 'f' : '\0';
        n->fork = (struct history_fork){mark(from).pos, mark(to - 1).pos};
        n->context.n_forks = how == LOSES_A_SPLIT;
        if (how == IS_OFFLINE)
                add_reason(n, from + 1, to,
                           own[from] == own[to] ? PAST_SAME_AROUND_GAP : PAST_OFFLINE);
        if (how == EXCLUDES)
                add_reason(n, 0, to, PAST_EXCLUDED);
        if (how == LOSES_A_SPLIT)
                add_reason(n, from + 1, to, PAST_DISCARDED);
}

/* It concerns the version with that index, and with most kinds of loss all before it. */
static void lose(struct node *n, enum loss how, size_t index) {
        struct history_version *v = &n->versions[index];
        const unsigned seq = (unsigned)v->at.pos.seq;

        if (how == THINS || how == LOSES_A_VERSION) {
                add_reason(n, index > 0 ? (unsigned)v[-1].at.pos.seq : 0, seq,
                           how == THINS ? PAST_PRUNED : PAST_DAMAGED);
                v->what = how == THINS ? VERSION_CONTENT : VERSION_LOST;
                v->was = (struct path_state){.mode = S_IFREG, .size = how == THINS};
                return;
        }
        add_reason(n, 0, seq,
                   how == EXPIRES      ? PAST_BEFORE_HISTORY
                   : how == LOSES_ROWS ? PAST_DAMAGED
                                       : PAST_PRUNED);
        *(how == EXPIRES  ? &n->span.begin
          : how == MERGES ? &n->context.merged
                          : &n->path.floor) = v->at;
        if (how == LOSES_ROWS)
                n->context.lost = v->at;
        n->path.versions += index + 1;
        n->path.n -= index + 1;
}

static bool is_right(const struct node *n, unsigned seq, struct past_answer past) {
        const unsigned size = past.next ? (unsigned)past.next->was.size : n->truth[LAST];
        const unsigned around_gap = 1u << PAST_SAME_AROUND_GAP;

        if (past.verdict == PAST_KNOWN)
                return n->reasons[seq] == 0 && size == n->truth[seq];
        if (past.verdict == PAST_SAME_AROUND_GAP)
                return n->reasons[seq] == around_gap &&
                       size == n->truth[n->span.gaps[0].to.pos.seq];
        return n->reasons[seq] & 1u << past.verdict && !past.next;
}

/* Returns a bit for each verdict that was given. */
static unsigned ask_all(unsigned life, enum recording how, unsigned from, unsigned to) {
        static struct node n;
        unsigned given = 0;

        for (unsigned variant = 0; variant < LOSSES * LAST; variant++) {
                memset(n.reasons, 0, sizeof(n.reasons));
                n.span.begin = mark(0);
                n.path = (struct history_path){.path = "/f", .versions = n.versions};
                n.context = (struct past_context){.span = &n.span, .forks = &n.fork, .exclude = ""};
                live(&n, life);
                record(&n, how, from, to);
                if (variant / LAST != KEEPS_ALL && variant % LAST < n.path.n)
                        lose(&n, variant / LAST, variant % LAST);
                for (unsigned seq = 0; seq <= LAST; seq++) {
                        const struct past_answer past = past_of(
                                &n.path, &(struct past_moment){.at = mark(seq)}, &n.context);
                        if (!is_right(&n, seq, past))
                                ck_abort_msg(
                                        "life %u, recording %d in %u..%u, loss %u: verdict %d at %u",
                                        life, how, from, to, variant, past.verdict, seq);
                        given |= 1u << past.verdict;
                }
        }
        return given;
}

START_TEST(the_answer_is_the_true_state_or_a_true_reason) {
        unsigned lives = 2, given = 0;

        for (unsigned seq = 1; seq <= LAST; seq++)
                lives *= STEPS;
        for (unsigned life = 0; life < lives; life++)
                for (enum recording how = 0; how < RECORDINGS; how++)
                        for (unsigned to = 1; to <= LAST; to++)
                                for (unsigned from = 0; from < to; from++)
                                        given |= ask_all(life, how, from, to);
        ck_assert_uint_eq(given | 1u << PAST_ABSENT_OR_TEMPORARY, (2u << PAST_DAMAGED) - 1);
}
END_TEST

static enum past_verdict verdict_at(unsigned seq, const struct history_version *versions,
                                    size_t n) {
        static const struct history_span span;
        const struct past_context c = {
                .span = &span, .exclude = "", .neighbors_pruned = {1, 90}, .is_absent = true};

        return past_of(&(struct history_path){"/f", {}, versions, n},
                       &(struct past_moment){.at = mark(seq)}, &c)
                .verdict;
}

START_TEST(only_a_version_of_its_own_proves_that_a_name_was_free) {
        struct history_version versions[] = {
                {.at = mark(10), .what = VERSION_CREATED},
                {.at = mark(20), .what = VERSION_DELETED, .was = file_of(1)}};

        ck_assert_int_eq(verdict_at(8, versions, 2), PAST_ABSENT_OR_TEMPORARY);
        ck_assert_int_eq(verdict_at(9, versions, 2), PAST_KNOWN);
        ck_assert_int_eq(verdict_at(30, versions, 2), PAST_KNOWN);
        ck_assert_int_eq(verdict_at(30, versions, 0), PAST_ABSENT_OR_TEMPORARY);
        versions[1].folded_use_may_follow = true;
        ck_assert_int_eq(verdict_at(30, versions, 2), PAST_ABSENT_OR_TEMPORARY);
        ck_assert_int_eq(verdict_at(90, versions, 2), PAST_KNOWN);
}
END_TEST

START_TEST(steps_that_a_save_has_lost_and_long_paths_are_unknown) {
        struct history_version versions[] = {
                {.at = mark(10), .what = VERSION_CONTENT, .was = file_of(1)},
                {.at = mark(20), .what = VERSION_CONTENT, .was = file_of(2), .step_back = 3}};

        ck_assert_int_eq(verdict_at(9, versions, 2), PAST_KNOWN);
        ck_assert_int_eq(verdict_at(16, versions, 2), PAST_PRUNED);
        ck_assert_int_eq(verdict_at(17, versions, 2), PAST_KNOWN);
        versions[1].what |= VERSION_TOO_DEEP;
        ck_assert_int_eq(verdict_at(9, versions, 2), PAST_EXCLUDED);
        ck_assert_int_eq(verdict_at(20, versions, 2), PAST_KNOWN);
}
END_TEST

static Suite *past_suite(void) {
        const TTest *tests[] = {the_answer_is_the_true_state_or_a_true_reason,
                                only_a_version_of_its_own_proves_that_a_name_was_free,
                                steps_that_a_save_has_lost_and_long_paths_are_unknown};

        return suite_of("store.past", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(past_suite)
