/* stored.c: see stored.h. */
#include "stored.h"

#include "config/conf_rollout.h"
#include "site.h"

#include <sys/stat.h>

/* The next component, which is empty at the end. */
static struct op_name next_name(const char **path) {
        struct op_name name = {.text = *path + strspn(*path, "/")};

        name.len = strcspn(name.text, "/");
        *path = name.text + name.len;
        return name;
}

static bool name_is(struct op_name name, const char *text) {
        return name.len == strlen(text) && memcmp(name.text, text, name.len) == 0;
}

bool stored_find(const struct tree *t, const char *path, struct attr *ret) {
        uint64_t ino = INO_ROOT;

        for (struct op_name name = next_name(&path); name.len > 0; name = next_name(&path))
                if (!op_name_valid(name.text, name.len) ||
                    tree_lookup(t, ino, name.text, name.len, &ino) < 0)
                        return false;
        return tree_getattr(t, ino, ret) == 0 && S_ISREG(ret->mode);
}

bool stored_changed(const struct tree *t, const char *path, struct attr *last) {
        const struct attr before = *last;

        if (!stored_find(t, path, last))
                *last = (struct attr){0};
        return last->ino != before.ino || last->change_seq != before.change_seq;
}

void stored_append(const struct blob *content, struct enc *out) {
        size_t size = (size_t)blob_size(content);
        uint8_t *space = size > 0 ? enc_space(out, size) : NULL;

        if (space)
                (void)blob_read(content, 0, space, size); /* all of it */
}

errint_t stored_read(const struct tree *t, const char *path, struct enc *out) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct attr a;

        if (!stored_find(t, path, &a) || tree_content(t, a.ino, &content) < 0)
                return -ENOENT;
        stored_append(content, out);
        return out->err;
}

const char *stored_corosync_doubt(const struct tree *t) {
        struct attr file;
        struct attr top;

        if (!stored_find(t, TREE_COROSYNC, &file) || tree_getattr(t, INO_ROOT, &top) < 0)
                return NULL;
        return rollout_doubt(&file, &top, false); /* the rule pmxcfs allows no xattrs */
}

bool stored_is_private(const char *path) {
        struct op_name name = next_name(&path);

        if (name_is(name, "nodes")) {
                (void)next_name(&path); /* any node */
                name = next_name(&path);
        }
        return name_is(name, "priv");
}
