/* doubts.c: see doubts.h. */
#include "doubts.h"
#include "caveats.h"
#include "history/grouper.h"

#include "base/proc.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

static gboolean is_file(void *path, void *row, void *unused) {
        const struct row *last = row;

        (void)path;
        (void)unused;
        return !S_ISDIR(last->after.mode) && !S_ISDIR(last->version.was.mode);
}

/* Making a directory prepares other changes, so it is never taken for the one that is meant. */
static bool has_files(const struct user_change *c) {
        return g_hash_table_find(c->paths, is_file, NULL) != NULL;
}

static gboolean is_file_of(void *path, void *row, void *change) {
        return is_file(path, row, NULL) && change_concerns(change, path);
}

static gboolean is_file_beside(void *path, void *row, void *change) {
        return is_file(path, row, NULL) && !change_concerns(change, path);
}

/* Whether the undo of `c` would touch none of the files of `other`. */
static bool is_unrelated(const struct user_change *other, const struct user_change *c) {
        return has_files(other) && !g_hash_table_find(other->paths, is_file_of, (void *)c);
}

/* --- somebody else's change */

static bool is_local(const struct recent *r, const struct row *row) {
        return r->node == 0 || row->version.node == r->node;
}

/* By the user who runs this command, on any node. */
static bool is_by_this_person(const struct row *row) {
        const struct login login = facts_of(row)->login;
        uid_t own = 0;

        if (proc_login_uid(getpid(), &own) == 0)
                return login.known && login.uid == own;
        return !login.known && row->version.caller.uid == geteuid();
}

static bool is_by_this_script(const struct row *row) {
        return row->by_caller && facts_of(row)->job != 0 && !facts_of(row)->at_prompt;
}

/* Whether one of our commands has returned its last path to how the change before had found it. */
static bool is_undo(const struct recent *r, const struct user_change *c) {
        const struct user_change *undone = NULL;
        struct row net = *c->last;

        for (guint i = r->rows->len; row_is_by_us(c->last) && i-- > 0;) {
                const struct row *row = r->rows->pdata[i];
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);
                if (!owner || !is_later(c->first, row) || strcmp(row->path, net.path) != 0)
                        continue;
                if (undone && owner != undone)
                        break;
                undone = owner;
                net.version.was = row->version.was;
        }
        net.version.what = 0;
        return undone &&
               (row_changes_nothing(&net) || (net.version.was.mode == 0 && net.after.mode == 0));
}

/* The last change of files by the script that has called this command. NULL if there is none, or if
 * that was an undo, as with a hook that takes back each bad change. */
static const struct user_change *last_of_script(const struct recent *r) {
        for (guint i = r->grouping.changes->len; i-- > 0;) {
                const struct user_change *c = r->grouping.changes->pdata[i];
                if (is_by_this_script(c->last) && has_files(c))
                        return is_undo(r, c) ? NULL : c;
        }
        return NULL;
}

/* A script can have steps in other jobs, as through setsid or systemd-run. They go on with its
 * files, under its user and on its node. */
static bool may_be_step_of(const struct recent *r, const struct user_change *c,
                           const struct user_change *script) {
        return same_person(c->last, script->last) && is_local(r, c->last) &&
               !facts_of(c->last)->at_prompt && !is_unrelated(script, c);
}

/* An earlier change that the caller may mean instead, or NULL. */
static const struct user_change *find_own(const struct recent *r, const struct user_change *c) {
        const struct user_change *script = last_of_script(r);

        if (r->user || is_by_this_script(c->last))
                return NULL;
        if (script)
                return may_be_step_of(r, c, script) ? NULL : script;
        if (is_by_this_person(c->last))
                return NULL;
        for (guint i = r->grouping.changes->len; i-- > 0;) {
                const struct user_change *own = r->grouping.changes->pdata[i];
                if (is_by_this_person(own->last) && has_files(own))
                        return is_undo(r, own) ? NULL : own;
        }
        return NULL;
}

bool doubts_overlaps_another(const struct recent *r, const struct user_change *c) {
        const GPtrArray *all = r->grouping.changes;
        const struct user_change *previous = all->len > 1 ? all->pdata[all->len - 2] : c;

        return previous != c && position_cmp(previous->last->version.at.pos, c->before) > 0;
}

/* --- too much */

static int64_t longest_pause(const struct recent *r, const struct user_change *c) {
        const struct row *previous = NULL;
        int64_t longest = 0;

        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                if (g_hash_table_lookup(r->grouping.owners, row) != c)
                        continue;
                if (previous)
                        longest = MAX_OF(longest, ns_between(previous, row));
                previous = row;
        }
        return longest;
}

static bool is_running(const struct recent *r, const struct user_change *c) {
        return has_command(c->last) && is_local(r, c->last) &&
               kill(-(pid_t)facts_of(c->last)->job, 0) == 0;
}

/* Whether the change may be the separate steps of a script, or all that a service has done. */
static bool may_be_several(const struct recent *r, const struct user_change *c) {
        const int64_t duration = ns_between(c->first, c->last);

        if (g_hash_table_size(c->paths) < 2 || c->last->by_caller)
                return false;
        return duration > LONG_PAUSE_NS || longest_pause(r, c) > STEP_PAUSE_NS ||
               ((c->processes > 1 || duration > SHORT_PAUSE_NS) && is_running(r, c));
}

/* --- too little */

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

static char *name_other(const struct recent *r, const char *doubt,
                        const struct user_change *other) {
        g_autofree char *text = recent_change_text(r, other);

        return g_strdup_printf("%s: %s", doubt, text);
}

char *doubts_find(const struct recent *r, const struct user_change *c, const GPtrArray *adjoining) {
        const struct user_change *own = find_own(r, c);

        if (own)
                return g_strdup_printf(
                        "the last change may be somebody else's; for your own, give --change %s",
                        POSITION_WORD(own->last->version.at.pos));
        if (!r->user && !is_by_this_script(c->last) && doubts_overlaps_another(r, c))
                return g_strdup("other changes were made while the last one was under way");
        if (may_be_several(r, c))
                return g_strdup("the last change may be several steps of a script or service, and "
                                "all of them would be undone");
        if (caveats_spans_gap(r, c))
                return g_strdup("the last change may include somebody else's pruned steps");
        const struct user_change *rest = find_rest(r, c, adjoining);
        if (rest)
                return name_other(r, "the last change may be only a part, and this would stay",
                                  rest);
        return NULL;
}
