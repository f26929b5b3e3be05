/* doubts.c: see doubts.h. */
#include "doubts.h"
#include "caveats.h"
#include "history/grouper.h"

#include "base/proc.h"

#include <sys/stat.h>
#include <unistd.h>

static gboolean is_file(void *path, void *row, void *unused) {
        const struct row *last = row;

        (void)path;
        (void)unused;
        return !S_ISDIR(last->after.mode) && !S_ISDIR(last->version.was.mode);
}

static gboolean is_file_of(void *path, void *row, void *change) {
        return is_file(path, row, NULL) && change_concerns(change, path);
}

static gboolean is_file_beside(void *path, void *row, void *change) {
        return is_file(path, row, NULL) && !change_concerns(change, path);
}

/* Whether the undo of `c` would touch none of the files of `other`. */
static bool is_unrelated(const struct user_change *other, const struct user_change *c) {
        return g_hash_table_find(other->paths, is_file, NULL) &&
               !g_hash_table_find(other->paths, is_file_of, (void *)c);
}

/* By the user who runs this command, on this node. */
static bool is_by_this_person(const struct recent *r, const struct row *row) {
        struct row own = {.version = {.node = (uint32_t)r->node ?: row->version.node,
                                      .caller.uid = geteuid()}};
        struct login *login = &own.version.caller.facts.login;

        login->known = proc_login_uid(getpid(), &login->uid) == 0;
        return own.version.node == row->version.node && same_person(&own, row);
}

/* An earlier part of the same script, loop or playbook, or NULL. */
static const struct user_change *find_rest(const struct recent *r, const struct user_change *c,
                                           const GPtrArray *adjoining) {
        for (guint i = 1; i < adjoining->len; i++)
                if (is_unrelated(adjoining->pdata[i], c))
                        return adjoining->pdata[i];
        for (guint i = r->grouping.changes->len; has_command(c->last) && i-- > 0;) {
                const struct user_change *other = r->grouping.changes->pdata[i];
                if (same_job(other->last, c->last) && same_person(other->last, c->last) &&
                    g_hash_table_find(other->paths, is_file_beside, (void *)c))
                        return other;
        }
        return NULL;
}

char *doubts_find(const struct recent *r, const struct user_change *c, const GPtrArray *adjoining) {
        if (!r->user && !is_by_this_person(r, c->last))
                return g_strdup("the last change was made by somebody else, or on another node");
        if (caveats_spans_gap(r, c))
                return g_strdup("the last change may include somebody else's pruned steps");
        const struct user_change *rest = find_rest(r, c, adjoining);
        if (!rest)
                return NULL;
        g_autofree char *text = recent_change_text(r, rest);
        return g_strdup_printf("the last change may be only a part, and this would stay: %s", text);
}
