/* gain.c: the decision on exposure, against a search through all people of a small world. */
#include "exposure/gain.h"
#include "unit.h"

#include <sys/stat.h>

#define IDS    3u /* users and groups are 1 to IDS; one more of each is named nowhere */
#define DEPTH  2u
#define ROUNDS 30000u

/* Rights as the oracle sees them. A named entry of -1 is absent. */
struct inode {
        uint32_t type, uid, gid;
        int group, other, mask;
        int users[IDS + 1], groups[IDS + 1];
        bool has_acl;
        struct enc acl;
};

struct world {
        struct inode before[DEPTH + 1], after[DEPTH + 1], origin[DEPTH + 1];
        bool exists, brings_content, origin_entitles;
        unsigned member_of[IDS + 1]; /* a bit for each group */
};

static uint32_t pick(uint64_t *seed, uint32_t n) {
        return (uint32_t)(next_random(seed) % n);
}

static struct inode random_inode(uint64_t *seed, uint32_t type) {
        static const int usual[] = {0, 0, 1, 4, 5, 5, 5, 6, 7, 7};
        struct inode n = {.type = type,
                          .uid = pick(seed, 2) * pick(seed, IDS + 1),
                          .gid = 1 + pick(seed, IDS),
                          .group = usual[pick(seed, ARRAY_LEN(usual))],
                          .other = usual[pick(seed, ARRAY_LEN(usual))],
                          .mask = 1 + (int)pick(seed, 7),
                          .has_acl = pick(seed, 3) == 0};

        for (unsigned id = 0; id <= IDS; id++) {
                n.users[id] = n.groups[id] = -1;
                if (n.has_acl && id > 0 && pick(seed, 3) == 0)
                        n.users[id] = (int)pick(seed, 8);
                if (n.has_acl && id > 0 && pick(seed, 3) == 0)
                        n.groups[id] = (int)pick(seed, 8);
        }
        return n;
}

static struct world random_world(uint64_t *seed) {
        struct world w = {.exists = pick(seed, 4) > 0, .origin_entitles = pick(seed, 3) == 0};

        for (unsigned i = 0; i <= DEPTH; i++) {
                const uint32_t type = i < DEPTH || pick(seed, 3) == 0 ? S_IFDIR : S_IFREG;
                w.before[i] = w.after[i] = w.origin[i] = random_inode(seed, type);
                if (pick(seed, 3) == 0)
                        w.before[i] = random_inode(seed, type);
                if (pick(seed, 3 + i / DEPTH * 3) == 0)
                        w.origin[i] = random_inode(seed, type);
        }
        w.brings_content = w.after[DEPTH].type == S_IFREG && pick(seed, 2) == 0;
        for (unsigned id = 1; id <= IDS; id++)
                w.member_of[id] = pick(seed, 1U << IDS) << 1;
        return w;
}

/* --- the oracle: the algorithm of acl(5) */

static bool grants(const struct inode *n, uint32_t uid, unsigned groups, int want) {
        const int mask = n->has_acl ? n->mask : 7;
        bool is_member = false;

        if (uid == n->uid)
                return true;
        if (uid <= IDS && n->users[uid] >= 0)
                return (n->users[uid] & mask & want) == want;
        for (uint32_t gid = 1; gid <= IDS; gid++) {
                const int entries[] = {gid == n->gid ? n->group : -1, n->groups[gid]};
                for (size_t i = 0; i < 2 && groups >> gid & 1; i++) {
                        is_member |= entries[i] >= 0;
                        if (entries[i] >= 0 && (entries[i] & mask & want) == want)
                                return true;
                }
        }
        return !is_member && (n->other & want) == want;
}

static bool reaches(const struct inode *path, uint32_t uid, unsigned groups) {
        return grants(&path[0], uid, groups, 1) && grants(&path[1], uid, groups, 1);
}

static bool is_harmed_by(const struct world *w, uint32_t uid, unsigned groups) {
        static const int of_file[] = {4, 2, 2}, of_directory[] = {4, 3, 1};
        const int *wants = w->after[DEPTH].type == S_IFDIR ? of_directory : of_file;
        const bool is_trusted = uid == w->origin[DEPTH].uid || reaches(w->origin, uid, groups);

        for (size_t i = 0; i < 3; i++) {
                const bool could = w->exists && reaches(w->before, uid, groups) &&
                                   grants(&w->before[DEPTH], uid, groups, wants[i]);
                if (!reaches(w->after, uid, groups) ||
                    !grants(&w->after[DEPTH], uid, groups, wants[i]))
                        continue;
                const bool had_it = is_trusted && grants(&w->origin[DEPTH], uid, groups, wants[i]);
                const bool is_anybody = uid > IDS && groups == 0;
                if (w->exists && !could && !(w->origin_entitles && had_it))
                        return true;
                if (w->brings_content && wants[i] == 4 && !had_it)
                        return true;
                if (w->brings_content && !could && (!is_trusted || (is_anybody && !had_it)))
                        return true;
        }
        return false;
}

static bool is_harmful(const struct world *w) {
        const uint32_t owner = w->after[DEPTH].uid;

        const bool is_entitled = w->origin_entitles && owner == w->origin[DEPTH].uid;

        if (w->exists && !is_entitled && owner != 0 && owner != w->before[DEPTH].uid)
                return true;
        for (uint32_t uid = 1; uid <= IDS; uid++)
                if (is_harmed_by(w, uid, w->member_of[uid]))
                        return true;
        for (unsigned groups = 0; groups < 2U << (IDS + 1); groups += 2)
                if (is_harmed_by(w, IDS + 1, groups))
                        return true;
        return false;
}

/* --- the decision */

