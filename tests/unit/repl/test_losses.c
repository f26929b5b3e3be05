/* test_losses.c: random forks. The list of losses, which is made without the tree at the fork, is
 * compared with a three-way comparison that has that tree. */
#include "catchup/fork.h"
#include "core/op_traits.h"
#include "member/election_info.h"
#include "opgen.h"
#include "suites.h"

#include <glib.h>
#include <sys/stat.h>

#define SEEDS 150

struct side {
        struct opgen gen;
        struct reftree *ref;
        struct state state;
        int64_t clock;
        GHashTable *changed; /* if set, gets each path that an operation changes */
};

static GHashTable *inodes_of(const struct side *s);

static void note_changes(struct side *s, GHashTable *a, GHashTable *b, uint64_t edited) {
        GHashTableIter it;
        void *path, *ino;

        g_hash_table_iter_init(&it, a);
        while (g_hash_table_iter_next(&it, &path, &ino))
                if (ino != g_hash_table_lookup(b, path) || GPOINTER_TO_SIZE(ino) == edited)
                        g_hash_table_add(s->changed, g_strdup(path));
}

/* One writer in one epoch. A wild clock jumps back and forth. */
static void work(struct side *s, uint64_t writer, unsigned n, bool wild) {
        CLEANUP(change_set_done) struct change_set changes;
        uint64_t epoch = s->state.pos.epoch + 1;

        change_set_init(&changes);
        for (uint64_t k = 1; k <= n; k++) {
                struct op op = *opgen_next(&s->gen, s->ref);
                struct op_result result;
                s->clock += wild ? (int64_t)opgen_random(&s->gen, 201) - 100 : 1;
                op.time = (struct timestamp){.sec = s->clock, .nsec = (uint32_t)writer};
                op.origin = (struct op_origin){
                        .node = (uint32_t)writer, .incarnation = writer, .number = k};
                g_autoptr(GHashTable) before = s->changed ? inodes_of(s) : NULL;
                reftree_apply(s->ref, &op, &result);
                ck_assert_int_eq(state_apply(&s->state, epoch, &op, &writer, sizeof(writer),
                                             &changes, &result),
                                 0);
                if (!before || changes.n == 0)
                        continue;
                g_autoptr(GHashTable) after = inodes_of(s);
                note_changes(s, before, after, 0);
                note_changes(s, after, before,
                             op_kind_has(op.kind, OP_EDITS_INODE) ? result.ino : 0);
                for (size_t i = 0; i < changes.n_steps; i++)
                        g_hash_table_add(s->changed, g_strdup(changes.steps[i].path));
        }
}

static void side_begin(struct side *s, uint64_t seed, bool wild) {
        *s = (struct side){.ref = reftree_new(), .clock = 1000000};
        opgen_init(&s->gen, seed);
        state_init(&s->state);
        work(s, 1, 200, wild);
}

static void side_done(struct side *s) {
        state_done(&s->state);
        opgen_done(&s->gen);
        reftree_free(s->ref);
}

static char *describe(const struct attr *a, const struct blob *content, const void *xattrs,
                      size_t n) {
        return g_strdup_printf("%o %u %u %u %jx %x", a->mode, a->uid, a->gid, a->rdev,
                               (uintmax_t)blob_digest(content).lo, crc32c(0, xattrs, n));
}

struct listing {
        const struct tree *tree;
        GHashTable *paths;
        const char *dir;
};

static bool list_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                       uint32_t mode) {
        struct listing l = *(struct listing *)ctx;
        char *path = g_strdup_printf("%s/%.*s", l.dir, (int)len, name);
        struct tree_inode_state inode;
        CLEANUP(enc_done) struct enc x;

        (void)cookie;
        enc_init(&x, OP_HEAD_MAX);
        POST(tree_inode_state(l.tree, ino, &inode) == 0 &&
             tree_xattrs_encode(l.tree, ino, &x) == 0);
        g_hash_table_insert(l.paths, path, describe(&inode.attr, inode.content, x.data, x.len));
        l.dir = ino == INO_ROOT ? "" : path;
        return !S_ISDIR(mode) || tree_readdir(l.tree, ino, 2, list_entry, &l) == 0;
}

static GHashTable *paths_of(const struct side *s) {
        struct listing l = {s->state.tree,
                            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free), ""};
        ck_assert(list_entry(&l, 0, "", 0, INO_ROOT, S_IFDIR));
        return l.paths;
}

