/* patch.h: prints how paths have changed, in the form of `coterie diff`, which patch(1) reads. The
 * output goes through diff_queue.h. Main thread only. */
#pragma once

#include "cli.h"
#include "core/blob.h"
#include "core/versions.h"

struct patch_side {
        const char *path;
        const struct path_state *state; /* its type, rights, xattrs and size count */
        struct blob *content;           /* borrowed; not needed if both sides have the same */
};

struct patch;
struct patch *patch_begin(const struct cli *cli);
/* For two sides that differ. Returns an exit status, as diff_queue_add does. */
int patch_add(struct patch *p, struct patch_side old, struct patch_side new, bool same_content);
void patch_end(struct patch *p); /* prints what must come last, and frees it */
