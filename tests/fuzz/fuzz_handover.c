/* fuzz_handover.c: any bytes as the state that a daemon hands to its successor. */
#include "fs/handover.h"
#include "fuse/handover.h"
#include "handover_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        struct handover_rig *r = handover_rig_load(data, size);
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, GIB);
        if (r->error == 0) { /* what was loaded can be handed on */
                fuse_edge_save(r->edge, &e);
                fs_save(r->fs, &e);
                fs_save_writers(r->fs, &e);
                feed_save(r->feed, &e);
                POST(e.err == 0);
        }
        handover_rig_free(r);
        return 0;
}