/* Their paths after applying our losses to them. */
static GHashTable *recovered(const struct side *ours, const struct side *theirs, bool precautions,
                             size_t *ret_alarms) {
        CLEANUP(fork_done) struct fork f;
        GHashTable *paths = paths_of(theirs);

        fork_find(&ours->state, &theirs->state, false, &f);
        CLEANUP(discarded_freep) struct discarded *list = losses_find(&f);
        *ret_alarms = 0;
        for (size_t i = 0; i < list->n; i++) {
                const struct discarded_item *x = &list->items[i];
                *ret_alarms += !x->precaution;
                if (x->kind == DISCARDED_REMOVAL)
                        g_hash_table_remove(paths, x->path);
                else if (x->kind == DISCARDED_ENTRY && (precautions || !x->precaution))
                        g_hash_table_insert(
                                paths, g_strdup(x->path),
                                describe(&x->attr, x->content, x->xattrs, x->xattrs_len));
        }
        return paths;
}

enum { WILD = 1, WE_HAVE_NO_LINEAGE = 2, THEY_HAVE_NO_LINEAGE = 4, MODES = 8 };
enum { LINEAGES_BEGIN_AT_FORK = MODES };

static void try_fork(uint64_t seed, int mode, unsigned our_ops, unsigned their_ops) {
        CLEANUP(side_done) struct side ours, theirs;
        bool wild = mode & WILD;
        size_t alarms;
        GHashTableIter it;
        void *path, *value;

        side_begin(&ours, seed, wild);
        side_begin(&theirs, seed, wild);
        if (mode & LINEAGES_BEGIN_AT_FORK) {
                state_restore_lineage(&ours.state, NULL, 0);
                state_restore_lineage(&theirs.state, NULL, 0);
        }
        g_autoptr(GHashTable) base = paths_of(&ours);
        theirs.gen.state += 12345;
        work(&ours, 2, our_ops, wild);
        work(&theirs, 3, their_ops, wild);
        if (mode & WE_HAVE_NO_LINEAGE)
                state_restore_lineage(&ours.state, NULL, 0);
        if (mode & THEY_HAVE_NO_LINEAGE)
                state_restore_lineage(&theirs.state, NULL, 0);
        g_autoptr(GHashTable) wanted = paths_of(&ours);
        g_autoptr(GHashTable) got = recovered(&ours, &theirs, mode & WE_HAVE_NO_LINEAGE, &alarms);

        g_hash_table_iter_init(&it, wanted);
        while (g_hash_table_iter_next(&it, &path, &value))
                if (g_strcmp0(value, g_hash_table_lookup(base, path)) != 0 &&
                    g_strcmp0(value, g_hash_table_lookup(got, path)) != 0)
                        ck_abort_msg("seed %ju: %s is lost", (uintmax_t)seed, (char *)path);
        if (our_ops == 0)
                ck_assert_uint_eq(alarms, 0);
        if (their_ops == 0 && !(mode & WE_HAVE_NO_LINEAGE))
                ck_assert_msg(g_hash_table_size(got) == g_hash_table_size(wanted),
                              "seed %ju: a removal is lost", (uintmax_t)seed);
}

START_TEST(every_change_is_recoverable) {
        for (unsigned seed = 0; seed < SEEDS; seed++)
                try_fork(seed + SEEDS * (unsigned)_i, _i, seed % 5 * 15, seed % 3 * 30);
}
END_TEST

/* As after an upgrade from version 0.1.0: no shared mark tells which inodes both sides have. */
START_TEST(a_fork_without_shared_marks_is_recoverable) {
        for (unsigned seed = 0; seed < SEEDS; seed++)
                try_fork(seed, LINEAGES_BEGIN_AT_FORK, 60, seed % 3 == 0 ? 30 : 0);
}
END_TEST

static void perform(struct state *s, uint32_t writer, struct op op) {
        CLEANUP(change_set_done) struct change_set changes = {0};
        struct op_result result;

        op.time.sec = writer;
        op.origin = (struct op_origin){.node = writer, .incarnation = writer, .number = 1};
        ck_assert_int_eq(state_apply(s, writer, &op, &writer, sizeof(writer), &changes, &result),
                         0);
        ck_assert_int_eq(result.error, 0);
}

