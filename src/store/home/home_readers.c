/* home_readers.c: see home_readers.h. */
#include "home_readers.h"

#include "home_private.h"

struct disk_file *home_file(struct home *h) {
        return vfs_database_file(h->db);
}

void home_guard(struct home *h, const struct vfs_guard *guard) {
        vfs_guard(h->vfs, guard);
}

errint_t home_commit_meta(struct home *h, const struct home_meta *meta) {
        errint_t r = home_begin(h);

        vfs_pass_guard(h->vfs, true);
        if (r == 0)
                r = home_commit(h, meta);
        vfs_pass_guard(h->vfs, false);
        return r;
}

struct disk_file *home_close_but_file(struct home *h) {
        vfs_keep(h->vfs);
        home_disconnect(h);
        struct disk_file *file = vfs_take_kept(h->vfs);
        home_close(h);
        return file;
}
