/* ancestry.c: see ancestry.h. */
#include "ancestry.h"

#include "internal.h"

struct fs_process process_with(struct fs *fs, int32_t thread) {
        const struct fs_backend *b = backend_of(fs);

        return b->process && thread > 0 ? b->process(thread) : (struct fs_process){.id = thread};
}

void ancestry_of(struct fs *fs, int32_t pid, struct ancestry *ret) {
        for (ret->n = 0; pid > 0 && ret->n < ANCESTRY_MAX;) {
                struct fs_process p = process_with(fs, pid);
                ret->pids[ret->n++] = p.id;
                pid = p.parent > 1 ? p.parent : 0; /* init also adopts strangers */
        }
}

size_t grantees_distance(struct grantees who, const struct ancestry *caller) {
        size_t i = 0;

        while (i < caller->n && caller->pids[i] != who.locker && caller->pids[i] != who.opener)
                i++;
        return i;
}

bool grantees_equal(struct grantees a, struct grantees b) {
        return a.locker == b.locker && a.opener == b.opener;
}

bool grantees_cover(struct grantees who, const struct ancestry *caller) {
        return grantees_distance(who, caller) < caller->n;
}

/* A locker that the opener covers is left out: `flock 9` exits at once, and its id is reused. */
struct grantees grantees_of(struct fs *fs, int32_t locker, int32_t opener) {
        struct grantees who = {.opener = process_with(fs, opener).id};
        struct ancestry a;

        ancestry_of(fs, locker, &a);
        if (a.n > 0 && !grantees_cover(who, &a))
                who.locker = a.pids[0];
        return who;
}
