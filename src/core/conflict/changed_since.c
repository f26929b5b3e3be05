/* changed_since.c: see core/changed_since.h. */
#include "core/changed_since.h"

#include <string.h>
#include <sys/stat.h>

/* The part of a lineage that follows a position. */
struct later_changes {
        const struct lineage *lineage;
        size_t first_mark;
        uint64_t after_seq; /* of the last change that surely precedes the position */
        uint64_t first_ino; /* inodes from here on are new */
        bool marked;        /* every change since has a mark */
};

/* What the way to a path shows. */
struct changed_way {
        struct attr attr;   /* ino 0: the path does not exist */
        bool name_touched;  /* its own name, or that of the first directory that is missing */
        bool above_touched; /* the name of a directory above that */
        bool above_stamped;
};

static struct later_changes later_than(const struct lineage *l, struct position since) {
        const struct position base = {l->base_epoch, l->base_seq};
        struct later_changes x = {.lineage = l,
                                  .after_seq = l->base_seq,
                                  .first_ino = UINT64_MAX,
                                  .marked = position_cmp(base, since) <= 0};

        for (; x.first_mark < l->n; x.first_mark++) {
                const struct lineage_mark *m = &l->marks[x.first_mark];
                if (position_cmp((struct position){m->last.epoch, m->last.seq}, since) > 0) {
                        x.first_ino = m->first_ino;
                        break;
                }
                x.after_seq = m->last.seq;
        }
        return x;
}

static bool is_touched(const struct later_changes *x, uint64_t key) {
        return touches_after(&x->lineage->touches, key, x->after_seq);
}

/* A ctime and the times of a mark are by the same writer's clock, so false is certain. */
static bool may_be_stamped(const struct later_changes *x, const struct attr *a) {
        const uint64_t time = lineage_time_ns(a->ctime);
        const uint64_t bit = S_ISREG(a->mode) ? UINT64_C(1) << (a->ino % 64) : 0;

        for (size_t i = x->first_mark; i < x->lineage->n; i++) {
                const struct lineage_mark *m = &x->lineage->marks[i];
                if ((m->earliest_ns <= time && time <= m->latest_ns) || (m->unstamped & bit))
                        return true;
        }
        return !x->marked;
}

static struct changed_way follow(const struct tree *t, const struct later_changes *x,
                                 const char *path) {
        struct changed_way w = {0};

        (void)tree_getattr(t, INO_ROOT, &w.attr); /* it exists */
        while (w.attr.ino != 0 && *(path += strspn(path, "/"))) {
                const size_t len = strcspn(path, "/");
                const uint64_t parent = w.attr.ino;
                uint64_t ino = 0;

                w.above_stamped = w.above_stamped || may_be_stamped(x, &w.attr);
                w.above_touched = w.above_touched || w.name_touched;
                w.name_touched = is_touched(x, touch_key_name(parent, path, len));
                if (tree_lookup(t, parent, path, len, &ino) < 0 ||
                    tree_getattr(t, ino, &w.attr) < 0)
                        w.attr = (struct attr){0};
                path += len;
        }
        return w;
}

static enum changed_since of_path(const struct tree *t, const struct later_changes *x,
                                  const char *path) {
        const struct changed_way w = follow(t, x, path);
        const bool exists = w.attr.ino != 0;

        if (w.name_touched)
                return SINCE_CHANGED;
        if (exists && (w.above_touched || w.attr.ino >= x->first_ino ||
                       is_touched(x, touch_key_inode(w.attr.ino))))
                return SINCE_CHANGED;
        if (x->marked && x->lineage->touches.dropped_seq <= x->after_seq)
                return w.above_touched ? SINCE_UNTRACKED : SINCE_UNCHANGED;
        if (exists && may_be_stamped(x, &w.attr))
                return S_ISDIR(w.attr.mode) ? SINCE_UNTRACKED : SINCE_UNKNOWN;
        return w.above_stamped ? SINCE_UNTRACKED : SINCE_UNCHANGED;
}

static enum changed_since of_setting(const struct tree *t, const struct later_changes *x,
                                     const char *name) {
        const struct setting_info *info = settings_find(name, strlen(name));
        const struct setting_change *change = info ? tree_setting_change(t, info) : NULL;

        if (!change)
                return SINCE_UNCHANGED;
        if (change->seq > x->after_seq)
                return SINCE_CHANGED;
        return x->marked ? SINCE_UNCHANGED : SINCE_UNKNOWN;
}

enum changed_since changed_since(const struct state *s, const char *path, struct position since) {
        const struct later_changes x = later_than(&s->lineage, since);

        return path[0] == '/' ? of_path(s->tree, &x, path) : of_setting(s->tree, &x, path);
}
