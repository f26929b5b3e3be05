/* convert.c: see convert.h. pmxcfs stores no modes or owners: it derives them from the path. So
 * the files are created under its rule, which also records who holds each lock. */
#include "convert.h"

#include "core/origin.h"
#include "pmxcfs_rules.h"

#include "core/rule.h"

#include <string.h>
#include <sys/stat.h>

/* An import is one step of history. */
/* pmxcfs shows 0. With exactly 0 the root would count as new, and show the daemon's start. */
static const struct timestamp root_ctime = {.nsec = 1};

struct builder {
        struct tree *tree;
        struct change_set changes;
        struct op_result result;
        struct problems *problems;
};

static errint_t run(struct builder *b, const struct op *op) {
        errint_t r = tree_apply(b->tree, op, ORIGIN_IMPORTED.seq, &b->changes, &b->result);

        return r < 0 ? r : b->result.error;
}

static void report(void *ctx, const char *path, const char *problem, bool fixable) {
        (void)problem, (void)fixable; /* the modes are right, so it can only be this */
        problem_add(ctx, path, strlen(path), "is a duplicate: another guest has the same id");
}

static void set_rule(struct builder *b, const char *text) {
        char name[RULE_XATTR_MAX];
        struct op op = rule_op(PMXCFS_RULE_NAME, name, text, strlen(text), RULE_FIX);

        op.time = root_ctime;
        errint_t r = run(b, &op);
        if (r == -EUCLEAN)
                (void)rule_violations(b->tree, &op, report, b->problems);
        else if (r < 0)
                problem_add(b->problems, "/", 1, "cannot be imported: %s", strerror(-r));
}

/* Guest ids are checked when all files exist, so that both of two duplicates can be named. */
static char *rule_without_unique(void) {
        g_auto(GStrv) lines = g_strsplit(PMXCFS_RULE_TEXT, "\n", -1);

        for (char **line = lines; *line; line++)
                if (g_str_has_prefix(*line, "unique "))
                        (*line)[0] = '\0';
        return g_strjoinv("\n", lines);
}

static errint_t create(struct builder *b, struct pmxcfs_row *r) {
        struct op op = {.kind = OP_CREATE,
                        .origin.node = r->writer,
                        .time.sec = r->mtime,
                        .create = {.parent = r->up ? r->up->ino : INO_ROOT,
                                   .name = row_name(r),
                                   .mode = r->is_dir ? S_IFDIR : S_IFREG}};
        size_t len = 0;
        const uint8_t *data = g_bytes_get_data(r->data, &len);
        errint_t error = run(b, &op);

        r->ino = b->result.ino;
        if (error < 0 || r->is_dir || len == 0)
                return error;
        return run(b, &(struct op){.kind = OP_WRITE,
                                   .time = op.time,
                                   .write = {.ino = r->ino,
                                             .keep = BLOB_KEEP_ALL,
                                             .size = BLOB_KEEP_ALL,
                                             .extents = &(struct extent){.length = len},
                                             .n_extents = 1},
                                   .payload = {FORM_RAW, len, data, len, NULL}});
}

static void set_times(struct builder *b, uint64_t ino, struct timestamp time) {
        errint_t r = run(b, &(struct op){.kind = OP_SETATTR,
                                         .time = time,
                                         .setattr = {.ino = ino,
                                                     .mask = SETATTR_ATIME | SETATTR_MTIME,
                                                     .atime = time,
                                                     .mtime = time}});

        POST(r == 0);
}

static void build(struct builder *b, GPtrArray *rows, bool with_rule) {
        g_autofree char *first_rule = rule_without_unique();

        set_rule(b, first_rule);
        for (unsigned i = 0; i < rows->len && b->problems->count == 0; i++) {
                errint_t r = create(b, rows->pdata[i]);
                if (r < 0) {
                        g_autofree char *problem =
                                g_strdup_printf("cannot be imported: %s", strerror(-r));
                        row_problem(b->problems, rows->pdata[i], problem);
                }
        }
        set_rule(b, ""); /* it would not let the time of a lock go back */
        if (b->problems->count > 0)
                return;
        for (unsigned i = 0; i < rows->len; i++) {
                const struct pmxcfs_row *r = rows->pdata[i];
                if (r->is_dir)
                        set_times(b, r->ino, (struct timestamp){.sec = r->mtime});
        }
        set_times(b, INO_ROOT, (struct timestamp){0});
        set_rule(b, PMXCFS_RULE_TEXT);
        if (!with_rule && b->problems->count == 0)
                set_rule(b, "");
}

void convert_rows(GPtrArray *rows, uint64_t version, bool with_rule, struct problems *problems,
                  struct state *ret) {
        state_init_at_level(ret, FEATURE_LEVEL_NEWEST);
        struct builder b = {.tree = ret->tree, .problems = problems};

        change_set_init(&b.changes);
        build(&b, rows, with_rule);
        change_set_done(&b.changes);
        origin_begin_import(ret, version);
}
