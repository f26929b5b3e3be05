/* forewarn.c: see forewarn.h. */
#include "forewarn.h"

#include "rollout/target_disk.h"
#include "service/findings.h"

struct forewarn_proposal {
        const struct cli *cli;
        int root;
        const struct txn_entry *entries;
        size_t n;
        GHashTable *changes; /* the g_str_hash of a path -> its entry; NULL until it is needed */
};

static void add_change(struct forewarn_proposal *p, const struct txn_entry *e) {
        DISK_STATE(now);
        const bool stays =
                mounted_read(p->root, e->path, &now) == 0 && now.node.mode && e->action == TXN_PUT;
        const uint32_t uid = e->set & TXN_SET_UID ? e->node.uid : now.node.uid;
        const uint32_t gid = e->set & TXN_SET_GID ? e->node.gid : now.node.gid;

        if (stays && uid == now.node.uid && gid == now.node.gid &&
            blob_equal(now.node.content, e->node.content) &&
            (!(e->set & TXN_SET_MODE) || e->node.mode == now.node.mode))
                return;
        (void)g_hash_table_insert(p->changes, GUINT_TO_POINTER(g_str_hash(e->path)),
                                  (void *)(uintptr_t)e);
}

static bool touches(struct forewarn_proposal *p, const struct report *report) {
        json_auto_t *paths = path_set_list(&report->paths);
        bool overlaps = false;

        for (size_t i = 0; !overlaps && i < p->n; i++)
                overlaps = paths_overlap(paths, p->entries[i].path);
        if (overlaps && !p->changes) {
                p->changes = g_hash_table_new(NULL, NULL);
                for (size_t i = 0; i < p->n; i++)
                        add_change(p, &p->entries[i]);
        }
        return overlaps && g_hash_table_size(p->changes) > 0;
}

static bool is_replaced(const struct forewarn_proposal *p, const struct difference *x,
                        bool is_here) {
        const struct txn_entry *e = g_hash_table_lookup(p->changes, GUINT_TO_POINTER(x->source));
        struct target_digest local;

        if (!e || e->action == TXN_CHECK)
                return e || x->source == 0;
        if (e->action == TXN_DELETE)
                return x->kind == DIFFERENCE_CHANGED;
        const uint32_t content =
                is_here && disk_digest(x->path, &local) == 0 ? difference_mark(local) : x->content;
        return content != difference_mark(target_digest_of(e->node.content));
}

static void warn(void *proposal, const char *service, const struct node_report *n) {
        struct forewarn_proposal *p = proposal;

        if (!touches(p, &n->report) || !n->report.targets[0])
                return;
        g_autoptr(GPtrArray) definitions = n->self ? definitions_load() : NULL;
        const struct definition *d = definitions_find(definitions, service);
        struct findings now = {0};
        g_autoptr(GArray) read = d && !d->problem ? differences_survey(d, false, &now) : NULL;
        g_autoptr(GArray) named = differences_named(&n->report.findings);
        const bool is_read = read && now.survey == SURVEY_COMPLETE;
        uint64_t known = 0;

        FOR_DIFFERENCES (x, is_read ? read : named) {
                known += x->kind <= DIFFERENCE_REMOVED;
                if (x->kind > DIFFERENCE_EXCLUDED || !is_replaced(p, x, n->self))
                        continue;
                cleanup_free char *shown = cli_shown(x->path);
                (void)cli_fail(
                        p->cli, 0,
                        "warning: %s has a local change to %s, which the rollout will %s; see `coterie service diff %s`%s",
                        n->name, shown, x->kind == DIFFERENCE_REMOVED ? "undo" : "save and replace",
                        service, n->self ? "" : " there");
        }
        if (!is_read && known < n->report.findings.changed.count)
                (void)cli_fail(
                        p->cli, 0,
                        "warning: %s has local changes that the rollout may replace; see `coterie service diff %s` there",
                        n->name, service);
}

void forewarn(const struct cli *cli, int root, const struct txn_entry *entries, size_t n) {
        struct forewarn_proposal p = {.cli = cli, .root = root, .entries = entries, .n = n};

        view_all_reports(cli, warn, &p);
        g_clear_pointer(&p.changes, g_hash_table_unref);
}
