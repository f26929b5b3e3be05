/* history_thin.c: see history_thin.h. */
#include "history_thin.h"

#include <glib.h>

#define OWN_WEIGHT   32.0 /* of a state's duration, against that of a gap */
#define BURST_FACTOR 4.0  /* a burst may take so many times longer than the state before it */
#define STOOD_NS     1e9
#define BEFORE_BURST 1e9  /* a factor that outweighs any other */
#define RECENT       1e18 /* the worth of a state that lasted a year */
#define CREDIT_NS    6e10 /* at most, since a gap can hide that a run was interrupted */

struct credit {
        double ns;
        bool begins_last_run;
};

struct thin_save {
        size_t first, end; /* its steps */
        double from, to;   /* of the state before it */
        uint64_t bytes;
};

struct choice {
        struct thin_save *kept;
        size_t n;
        size_t recent, newest;        /* how many at the end should stay, and how many must */
        const struct credit *credits; /* by step */
};

static void credit_runs(const struct thin_step *steps, size_t n, bool by_job, struct credit *ret) {
        for (size_t previous = 0, begin = 0, end = 1; end < n; end++) {
                const struct thin_author a = steps[begin].author, b = steps[end].author;
                if (end + 1 < n && a.person == b.person && (!by_job || a.job == b.job))
                        continue;
                const double ns =
                        MIN_OF((double)steps[end - 1].ns - (double)steps[begin].ns, CREDIT_NS);
                ret[previous].ns = MAX_OF(ret[previous].ns, ns);
                ret[begin].ns = MAX_OF(ret[begin].ns, ns);
                ret[end].ns = MAX_OF(ret[end].ns, ns);
                ret[begin].begins_last_run |= end + 1 == n;
                previous = begin;
                begin = end;
        }
}

static size_t gap_begin(const struct choice *c, size_t k) {
        return k > 0 ? c->kept[k - 1].end : 0;
}

/* Until all saves are in, gaps among the last ones do not count: they will merge with others. */
static size_t count_versions(const struct choice *c, bool complete) {
        size_t count = c->n;

        for (size_t k = 0; k + (complete ? 0 : c->newest) < c->n; k++)
                count += c->kept[k].first > gap_begin(c, k);
        return count;
}

static double worth(const struct choice *c, size_t k) {
        const struct thin_save *s = &c->kept[k];
        const double lasted = MAX_OF(s->to - s->from, 0), age = c->kept[c->n - 1].from - s->to;
        const struct credit credit = c->credits[s->first];
        const double sum = OWN_WEIGHT * (lasted + credit.ns) + MAX_OF(s[1].from - s[-1].to, 0);
        const bool stood = lasted >= STOOD_NS && BURST_FACTOR * lasted >= age;

        return stood || credit.begins_last_run ? BEFORE_BURST * sum
               : k + c->recent >= c->n         ? RECENT
                                               : sum;
}

/* False: none should go before the oldest. */
static bool drop_one(struct choice *c, struct thin_goal *goal) {
        size_t least = 1;

        if (c->n < c->newest + 2 ||
            (c->n == c->newest + 2 && c->kept[1].to - c->kept[1].from >= (double)goal->oldest_ns))
                return false;
        for (size_t k = 2; k + c->newest < c->n; k++)
                least = worth(c, k) < worth(c, least) ? k : least;
        goal->bytes -= MIN_OF(goal->bytes, c->kept[least].bytes);
        c->n--;
        memmove(c->kept + least, c->kept + least + 1, (c->n - least) * sizeof(*c->kept));
        return true;
}

static size_t end_of_save(const struct thin_step *steps, size_t n, size_t i) {
        for (i++; i < n && steps[i].continues;)
                i++;
        return i;
}

void thin_choose(struct thin_step *steps, size_t n, struct thin_goal goal) {
        const bool by_size = goal.bytes > 0;
        const uint64_t capacity = goal.capacity ?: thin_capacity(goal.versions);
        const bool all_fit = !by_size || goal.fitting >= goal.versions;
        cleanup_free struct thin_save *kept = xcalloc(by_size ? n : capacity + 2, sizeof(*kept));
        cleanup_free struct credit *credits = xcalloc(n, sizeof(*credits));
        struct choice c = {.kept = kept,
                           .credits = credits,
                           .recent = goal.versions,
                           .newest = MAX_OF(all_fit ? goal.versions : goal.fitting / 2, 1u)};

        PRE(by_size || goal.versions >= THIN_VERSIONS_MIN);
        credit_runs(steps, n, false, credits);
        credit_runs(steps, n, true, credits);
        for (size_t i = 0; i < n;) {
                struct thin_save s = {i, end_of_save(steps, n, i), (double)steps[i - (i > 0)].ns,
                                      (double)steps[i].ns, 0};
                for (; i < s.end; i++)
                        s.bytes += steps[i].bytes;
                if (steps[s.first].fate == THIN_KEPT)
                        kept[c.n++] = s;
                while (!by_size && count_versions(&c, i == n) > capacity && drop_one(&c, &goal))
                        continue;
        }
        while (goal.bytes > 0 && drop_one(&c, &goal))
                continue;
        for (size_t k = 1; k < c.n; k++) {
                const size_t begin = gap_begin(&c, k), end = kept[k].first;
                if (!by_size && end_of_save(steps, n, begin) == end)
                        continue; /* a gap would count as much as this one save */
                for (size_t i = begin; i < end; i++)
                        steps[i].fate = i + 1 == end ? THIN_ENDS_GAP : THIN_GONE;
        }
}
