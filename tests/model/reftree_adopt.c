/* reftree_adopt.c: the names that an adopted file gets. */
#include "reftree_private.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static struct ref_name *occupant(const struct reftree *r, const struct ref_spot *s) {
        cleanup_free char *path =
                ref_join(ref_path(r, s->dir), &(struct op_name){s->name, strlen(s->name)});
        return reftree_name(r, path);
}

static int find_spot(const struct reftree *r, uint64_t dir, const struct op_name *name,
                     uint64_t aside_ino, struct ref_spot *s) {
        char suffix[40];

        s->dir = reftree_file(r, dir);
        if (!s->dir)
                return -ENOENT;
        if (!ref_is_dir(s->dir))
                return -ENOTDIR;
        memcpy(s->name, name->text, name->len);
        if (aside_ino == 0 || !occupant(r, s))
                return 0;
        (void)snprintf(suffix, sizeof(suffix), ".conflict-%" PRIu64, aside_ino);
        size_t at = MIN_OF(name->len, 255 - strlen(suffix));
        (void)snprintf(s->name + at, sizeof(s->name) - at, "%s", suffix);
        return 0;
}

int ref_adopt_spots(const struct reftree *r, const struct op *op, struct ref_spot spots[2]) {
        enum adopt_how how = op->adopt.how;
        int e = find_spot(r, op->adopt.parent, &op->adopt.name,
                          how == ADOPT_PUBLISH ? op->adopt.ino : 0, &spots[0]);

        if (e || how == ADOPT_TMPFILE || how == ADOPT_PUBLISH)
                return e;
        e = find_spot(r, op->adopt.from_parent, &op->adopt.from,
                      how == ADOPT_LINK ? op->adopt.ino : 0, &spots[1]);
        if (how != ADOPT_LINK)
                spots[1].name[0] = '\0';
        return e;
}

int ref_adopt_taken(const struct reftree *r, const struct op *op, const struct ref_spot spots[2]) {
        const struct ref_name *there = occupant(r, &spots[0]);

        if (there && op->adopt.how == ADOPT_RENAME)
                return ref_is_dir(there->file) ? -EISDIR : 0;
        bool twice = spots[0].dir == spots[1].dir && strcmp(spots[0].name, spots[1].name) == 0;
        return there || twice || (spots[1].name[0] && occupant(r, &spots[1])) ? -EEXIST : 0;
}

void ref_adopt_place(struct reftree *r, const struct ref_spot *s, struct ref_file *f,
                     struct timestamp now) {
        if (!s->dir)
                return;
        s->dir->mtime = s->dir->ctime = now;
        if (!s->name[0])
                return;
        struct ref_name *there = occupant(r, s);
        uint64_t cookie = there ? there->cookie : s->dir->next_cookie++;
        if (there) {
                struct ref_file *replaced = there->file;
                replaced->ctime = now;
                ref_name_remove(r, there);
                ref_file_collect(r, replaced);
        }
        (void)ref_name_add(r, ref_path(r, s->dir), &(struct op_name){s->name, strlen(s->name)}, f,
                           cookie);
}
