/* fuzz_rule.c: the text of a rule. Input: a path, a newline, the text.
 *
 * Checked: apply accepts exactly the texts that rule_text_check does; a refusal has a cause; and
 * after the path is created under the rule, the tree satisfies it. */
#include "core/rule.h"
#include "core/tree.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct op_result run(struct tree *t, const struct op *op) {
        CLEANUP(change_set_done) struct change_set changes;
        struct op_result result;

        change_set_init(&changes);
        POST(tree_apply(t, op, 1, &changes, &result) == 0);
        return result;
}

static void create_path(struct tree *t, const char *path) {
        g_auto(GStrv) names = g_strsplit(path, "/", 40);
        uint64_t parent = INO_ROOT;

        for (char **name = names; *name; name++) {
                struct op op = {.kind = OP_CREATE,
                                .create = {parent,
                                           {*name, strlen(*name)},
                                           name[1] ? S_IFDIR | 0755 : S_IFREG | 06777}};
                struct op_result result = run(t, &op);
                parent = result.error == 0 ? result.ino : INO_ROOT;
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        const char *start = (const char *)data, *end = size ? memchr(start, '\n', size) : NULL;
        char xattr[RULE_XATTR_MAX], fault[RULE_FAULT_MAX] = "";

        if (!end || size > RULE_BYTES_MAX)
                return -1;
        size_t len = size - (size_t)(end + 1 - start);
        g_autofree char *path = g_strndup(start, (size_t)(end - start));
        CLEANUP(tree_freep) struct tree *t = tree_new();
        struct op op = rule_op("r", xattr, end + 1, len, RULE_FIX);
        bool valid = rule_text_check(end + 1, len, fault) == 0;
        POST(valid == (run(t, &op).error == 0) && valid == !fault[0]);
        if (!valid)
                return 0;
        create_path(t, path);
        g_autofree char *text = g_strndup(end + 1, len);
        POST(rule_text_violations(t, text, NULL, NULL) == 0);
        POST(tree_check(t, fault, sizeof(fault)) == 0);
        return 0;
}
