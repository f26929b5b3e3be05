/* scrub_disk.h (private to store): a read-only view of a disk for the store that has the files
 * open. It reads from the device, takes no locks, and reports each read. One thread. */
#pragma once

#include "store/disk.h"

struct scrub_disk {
        struct disk base;
        struct disk *below;
        errint_t (*after_read)(void *ctx, uint64_t bytes); /* an error fails all further reads */
        void *ctx;
        errint_t error; /* the first one that says nothing about the files */
};
void scrub_disk_init(struct scrub_disk *d, struct disk *below,
                     errint_t (*after_read)(void *ctx, uint64_t bytes), void *ctx);
