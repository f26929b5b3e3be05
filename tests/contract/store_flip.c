/* store_flip.c: rot. Every byte of a small database, of its log and of its content file is changed, one at a time; then the store is
 * opened. Asked each time: it does not crash; it refuses with a reason, or opens for rescue with one, or what it opens is a state that
 * there was. And whatever it opens: no file has a content that it never had, no name stands for another inode than it ever did. The
 * offline check finds every flip that the start finds. */
#include "simdisk.h"
#include "store_rig.h"

#include "base/log.h"
#include "core/rule.h"
#include "core/txn.h"
#include "home/home.h"
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

struct sample {
        struct simdisk *disk;
        struct rig r;
        GHashTable *contents; /* of every inode at every position: (ino, digest) */
        GHashTable *names;    /* (parent, name, ino) */
};

static char *content_key(uint64_t ino, struct blob *b) {
        char text[HASH128_TEXT];
        hash128_text(blob_digest(b), text);
        return g_strdup_printf("%ju %s", (uintmax_t)ino, text);
}
static bool note_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct sample *x = ctx;
        (void)cookie;
        (void)mode;
        g_hash_table_add(x->names, g_strdup_printf("%.*s %ju", (int)len, name, (uintmax_t)ino));
        return true;
}
static bool note_inode(void *ctx, const struct tree_inode_state *in) {
        struct sample *x = ctx;
        g_hash_table_add(x->contents, content_key(in->attr.ino, in->content));
        if (S_ISDIR(in->attr.mode))
                (void)tree_readdir(x->r.state.tree, in->attr.ino, 2, note_entry, x); /* it is a directory */
        return true;
}
static void note(struct sample *x) {
        tree_each_inode(x->r.state.tree, 0, note_inode, x);
}

/* As `coterie put`, `edit` and `apply` send them. Contents are few, so that some puts change nothing. */
static errint_t any_transaction(struct rig *r) {
        static const char *const paths[] = {"/a", "/b", "/c", "/t"};
        CLEANUP(txn_builder_done) struct txn_builder b;
        struct op op = {0};
        txn_builder_init(&b);
        for (size_t i = rig_random(r, ARRAY_LEN(paths)); i < ARRAY_LEN(paths); i += 1 + rig_random(r, 4)) {
                CLEANUP(blob_unrefp) struct blob *content = NULL, *old = NULL;
                struct txn_entry e = {.path = paths[i], .action = TXN_PUT, .node.mode = S_IFREG | (rig_random(r, 2) ? 0600 : 0644)};
                (void)tree_content(r->state.tree, rig_lookup(r, paths[i] + 1), &old); /* else it is empty */
                if (old && rig_random(r, 3) == 0) {
                        struct sha256 sum;
                        const uint8_t *p = NULL;
                        sha256_begin(&sum);
                        for (size_t at = 0, n; (n = blob_span(old, at, &p)) > 0; at += n)
                                sha256_add(&sum, p, n);
                        sha256_end(&sum, e.sha256);
                        e.condition = TXN_IF_SHA256;
                }
                POST(blob_from_bytes(&r->number, rig_random(r, 3), &content) == 0);
                e.set = rig_random(r, 3) ? TXN_SET_CONTENT : TXN_SET_MODE;
                if (e.set == TXN_SET_CONTENT)
                        e.node.content = rig_random(r, 3) ? content : old;
                POST(txn_builder_add(&b, &e) == 0);
        }
        POST(txn_builder_finish(&b, &op) == 0);
        return rig_apply(r, &op);
}

static errint_t any_rule(struct rig *r) {
        static const char *const texts[] = {"", "mode /a file=0644", "mode /{b,t} file=0600", "plain /c"};
        const char *text = texts[rig_random(r, ARRAY_LEN(texts))];
        char name[RULE_XATTR_MAX];
        const struct op op = rule_op("rule", name, text, strlen(text), RULE_REPLACE | (rig_random(r, 2) ? RULE_FIX : 0));
        return rig_apply(r, &op);
}

/* Leaves so little room that the sizes of the files decide what is refused. */
static errint_t nearly_full(struct rig *r) {
        struct tree_usage usage;
        tree_usage(r->state.tree, &usage);
        g_autofree char *max = g_strdup_printf("%" PRIu64, usage.bytes + rig_random(r, 6000));
        errint_t e = rig_setting(r, "tree_size_max", max);
        POST(r->result.error == 0);
        return e;
}

