/* fuzz_lock_holders.c: any bytes as the file `lock-holders`. Only whole slots name holders, and a
 * start leaves nothing of the file. */
#include "holder_file.h"

#include <unistd.h>

#define SLOT_BYTES 24u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static GArray *start(const char *run_dir) {
        GArray *alive = g_array_new(FALSE, FALSE, sizeof(struct fs_holder));

        holder_file_close(holder_file_open(run_dir, "boot", alive));
        return alive;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree char *dir = g_dir_make_tmp("coterie-test.XXXXXX", NULL);
        POST(dir != NULL);
        g_autofree char *path = g_build_filename(dir, "lock-holders", NULL);

        POST(g_file_set_contents_full(path, size > 0 ? (const char *)data : "", (gssize)size,
                                      G_FILE_SET_CONTENTS_NONE, 0600, NULL));
        g_autoptr(GArray) alive = start(dir);
        POST(alive->len <= (size < SLOT_BYTES ? 0 : 2 * (size / SLOT_BYTES - 1)));
        for (guint i = 0; i < alive->len; i++) {
                const struct fs_holder *h = &g_array_index(alive, struct fs_holder, i);
                POST(h->locker > 0 && h->start <= h->end);
        }
        POST(rmdir(dir) == 0);
        return 0;
}