/* They run version 0.1.0, under which conf was made, and the cluster logs share no entry. */
START_TEST(an_unmarked_file_that_only_they_changed_raises_no_alarm) {
        CLEANUP(state_done) struct state ours, theirs;
        CLEANUP(fork_done) struct fork f;
        struct op create = {.kind = OP_CREATE,
                            .create = {.parent = INO_ROOT, .name = {"conf", 4}, .mode = S_IFREG}};

        state_init(&ours);
        state_init(&theirs);
        perform(&ours, 1, create);
        perform(&theirs, 1, create);
        state_restore_lineage(&ours, NULL, 0);
        create.create.name.text = "mine";
        perform(&ours, 2, create);
        perform(&theirs, 3,
                (struct op){.kind = OP_SETATTR,
                            .setattr = {.ino = INO_ROOT + 1, .mask = SETATTR_MODE, .mode = 0600}});
        state_restore_lineage(&theirs, NULL, 0);
        fork_find(&ours, &theirs, false, &f);
        CLEANUP(discarded_freep) struct discarded *list = losses_find(&f);
        ck_assert_uint_eq(list->n, 2);
        ck_assert(strcmp(list->items[0].path, "/conf") == 0 && list->items[0].precaution);
        ck_assert(!list->items[1].precaution && list->items[1].certainty == CERTAINTY_KNOWN);
}
END_TEST

static uint64_t inode_at(const struct tree *t, const char *path) {
        g_auto(GStrv) names = g_strsplit(path + 1, "/", -1);
        uint64_t ino = INO_ROOT;

        for (char **name = names; *name; name++)
                POST(tree_lookup(t, ino, *name, strlen(*name), &ino) == 0);
        return ino;
}

static GHashTable *inodes_of(const struct side *s) {
        g_autoptr(GHashTable) paths = paths_of(s);
        GHashTable *inodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        GHashTableIter it;
        void *path;

        g_hash_table_iter_init(&it, paths);
        while (g_hash_table_iter_next(&it, &path, NULL))
                g_hash_table_insert(inodes, g_strdup(path),
                                    GSIZE_TO_POINTER(inode_at(s->state.tree, path)));
        return inodes;
}

static void overflow_touches(struct side *s) {
        touches_done(&s->state.lineage.touches);
        s->state.lineage.touches.dropped_seq = s->state.pos.seq;
}

START_TEST(only_our_changes_count_as_known) {
        unsigned known = 0, changes = 0;

        for (unsigned seed = 0; seed < SEEDS; seed++) {
                g_autoptr(GHashTable) changed =
                        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
                CLEANUP(side_done) struct side ours, theirs;
                CLEANUP(fork_done) struct fork f;

                side_begin(&ours, seed, _i & WILD);
                side_begin(&theirs, seed, _i & WILD);
                ours.changed = changed;
                theirs.gen.state += 12345;
                work(&ours, 2, 30, _i & WILD);
                work(&theirs, 3, 60, _i & WILD);
                if (seed % 2)
                        overflow_touches(&ours);
                if (seed % 3 == 0)
                        overflow_touches(&theirs);
                if (_i & WE_HAVE_NO_LINEAGE)
                        state_restore_lineage(&ours.state, NULL, 0);
                if (_i & THEY_HAVE_NO_LINEAGE)
                        state_restore_lineage(&theirs.state, NULL, 0);
                fork_find(&ours.state, &theirs.state, false, &f);
                CLEANUP(discarded_freep) struct discarded *list = losses_find(&f);
                g_autoptr(GHashTable) surviving = paths_of(&theirs);
                for (size_t i = 0; i < list->n; i++) {
                        const struct discarded_item *x = &list->items[i];
                        changes += g_hash_table_contains(changed, x->path) != 0;
                        if (x->precaution || x->certainty != CERTAINTY_KNOWN ||
                            x->kind == DISCARDED_SETTING)
                                continue;
                        known++;
                        ck_assert_msg(g_hash_table_contains(changed, x->path) ||
                                              (!fork_is_exact(&f) &&
                                               !g_hash_table_contains(surviving, x->path)),
                                      "seed %u: we never changed %s", seed, x->path);
                }
        }
        ck_assert_uint_gt(known, _i <= WILD ? changes * 3 / 4 : 0);
}
END_TEST

static bool is_listed(const struct discarded *list, const char *path) {
        for (size_t i = 0; i < list->n; i++)
                if (strcmp(list->items[i].path, path) == 0)
                        return true;
        return false;
}