static errint_t any_operation(struct rig *r) {
        uint64_t kind = rig_random(r, 10);
        return kind < 2 ? any_transaction(r) : kind == 2 ? any_rule(r) : rig_any(r, 9000);
}

/* A database with everything in it: small and large contents, edits, links, xattrs, settings; a log that holds more of it if `with_log`. */
static int sample_make(struct sample *x, bool with_log, unsigned level) {
        *x = (struct sample){.disk = simdisk_new(&(struct simdisk_config){.capacity = RIG_SMALL_DISK})};
        x->contents = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        x->names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        rig_init(&x->r,
                 &(struct store_config){
                         .path = "d/db", .level = LEVEL_FILESYSTEM, .log_size = 64 * KIB, .boot_id = "1", .disk = simdisk_disk(x->disk)});
        x->r.random = 5;
        x->r.config.feature_level = level;
        if (rig_open(&x->r) < 0)
                return -1;
        note(x);
        for (int i = 0; i < 120; i++) {
                errint_t e = i < (int)RIG_FIXED ? rig_fixed(&x->r, (unsigned)i) : level ? any_operation(&x->r) : rig_any(&x->r, 9000);
                if (e < 0 || rig_write_out(&x->r) < 0 || (i == 80 && rig_checkpoint(&x->r, CHECKPOINT_NORMAL) < 0))
                        return -1;
                note(x);
        }
        if (!with_log)
                return rig_stop(&x->r);
        rig_close(&x->r);
        simdisk_settle(x->disk);
        return 0;
}
static void sample_free(struct sample *x) {
        rig_done(&x->r);
        simdisk_free(x->disk);
        g_hash_table_destroy(x->contents);
        g_hash_table_destroy(x->names);
}

struct looking {
        const struct sample *x;
        const struct rig *r;
        bool wrong;
};
static bool look_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct looking *l = ctx;
        (void)cookie;
        (void)mode;
        g_autofree char *key = g_strdup_printf("%.*s %ju", (int)len, name, (uintmax_t)ino);
        l->wrong |= !g_hash_table_contains(l->x->names, key);
        return true;
}
static bool is_damaged(const struct store_loaded *l, uint64_t ino) {
        for (size_t i = 0; i < l->n_damaged; i++)
                if (l->damaged[i] == ino)
                        return true;
        return false;
}
static bool look_inode(void *ctx, const struct tree_inode_state *in) {
        struct looking *l = ctx;
        if (!is_damaged(&l->r->loaded, in->attr.ino)) {
                g_autofree char *key = content_key(in->attr.ino, in->content);
                l->wrong |= !g_hash_table_contains(l->x->contents, key);
        }
        if (S_ISDIR(in->attr.mode))
                (void)tree_readdir(l->r->state.tree, in->attr.ino, 2, look_entry, l); /* it is a directory */
        return true;
}

static void count_fault(void *ctx, const char *line) {
        (void)line;
        ++*(uint64_t *)ctx;
}

/* A database that opens for rescue has faults for the offline check too. */
static bool check_sees_it(struct rig *r, struct simdisk *disk) {
        uint64_t faults = 0;
        struct store_check_result checked;
        r->store->ops->close(r->store);
        r->store = NULL;
        return store_check("d/db", simdisk_disk(disk), count_fault, &faults, NULL, &checked) < 0 ||
               (faults > 0 && checked.faults == faults);
}

struct tally {
        uint64_t flips, refused, rescued, unseen;
};

static int flip(const struct sample *x, const char *path, uint64_t at, uint8_t bits, bool read_only, struct tally *t) {
        struct simdisk *disk = simdisk_crashed(x->disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_KEPT});
        struct rig r;
        struct store_config config = x->r.config;
        uint8_t byte = 0;
        const char *bad = NULL;
        config.disk = simdisk_disk(disk);
        config.read_only = read_only;
        rig_init(&r, &config);
        g_array_set_size(r.digests, 0);
        g_array_append_vals(r.digests, x->r.digests->data, x->r.digests->len);
        if (simdisk_peek(disk, path, at, &byte, 1) < 0)
                return -1;
        byte ^= bits;
        if (simdisk_poke(disk, path, at, &byte, 1) < 0)
                return -1;
        errint_t e = rig_open(&r);
        t->flips++;
        if (e < 0) {
                t->refused++;
                if (!r.loaded.reason[0])
                        bad = "refused without a reason";
        } else if (r.loaded.read_only && !read_only) {
                t->rescued++;
                if (!r.loaded.reason[0])
                        bad = "rescued without a reason";
                else if (!check_sees_it(&r, disk))
                        bad = "the offline check does not see it";
        } else {
                t->unseen += r.loaded.reason[0] == '\0';
                if (r.loaded.reason[0] == '\0' && rig_verify(&r, 0, x->r.digests->len - 1) < 0)
                        bad = "opened as if nothing were wrong, but it is no state that there was";
        }
        struct looking l = {.x = x, .r = &r};
        if (e == 0)
                tree_each_inode(r.state.tree, 0, look_inode, &l);
        if (l.wrong)
                bad = "something is served that never was";
        if (bad)
                fprintf(stderr, "%s, byte %" PRIu64 ", bits %02x%s: %s (%s)\n", path, at, bits, read_only ? ", read-only" : "", bad,
                        r.loaded.reason);
        rig_done(&r);
        simdisk_free(disk);
        return bad ? -1 : 0;
}

