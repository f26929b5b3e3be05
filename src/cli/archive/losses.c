/* losses.c: see losses.h. admin/images.c describes the daemon's answer. */
#include "losses.h"

#include "store/store.h"

#include <glib.h>

struct losses {
        const struct cli *cli;
        char *reason;
        GHashTable *inodes;
        GPtrArray *faults;
};

void losses_free(struct losses *d) {
        if (!d)
                return;
        free(d->reason);
        g_hash_table_destroy(d->inodes);
        g_ptr_array_unref(d->faults);
        free(d);
}

int losses_ask(const struct cli *cli, struct losses **ret) {
        CLEANUP(ctl_result_done) struct ctl_result answer = {0};
        struct dec in;
        int exit = cli_request(cli, 2, (const char *const[]){"image", "damage"}, &answer);

        /* If there is damage all the same, the request for a snapshot is refused. */
        if (exit != 0 || answer.status != CTL_OK || answer.len == 0)
                return exit;
        CLEANUP(losses_freep) struct losses *d = NEW(struct losses);
        dec_init(&in, answer.body, answer.len);
        d->cli = cli;
        d->reason = dec_text(&in, STORE_REASON);
        d->inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        d->faults = g_ptr_array_new_with_free_func(free);
        for (uint64_t n = dec_at_most(&in, dec_left(&in)); n > 0; n--) {
                const uint64_t ino = dec_varint(&in);
                g_hash_table_add(d->inodes, g_memdup2(&ino, sizeof(ino)));
        }
        if (in.err < 0)
                return cli_fail_asking(cli, -EPROTO);
        while (in.err == 0 && dec_left(&in) > 0)
                g_ptr_array_add(d->faults, dec_text(&in, STORE_REASON));
        if (in.err < 0) /* the list is cut at a size */
                g_ptr_array_remove_index(d->faults, d->faults->len - 1);
        if (answer.len >= STORE_FAULTS_BYTES - STORE_REASON)
                g_ptr_array_add(d->faults, xstrdup("`coterie check` may list more faults"));
        *ret = steal_pointer(&d);
        return 0;
}

bool losses_leaves_out(const struct losses *d, uint64_t ino, const char *path) {
        if (!d || !g_hash_table_contains(d->inodes, &ino))
                return false;
        cleanup_free char *shown = cli_shown(path);
        (void)cli_fail(d->cli, 0, "left out, as its content is damaged: %s", shown);
        return true;
}

int losses_report(const struct losses *d) {
        for (guint i = 0; i < d->faults->len; i++)
                (void)cli_fail(d->cli, 0, "%s", (const char *)d->faults->pdata[i]);
        return cli_fail(d->cli, EXIT_INCOMPLETE, "INCOMPLETE: %s", d->reason);
}
