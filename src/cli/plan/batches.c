/* batches.c: see batches.h.
 *
 * Paths are created and replaced first, parents before their entries. Removals follow, deepest
 * first, so an interruption never leaves less in the tree than either the old or the new state has.
 * A removal comes early only if the daemon has no room for the next batch without it. Last come the
 * mtimes of directories, which later transactions have disturbed. */
#include "batches.h"

#include "core/delegation.h"
#include "core/txn_message.h"
#include "txn/delegated.h"
#include "txn/submit.h"

#include <sys/stat.h>

#define ENTRY_BYTES 128u /* in the table, at most, besides path and xattrs */

struct txn_batch {
        const struct txn_entry *entries;
        size_t n;
};

struct batches {
        const struct cli *cli;
        GArray *all; /* struct txn_batch */
        guint applied;
};

/* The daemon adds a check for each directory on the way to a user's entries. This counts those that
 * the way to the previous entry does not have. */
static size_t count_guards(const char *previous, const char *path) {
        while (*previous && *previous == *path)
                previous++, path++;
        return delegation_count_names(path);
}

/* How many entries fit one transaction for certain, counted from the first or from the last. */
static size_t fitting(const struct cli *cli, const struct txn_entry *entries, size_t n,
                      bool from_last) {
        const bool delegated = delegated_user(cli);
        uint64_t content = 0, table = 0, paths = 0, names = 0;
        const char *previous = "";
        size_t i = 0;

        if (cli->message) {
                char spelled[LIMIT_PATH];
                const char *path = txn_message_entry(cli->message, spelled).path;
                table = strlen(path) + ENTRY_BYTES;
                paths = 1;
                names = delegation_count_names(path);
        }
        for (; i < n; i++) {
                const struct txn_entry *e = &entries[from_last ? n - 1 - i : i];
                content += blob_size(e->node.content);
                table += strlen(e->path) + e->node.xattrs_len + ENTRY_BYTES;
                const size_t checks = delegated ? count_guards(previous, e->path) : 0;
                paths += 1 + checks;
                names += (1 + checks) * delegation_count_names(e->path);
                previous = e->path;
                if (i > 0 && (paths > LIMIT_TXN_PATHS || content > LIMIT_TXN_CONTENT ||
                              table > LIMIT_TXN_TABLE ||
                              (delegated && (content + table > DELEGATED_TXN_BYTES ||
                                             names > DELEGATED_TXN_NAMES))))
                        break;
        }
        return i;
}

guint batches_count_first(const struct cli *cli, const GArray *entries) {
        return (guint)fitting(cli, (void *)entries->data, entries->len, false);
}

/* Returns the number of batches so far. */
static guint add_batches(const struct cli *cli, GArray *batches, const GArray *list,
                         bool from_last) {
        const struct txn_entry *entries = (void *)list->data;

        for (size_t left = list->len; left > 0;) {
                size_t n = fitting(cli, entries, left, from_last);
                left -= n;
                struct txn_batch b = {from_last ? entries + left : entries, n};
                g_array_append_val(batches, b);
                entries += from_last ? 0 : n;
        }
        return batches->len;
}

static struct cli_problem submit(struct batches *all, guint index, enum submit_outcome *ret) {
        const struct txn_batch *batch = &g_array_index(all->all, struct txn_batch, index);
        const struct cli_problem p = submit_entries(all->cli, batch->entries, batch->n, false, ret);

        all->applied += p.exit == 0;
        return p;
}

static struct cli_problem submit_all(struct batches *b, guint puts_end, guint removals_end) {
        struct cli_problem p = CLI_NO_PROBLEM;
        guint next = puts_end;

        for (guint put = 0; p.exit == 0 && put < puts_end;) {
                enum submit_outcome outcome = SUBMIT_APPLIED;
                p = submit(b, put, &outcome);
                if (outcome != SUBMIT_NO_ROOM || next == removals_end) {
                        put++;
                        continue;
                }
                (void)cli_drop(p); /* it is tried again */
                p = submit(b, next++, nullptr);
        }
        while (p.exit == 0 && next < b->all->len)
                p = submit(b, next++, nullptr);
        return p;
}

struct cli_problem batches_submit(const struct cli *cli, const GArray *entries, GHashTable *gone) {
        g_autoptr(GArray) puts = g_array_new(false, false, sizeof(struct txn_entry));
        g_autoptr(GArray) removals = g_array_new(false, false, sizeof(struct txn_entry));
        g_autoptr(GArray) times = g_array_new(false, false, sizeof(struct txn_entry));
        g_autoptr(GArray) all = g_array_new(false, false, sizeof(struct txn_batch));
        struct batches b = {.cli = cli, .all = all};

        for (size_t i = 0; i < entries->len; i++) {
                struct txn_entry e = g_array_index(entries, struct txn_entry, i);
                const bool removes = e.action == TXN_DELETE || g_hash_table_contains(gone, e.path);
                (void)g_array_append_vals(removes ? removals : puts, &e, 1);
                if (!S_ISDIR(e.node.mode) || !(e.set & TXN_SET_MTIME))
                        continue;
                e.condition = TXN_IF_ANY;
                e.set = TXN_SET_MTIME;
                g_array_append_val(times, e);
        }
        const guint puts_end = add_batches(cli, all, puts, false);
        const guint removals_end = add_batches(cli, all, removals, true);
        (void)cli_fail(cli, 0, "too large for one transaction: using %u, each of them atomic",
                       add_batches(cli, all, times, false));
        const struct cli_problem p = submit_all(&b, puts_end, removals_end);
        g_autofree char *cause = p.text;
        if (p.exit == 0)
                return CLI_NO_PROBLEM;
        return cli_problem(p.exit,
                           "%s\nincomplete: %u of %u transactions were applied; run the command "
                           "again for the rest",
                           cause, b.applied, all->len);
}
