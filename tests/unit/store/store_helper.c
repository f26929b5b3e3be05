/* store_helper.c: see store_helper.h. */
#include "store_helper.h"

#include <sys/stat.h>

void bed_begin(struct bed *b, uint64_t log_size) {
        *b = (struct bed){.disk = simdisk_new(NULL)};
        struct store_config config = {.path = DB,
                                      .level = LEVEL_FILESYSTEM,
                                      .log_size = log_size ? log_size : 256 * KIB,
                                      .boot_id = "1",
                                      .disk = simdisk_disk(b->disk)};
        rig_init(&b->r, &config);
        OK(rig_open(&b->r));
}
void bed_end(struct bed *b) {
        rig_done(&b->r);
        simdisk_free(b->disk);
}
void bed_kill(struct bed *b) {
        rig_close(&b->r);
        simdisk_kill(b->disk);
}
void leave_free(struct bed *b, uint64_t bytes) {
        simdisk_set_capacity(b->disk, simdisk_used(b->disk) + bytes);
}
void bed_file(struct bed *b, const char *name, size_t size) {
        cleanup_free uint8_t *p = xmalloc(size);
        rig_bytes(&b->r, p, size);
        if (!rig_lookup(&b->r, name))
                OK(rig_create(&b->r, name, S_IFREG | 0644));
        OK(rig_replace(&b->r, name, p, size));
        OK(rig_write_out(&b->r));
}
void bed_reopen(struct bed *b) {
        uint64_t end = b->r.state.pos.seq;
        OK(rig_write_out(&b->r));
        bed_kill(b);
        OK(rig_open(&b->r));
        ck_assert(!b->r.loaded.read_only);
        OK(rig_verify(&b->r, end, end));
}
