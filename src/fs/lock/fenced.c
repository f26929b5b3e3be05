/* fenced.c: lists the fenced processes; see fs/refused.h. */
#include "fs/refused.h"

#include "internal.h"
#include "prior_holders.h"

static void add(struct fs *fs, GArray *list, struct fs_fenced f) {
        const struct fs_process p = process_with(fs, f.pid);

        if (f.pid <= 0 || p.exited)
                return;
        f.pid = p.id;
        (void)g_array_append_vals(list, &f, 1);
}

static void add_lost_locks(struct fs *fs, GArray *list) {
        g_autoptr(GArray) all = grants_list_lost(fs);

        for (guint i = 0; i < all->len; i++) {
                const struct lost_grant *g = &g_array_index(all, struct lost_grant, i);
                const uint64_t ino = g->id.ino < FS_LEASE ? g->id.ino : 0;
                add(fs, list, (struct fs_fenced){.pid = g->who.locker, .ino = ino});
                if (!g->inherited)
                        add(fs, list, (struct fs_fenced){.pid = g->who.opener, .ino = ino});
        }
}

static void add_lost_claims(struct fs *fs, GArray *list) {
        g_autoptr(GArray) claims = g_array_new(FALSE, FALSE, sizeof(struct fs_fenced));

        (void)pthread_mutex_lock(&fs->handles_lock);
        for (const struct handle *h = fs->handles; h; h = h->next)
                if (h->mapping == MAPPING_MODE_CLAIMED)
                        (void)g_array_append_vals(
                                claims, &(struct fs_fenced){h->opener.pid, h->node->ino, true}, 1);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        for (guint i = 0; i < claims->len; i++) {
                const struct fs_fenced f = g_array_index(claims, struct fs_fenced, i);
                CLEANUP(node_unrefp) struct node *n = node_find(fs, f.ino);
                if (n && mapping_is_lost(n))
                        add(fs, list, f);
        }
}

static int by_process(const void *left, const void *right) {
        const struct fs_fenced *a = left, *b = right;

        if (a->pid != b->pid)
                return a->pid < b->pid ? -1 : 1;
        if (a->ino != b->ino)
                return a->ino < b->ino ? -1 : 1;
        return a->claim - b->claim;
}

size_t fs_list_fenced(struct fs *fs, struct fs_fenced **ret) {
        g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct fs_fenced));
        size_t n = 0;

        add_lost_locks(fs, list);
        add_lost_claims(fs, list);
        g_array_sort(list, by_process);
        struct fs_fenced *all = xcalloc((size_t)list->len + 1, sizeof(*all));
        for (guint i = 0; i < list->len; i++) {
                const struct fs_fenced f = g_array_index(list, struct fs_fenced, i);
                if (!f.claim || n == 0 || all[n - 1].pid != f.pid || all[n - 1].ino != f.ino)
                        all[n++] = f;
        }
        *ret = all;
        return n;
}

bool fs_review_fenced(struct fs *fs) {
        prior_holders_review(fs, NULL);
        return grants_any_inherited(fs);
}
