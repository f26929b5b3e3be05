/* draft.h: the definition that `coterie service adopt` gives a service on this node. It is made
 * from the one that the node has, else from one that is offered, else from the example. Nothing is
 * changed or printed. Main thread only. */
#pragma once

#include "rollout/definition.h"

struct draft {
        char *file, *text;   /* where it belongs, and its content */
        char *offer;         /* the text for another node, whose mount point may differ */
        bool is_written;     /* the file has that text already */
        bool updates_reload; /* it had an old example's command */
        bool is_link;        /* the target is still a symlink into the tree */
        char *path, *local;  /* the path, resolved, and its target */
        char **excluded;     /* patterns of the files that the example keeps out of the tree */
        struct definition *definition;
};

/* `mountpoint` is resolved; `directory` and `offer` may be empty. Returns NULL, or a problem to
 * g_free. *ret begins as zeros; call draft_done in any case. */
char *draft_make(const char *name, const char *directory, const char *offer, const char *mountpoint,
                 struct draft *ret);
void draft_done(struct draft *d);
