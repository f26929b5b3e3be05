/* rule_temp.c: see rule_temp.h. */
#include "rule_temp.h"

#include "core/op_traits.h"
#include "core/rule.h"
#include "temp_table.h"

errint_t rule_temp_edit(struct fs *fs, const struct tree *t, struct op *op) {
        const struct temp *e = temp_by_ino(fs, op_target(op, 0).ino);

        return e && e->state == TEMP_LOCAL ? rule_edit_orphan(t, op, e->key.dir, e->key.name) : 0;
}