/* A name without an item of its own is preferred: no other record leads to it. */
static void check_hard_link(const struct side *s, const struct discarded *list,
                            const struct discarded_item *x) {
        g_autoptr(GHashTable) paths = paths_of(s);
        GHashTableIter it;
        void *path;

        ck_assert_msg(x->hard_link, "%s has no other name", x->path);
        ck_assert_str_ne(x->hard_link, x->path);
        ck_assert_uint_eq(inode_at(s->state.tree, x->hard_link), x->attr.ino);
        g_hash_table_iter_init(&it, paths);
        while (is_listed(list, x->hard_link) && g_hash_table_iter_next(&it, &path, NULL))
                if (inode_at(s->state.tree, path) == x->attr.ino)
                        ck_assert_msg(is_listed(list, path), "%s is not linked to %s", x->path,
                                      (char *)path);
}

START_TEST(hard_links_name_another_path) {
        unsigned checked = 0;

        for (unsigned seed = 0; seed < SEEDS; seed++) {
                CLEANUP(side_done) struct side ours, theirs;
                CLEANUP(fork_done) struct fork f;

                side_begin(&ours, seed, false);
                side_begin(&theirs, seed, false);
                work(&ours, 2, 60, false);
                fork_find(&ours.state, &theirs.state, false, &f);
                CLEANUP(discarded_freep) struct discarded *list = losses_find(&f);
                for (size_t i = 0; i < list->n; i++) {
                        const struct discarded_item *x = &list->items[i];
                        if (x->kind != DISCARDED_ENTRY || S_ISDIR(x->attr.mode) ||
                            x->attr.nlink < 2)
                                continue;
                        check_hard_link(&ours, list, x);
                        checked++;
                }
        }
        ck_assert_uint_ge(checked, 50);
}
END_TEST

START_TEST(lineages_and_election_info_survive_encoding) {
        CLEANUP(side_done) struct side s;
        CLEANUP(lineage_done) struct lineage back = {0};
        CLEANUP(enc_done) struct enc e;
        struct election_info info;

        side_begin(&s, (uint64_t)_i, true);
        for (unsigned writer = 2; writer < 30u * (unsigned)_i; writer++)
                work(&s, writer, 4, true);
        const struct lineage *l = &s.state.lineage;
        enc_init(&e, LINEAGE_ENCODED_MAX);
        lineage_encode(l, s.state.history, &e);
        for (size_t n = 0; n < e.len; n++)
                POST(lineage_decode(e.data, n, s.state.history, &back) == -EBADMSG);
        ck_assert_int_eq(lineage_decode(e.data, e.len, (struct hash128){0}, &back), -ESTALE);
        ck_assert_int_eq(lineage_decode(e.data, e.len, s.state.history, &back), 0);
        enc_reset(&e);
        election_info_encode(&(struct election_info){.lineage = *l, .acked = lineage_head(l)}, &e);
        for (size_t n = 0; n < e.len; n++)
                POST(election_info_decode(e.data, n, &info) == -EBADMSG);
        ck_assert_int_eq(election_info_decode(e.data, e.len, &info), 0);
        ck_assert_uint_eq(info.acked.seq, lineage_head(l).seq);
        ck_assert_uint_eq(back.n, l->n);
        for (size_t i = 0; i < l->n; i++) {
                ck_assert_uint_eq(back.marks[i].clock_step_back_ns, l->marks[i].clock_step_back_ns);
                ck_assert_int_eq(lineage_lookup(&back, &l->marks[i].last), LINEAGE_HAS);
                ck_assert_int_eq(lineage_lookup(&info.lineage, &l->marks[i].last),
                                 i + LINEAGE_BRIEF_MARKS < l->n ? LINEAGE_UNKNOWN : LINEAGE_HAS);
        }
        lineage_done(&info.lineage);
}
END_TEST

Suite *suite_losses(void) {
        Suite *s = suite_create("losses");
        TCase *t = tcase_create("losses");
        tcase_set_timeout(t, 120);
        tcase_add_loop_test(t, every_change_is_recoverable, 0, MODES);
        tcase_add_test(t, a_fork_without_shared_marks_is_recoverable);
        tcase_add_loop_test(t, only_our_changes_count_as_known, 0, MODES);
        tcase_add_test(t, an_unmarked_file_that_only_they_changed_raises_no_alarm);
        tcase_add_test(t, hard_links_name_another_path);
        tcase_add_loop_test(t, lineages_and_election_info_survive_encoding, 0, 6);
        suite_add_tcase(s, t);
        return s;
}