static bool is_zero(const struct sample *x, const char *path, uint64_t at) {
        uint8_t page[512];
        if (simdisk_peek(x->disk, path, at / sizeof(page) * sizeof(page), page, sizeof(page)) < 0)
                return false;
        for (size_t i = 0; i < sizeof(page); i++)
                if (page[i])
                        return false;
        return true;
}

/* Every `stride`-th byte; of what is only zeros far fewer. */
static int flip_all(const struct sample *x, const char *path, uint64_t stride) {
        static const uint8_t bits[] = {0x01, 0x80, 0xff, 0x10};
        uint64_t size = 0;
        struct tally t = {0};
        if (simdisk_file_size(x->disk, path, &size) < 0)
                return -1;
        for (uint64_t at = 0, i = 0; at < size; at += is_zero(x, path, at) ? 512 * (1 + stride / 50) : stride, i++)
                if (flip(x, path, at, bits[i % ARRAY_LEN(bits)], i % 16 == 0, &t) < 0)
                        return -1;
        printf("%-14s %8" PRIu64 " flips: %" PRIu64 " refused, %" PRIu64 " opened for rescue, %" PRIu64 " without effect\n", path, t.flips,
               t.refused, t.rescued, t.unseen);
        return 0;
}

/* A page that counts too few cells hides rows, and their CRCs with them. */
static int flip_cell_counts(const struct sample *x) {
        enum { COUNT_LOW_BYTE = 4 };
        uint64_t size = 0;
        struct tally t = {0};
        if (simdisk_file_size(x->disk, "d/db", &size) < 0)
                return -1;
        for (uint64_t page = HOME_PAGE_SIZE; page < size; page += HOME_PAGE_SIZE)
                for (uint8_t bits = 1; bits <= 3; bits++)
                        if (flip(x, "d/db", page + COUNT_LOW_BYTE, bits, false, &t) < 0)
                                return -1;
        return t.rescued > 0 ? 0 : -1;
}

struct survey {
        const struct rig *r;
        uint64_t seq;
        GHashTable *facts;
        bool learning, wrong;
};
static void survey_fact(struct survey *s, char *fact) {
        if (g_hash_table_add(s->facts, fact) && !s->learning) {
                fprintf(stderr, "this never was: %s\n", fact);
                s->wrong = true;
        }
}
static bool survey_inode(void *ctx, const struct tree_inode_state *in) {
        struct survey *s = ctx;
        const struct attr *a = &in->attr;
        char path[LIMIT_PATH + 1] = "";
        if (a->nlink == 1)
                POST(tree_path(s->r->state.tree, a->ino, path, sizeof(path)) >= 0);
        survey_fact(s, g_strdup_printf("at %" PRIu64 ": inode %" PRIu64 " %s, mode %o, %" PRIu64 " bytes, changed %" PRId64, s->seq, a->ino,
                                       path, a->mode, a->size, a->ctime.sec));
        g_autofree char *key = content_key(a->ino, in->content);
        if (!is_damaged(&s->r->loaded, a->ino))
                survey_fact(s, g_strdup_printf("at %" PRIu64 ": content %s", s->seq, key));
        return true;
}
static void survey(struct survey *s) {
        s->seq = s->r->state.pos.seq;
        tree_each_inode(s->r->state.tree, 0, survey_inode, s);
}
static void survey_replayed(void *ctx, struct position before, const struct store_record *record, const struct op_result *result) {
        (void)before;
        (void)record;
        (void)result;
        survey(ctx);
}