static void put_named(struct inode *n, size_t *count, uint32_t tag, const int *entries) {
        for (uint32_t id = 1; id <= IDS; id++)
                if (entries[id] >= 0)
                        acl_put(&n->acl, (*count)++,
                                (struct acl_entry){tag, (uint32_t)entries[id], id});
}

static struct acl_file encode(struct inode *n) {
        const int middle = n->has_acl ? n->mask : n->group;
        struct acl_file f = {.mode = n->type | 0400 | (uint32_t)(middle << 3 | n->other),
                             .uid = n->uid,
                             .gid = n->gid};
        size_t count = 0;

        enc_init(&n->acl, 1024);
        if (!n->has_acl)
                return f;
        acl_put(&n->acl, count++, (struct acl_entry){ACL_OWNER, 4, ACL_NO_ID});
        put_named(n, &count, ACL_USER, n->users);
        acl_put(&n->acl, count++, (struct acl_entry){ACL_OWN_GROUP, (uint32_t)n->group, ACL_NO_ID});
        put_named(n, &count, ACL_GROUP, n->groups);
        acl_put(&n->acl, count++, (struct acl_entry){ACL_MASK, (uint32_t)n->mask, ACL_NO_ID});
        acl_put(&n->acl, count++, (struct acl_entry){ACL_OTHER, (uint32_t)n->other, ACL_NO_ID});
        f.acl = n->acl.data;
        f.len = n->acl.len;
        return f;
}

static struct gain_view view_of(struct inode *path, struct acl_file directories[DEPTH]) {
        for (unsigned i = 0; i < DEPTH; i++)
                directories[i] = encode(&path[i]);
        return (struct gain_view){directories, DEPTH, encode(&path[DEPTH])};
}

static size_t groups_of(void *world, uint32_t uid, uint32_t ret[GAIN_GROUPS_MAX]) {
        const struct world *w = world;
        size_t n = 0;

        for (uint32_t gid = 1; w && gid <= IDS; gid++)
                if (w->member_of[uid] >> gid & 1)
                        ret[n++] = gid;
        return n;
}

static bool is_group_nine(void *, uint32_t gid) {
        return gid == 9;
}

static enum gain_kind decide(struct world *w) {
        struct acl_file before[DEPTH], after[DEPTH], origin[DEPTH];
        struct gain_case c = {.before = view_of(w->before, before),
                              .after = view_of(w->after, after),
                              .origin = view_of(w->origin, origin),
                              .brings_content = w->brings_content,
                              .origin_entitles = w->origin_entitles,
                              .groups_of = groups_of,
                              .is_private_group = is_group_nine,
                              .ctx = w};

        if (!w->exists)
                c.before.self = (struct acl_file){0};
        const enum gain_kind kind = gain_find(&c).kind;
        for (unsigned i = 0; i <= DEPTH; i++) {
                enc_done(&w->before[i].acl);
                enc_done(&w->after[i].acl);
                enc_done(&w->origin[i].acl);
        }
        return kind;
}

START_TEST(a_gain_is_found_exactly_if_somebody_has_one) {
        uint64_t seed = 1;
        unsigned harmful = 0;

        for (unsigned round = 0; round < ROUNDS; round++) {
                struct world w = random_world(&seed);
                const bool wanted = is_harmful(&w);
                if ((decide(&w) != GAIN_NONE) != wanted)
                        ck_abort_msg("round %u: the oracle says %d", round, wanted);
                harmful += wanted;
        }
        ck_assert_uint_gt(harmful, ROUNDS / 10);
        ck_assert_uint_lt(harmful, ROUNDS / 2);
}
END_TEST

START_TEST(special_bits_and_harmless_modes) {
        static const struct {
                struct acl_file before, after;
                enum gain_kind kind;
        } cases[] = {
                {{.mode = S_IFREG | 0644}, {.mode = S_IFREG | 0755}, GAIN_NONE},
                {{.mode = S_IFREG | 0400}, {.mode = S_IFREG | 0700}, GAIN_NONE},
                {{.mode = S_IFREG | 0644}, {.mode = S_IFREG | 0644, .gid = 5}, GAIN_NONE},
                {{.mode = S_IFREG | 0600}, {.mode = S_IFLNK | 0777}, GAIN_NONE},
                {{.mode = S_IFREG | 0600, .uid = 5}, {.mode = S_IFREG | 0600}, GAIN_NONE},
                {{.mode = S_IFREG | 0600}, {.mode = S_IFREG | 0660, .gid = 9}, GAIN_NONE},
                {{.mode = S_IFREG | 0600}, {.mode = S_IFREG | 0660, .gid = 8}, GAIN_READ},
                {{.mode = S_IFREG | 0755}, {.mode = S_IFREG | 04755}, GAIN_SET_ID},
                {{.mode = S_IFREG | 04755, .uid = 5}, {.mode = S_IFREG | 04755}, GAIN_SET_ID},
                {{.mode = S_IFREG | 04755}, {.mode = S_IFREG | 04750}, GAIN_NONE},
                {{.mode = S_IFDIR | 0755}, {.mode = S_IFDIR | 02755}, GAIN_NONE},
                {{.mode = S_IFDIR | 01777}, {.mode = S_IFDIR | 0777}, GAIN_DELETE},
                {{.mode = S_IFDIR | 01755}, {.mode = S_IFDIR | 0755}, GAIN_NONE},
        };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                const struct gain_case c = {.before.self = cases[i].before,
                                            .after.self = cases[i].after,
                                            .groups_of = groups_of,
                                            .is_private_group = is_group_nine};
                ck_assert_msg(gain_find(&c).kind == cases[i].kind, "case %zu", i);
        }
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {a_gain_is_found_exactly_if_somebody_has_one,
                                      special_bits_and_harmless_modes};
        return suite_of("gain", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
