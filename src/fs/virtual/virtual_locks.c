/* virtual_locks.c: .coterie/locks: one line per lock that is held or waited for in the cluster. */
#include "internal.h"

static errint_t generate(struct fs *fs, struct enc *e) {
        return backend_of(fs)->virtual_text(backend_of(fs)->ctx, "locks", e);
}

const struct virtual_file virtual_locks = {"locks", 0444, generate};
