/* reftree_level.c: the feature level that an operation needs (docs/internals/protocol.md, rule
 * 18). */
#include "reftree.h"

#include "core/txn.h"

#include <string.h>

static bool is_reserved(struct op_name name) {
        static const char prefix[] = "coterie.";

        return name.len >= strlen(prefix) && memcmp(name.text, prefix, strlen(prefix)) == 0;
}

static bool needs_level_2(const struct op *op) {
        return op->kind == OP_TXN || (op->kind == OP_RESERVE_INO && op->reserve_ino.extra > 0) ||
               (op->kind == OP_ADOPT && op->adopt.how != ADOPT_TMPFILE) ||
               (op->kind == OP_RMDIR && op->rmdir.lock != 0) ||
               ((op->kind == OP_RMDIR || op->kind == OP_RENAME) && op->victim != 0) ||
               (op->kind == OP_SETXATTR && is_reserved(op->setxattr.name));
}

bool reftree_level_allows(const struct reftree *r, const struct op *op) {
        if (txn_sets(op, TXN_REVOKE))
                return r->settings.feature_level >= 4;
        if (txn_sets(op, TXN_SET_ATIME))
                return r->settings.feature_level >= 3;
        if (op->kind != OP_SETTING)
                return r->settings.feature_level >= 2 || !needs_level_2(op);
        const struct setting_info *info =
                settings_find(op->setting.name.text, op->setting.name.len);
        return !info || info->level <= r->settings.feature_level;
}