/* A content that later operations build on is damaged. Wherever replay ends, the tree is exactly the one of that position. */
static int replay_beside_damage(uint64_t seed) {
        static uint8_t filler[MIB]; /* the lowest tree_size_max */
        struct simdisk *disk = simdisk_new(&(struct simdisk_config){.capacity = 4 * RIG_SMALL_DISK});
        g_autoptr(GHashTable) facts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        struct rig r;
        struct survey s = {.r = &r, .facts = facts, .learning = true};
        uint8_t bytes[5000];
        rig_init(&r, &(struct store_config){.path = "d/db", .level = LEVEL_FILESYSTEM, .log_size = 256 * KIB, .boot_id = "1",
                                            .disk = simdisk_disk(disk), .feature_level = FEATURE_LEVEL_NEWEST});
        r.random = seed;
        rig_bytes(&r, bytes, sizeof(bytes));
        POST(rig_open(&r) == 0 && rig_create(&r, "a", S_IFREG | 0644) == 0);
        /* The first write begins a burst, so that the second goes to the content file. */
        POST(rig_replace(&r, "a", bytes + (sizeof(bytes) / 2), sizeof(bytes) / 2) == 0 && rig_replace(&r, "a", bytes, sizeof(bytes)) == 0);
        if (seed % 5 < 2)
                POST(rig_truncate(&r, "a", 3 * BLOB_CHUNK) == 0);
        if (seed % 7 < 3)
                POST(rig_apply(&r, &(struct op){.kind = OP_LINK, .link = {rig_lookup(&r, "a"), INO_ROOT, {"b", 1}}}) == 0);
        if (seed % 3 == 0)
                POST(rig_create(&r, "filler", S_IFREG) == 0 &&
                     rig_replace(&r, "filler", memset(filler, 1, sizeof(filler)), sizeof(filler)) == 0 && nearly_full(&r) == 0);
        POST(rig_write_out(&r) == 0 && (seed % 2 ? rig_checkpoint(&r, CHECKPOINT_NORMAL) : rig_barrier(&r)) == 0);
        survey(&s);
        for (int i = 0; i < 25; i++)
                POST(any_operation(&r) == 0 && rig_write_out(&r) == 0 && rig_barrier(&r) == 0);
        rig_close(&r);
        const struct store_config config = r.config;
        const uint64_t last = r.digests->len - 1;
        r.config.read_only = true;
        r.config.replayed = survey_replayed;
        r.config.replayed_ctx = &s;
        POST(rig_open(&r) == 0 && rig_verify(&r, last, last) == 0); /* a sound replay shows each position */
        rig_close(&r);
        r.config = config;
        simdisk_settle(disk);
        uint8_t seen[16] = {0};
        uint64_t at = 0;
        while (memcmp(seen, bytes, sizeof(seen)) != 0)
                POST(simdisk_peek(disk, "d/db-content", ++at, seen, sizeof(seen)) == 0);
        seen[0] ^= 1;
        POST(simdisk_poke(disk, "d/db-content", at, seen, 1) == 0 && rig_open(&r) == 0 && r.loaded.read_only);
        s.learning = false;
        survey(&s);
        if (s.wrong)
                fprintf(stderr, "seed %" PRIu64 ": replay had another outcome\n", seed);
        rig_done(&r);
        simdisk_free(disk);
        return s.wrong ? -1 : 0;
}

int main(int argc, char **argv) {
        bool full = argc > 1 && strcmp(argv[1], "full") == 0;
        log_set_level((enum log_level)0); /* each flip has its lines */
        (void)mallopt(M_MMAP_THRESHOLD, 64 << 20);
        (void)mallopt(M_TRIM_THRESHOLD, 512 << 20);
        for (uint64_t seed = 1; seed <= (full ? 3000 : 150); seed++)
                if (replay_beside_damage(seed) < 0)
                        return EXIT_FAILURE;
        for (int kind = 0; kind < 3; kind++) {
                struct sample x;
                if (sample_make(&x, kind > 0, kind == 2 ? FEATURE_LEVEL_NEWEST : 0) < 0 ||
                    flip_cell_counts(&x) < 0 || flip_all(&x, "d/db", full ? 1 : 97) < 0 ||
                    flip_all(&x, "d/db-oplog", full ? 3 : 401) < 0 || flip_all(&x, "d/db-content", full ? 17 : 1009) < 0)
                        return EXIT_FAILURE;
                sample_free(&x);
        }
        return EXIT_SUCCESS;
}
