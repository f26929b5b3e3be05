/* reftree_rules.c: what is refused whatever the tree holds. */
#include "reftree_private.h"

#include <string.h>
#include <sys/stat.h>

static int name_rule(const struct op_name *n) {
        if (n->len < 1)
                return -EINVAL;
        if (n->len > 255)
                return -ENAMETOOLONG;
        for (size_t i = 0; i < n->len; i++)
                if (n->text[i] == '/' || n->text[i] == 0)
                        return -EINVAL;
        if ((n->len == 1 && n->text[0] == '.') || (n->len == 2 && n->text[0] == '.' && n->text[1] == '.'))
                return -EINVAL;
        return 0;
}

static int xattr_name_rule(const struct op_name *n) {
        if (n->len < 1)
                return -EINVAL;
        for (size_t i = 0; i < n->len; i++)
                if (n->text[i] == 0)
                        return -EINVAL;
        return n->len > 255 ? -ENAMETOOLONG : 0;
}

int ref_op_rule(const struct op *op) {
        int e = 0;
        switch (op->kind) {
        case OP_CREATE:
                e = name_rule(&op->create.name);
                if (!e && (op->create.mode & S_IFMT) == S_IFLNK)
                        e = op->create.target.len == 0 ? -EINVAL : op->create.target.len > 4095 ? -ENAMETOOLONG : 0;
                return e;
        case OP_LINK:
                return name_rule(&op->link.name);
        case OP_UNLINK:
                return name_rule(&op->unlink.name);
        case OP_RMDIR:
                return name_rule(&op->rmdir.name);
        case OP_RENAME:
                e = name_rule(&op->rename.name);
                return e ? e : name_rule(&op->rename.new_name);
        case OP_SETXATTR:
                e = xattr_name_rule(&op->setxattr.name);
                return !e && op->setxattr.len > 65536 ? -E2BIG : e;
        case OP_REMOVEXATTR:
                return xattr_name_rule(&op->removexattr.name);
        case OP_ADOPT:
                e = !S_ISREG(op->adopt.attr.mode) ? -EINVAL : name_rule(&op->adopt.name);
                return e || op->adopt.how == ADOPT_TMPFILE || op->adopt.how == ADOPT_PUBLISH ? e : name_rule(&op->adopt.from);
        case OP_SETTING:
                return name_rule(&op->setting.name);
        case OP_LOG: /* what comes is short, and ASCII or UTF-8 */
                return op->log.severity > 7 || memchr(op->log.text, '\n', op->log.text_len) ? -EINVAL : 0;
        default:
                return 0;
        }
}
