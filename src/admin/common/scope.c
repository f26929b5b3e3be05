/* scope.c: see scope.h. */
#include "scope.h"

#include "base/log.h"

#include <glib.h>
#include <inttypes.h>

#define NAME_SHOWN 32u /* of a directory's name, in that of a rule */

struct scope {
        struct shared_state *state;
        struct history *history;
        uint32_t uid;
        struct delegation *delegation;
        struct {
                bool known;
                struct history_mark since;
        } starts[RULE_PATTERNS_MAX];
};

struct scope *scope_new(struct shared_state *state, struct history *history, uint32_t uid) {
        struct scope *s = NEW(struct scope);

        s->state = state;
        s->history = history;
        s->uid = uid;
        s->delegation = delegation_new(shared_state_read(state)->tree, uid);
        shared_state_done_read(state);
        for (size_t i = 0; i < delegation_count(s->delegation); i++) {
                const struct grant *g = delegation_grant(s->delegation, i);
                s->starts[i].known = g->verdict == DELEGATION_PERMITTED &&
                                     history_grant_start(history, g->stamp, &s->starts[i].since);
        }
        return s;
}

void scope_free(struct scope *s) {
        if (s)
                delegation_free(s->delegation);
        free(s);
}

const struct delegation *scope_delegation(const struct scope *s) {
        return s->delegation;
}

bool scope_grant_start(const struct scope *s, size_t grant, struct history_mark *ret) {
        if (s->starts[grant].known)
                *ret = s->starts[grant].since;
        return s->starts[grant].known;
}

bool scope_shows(const struct scope *s, const char *path, size_t len, struct position pos) {
        g_autofree char *whole = g_strndup(path, len);
        const struct judgement j = delegation_judge(s->delegation, whole);
        struct history_mark start;

        return j.verdict == DELEGATION_PERMITTED && scope_grant_start(s, j.grant, &start) &&
               position_cmp(pos, start.pos) > 0;
}

/* The history lags behind the tree by at most one operation. So a grant that was changed and then
 * restored has a new start, or none. */
bool scope_still_holds(const struct scope *s) {
        CLEANUP(scope_freep) struct scope *now = scope_new(s->state, s->history, s->uid);

        if (delegation_count(now->delegation) != delegation_count(s->delegation))
                return false;
        for (size_t i = 0; i < delegation_count(s->delegation); i++) {
                if (!s->starts[i].known)
                        continue;
                if (!now->starts[i].known ||
                    !hash128_equal(delegation_grant(now->delegation, i)->stamp,
                                   delegation_grant(s->delegation, i)->stamp) ||
                    position_cmp(now->starts[i].since.pos, s->starts[i].since.pos) != 0)
                        return false;
        }
        return true;
}

/* --- refusals */

static bool is_plain(char c) {
        return g_ascii_isalnum(c) || c == '.' || c == '_' || c == '-';
}

/* The command that hands over that directory. Its pattern matches nothing else, and needs only
 * single quotes. */
static char *command_for(const char *directory, struct ctl_peer user) {
        g_autoptr(GString) name = g_string_new(NULL), pattern = g_string_new(NULL);

        for (const char *c = directory; *c; c++) {
                if (is_plain(*c) || *c == '/')
                        g_string_append_c(pattern, *c);
                else
                        g_string_append_printf(pattern, "\\x%02x", (unsigned char)*c);
                if (*c == '/')
                        g_string_truncate(name, 0);
                else if (is_plain(*c) && name->len < NAME_SHOWN)
                        g_string_append_c(name, *c);
        }
        const char *quote = strchr(pattern->str, '\\') ? "'" : "";
        return g_strdup_printf("coterie rule add user-%" PRIu32 "-%s mode %s%s%s owner=%" PRIu32
                               " group=%" PRIu32 " --fix",
                               user.uid, name->str, quote, pattern->str, quote, user.uid, user.gid);
}

static char *lack_of_rule(const struct delegation *d, const char *vacant, struct ctl_peer user) {
        GString *text = g_string_new("is not in a directory of yours");
        char quoted[512];

        if (delegation_count(d) > 0) {
                const char *top = delegation_grant(d, 0)->top;
                g_string_append_printf(text, ", such as %s",
                                       log_quote(top, strlen(top), quoted, sizeof(quoted)));
        }
        if (vacant) {
                g_autofree char *command = command_for(vacant, user);
                g_string_append_printf(text, "; root can hand one over with: %s", command);
        } else if (delegation_count(d) == 0) {
                g_string_append(text, "; ask root to hand a new directory over to you");
        }
        return g_string_free(text, FALSE);
}

static const char *cause_of(enum delegation_verdict verdict) {
        switch (verdict) {
        case DELEGATION_NO_TOP:
                return "is no directory; root must create the directory that the rule hands over";
        case DELEGATION_NOT_ROOTS:
                return "lies above your directory, so it must belong to root, be searchable by "
                       "all, be writable by nobody else, and have no ACL; root can correct that";
        case DELEGATION_EXCLUDED:
                return "is not yours, since a rule gives it another owner or restricts its owner's "
                       "permissions; see `coterie rule list`";
        case DELEGATION_DIVIDED:
                return "is not wholly yours, since a rule gives paths in it another owner or "
                       "restricts their owner's permissions; root must " SCOPE_DIVIDED_REMEDY
                       "; `coterie doctor` tells root which rule";
        case DELEGATION_LOSES_TOP:
                return "is the directory that was handed over; only root can remove or replace it";
        case DELEGATION_DEVICE:
                return "would be a device; only root can make one";
        case DELEGATION_ROOTS_XATTR:
                return "has or would get an xattr that only root can set; you can use ACLs and "
                       "user.*";
        case DELEGATION_INVALID_ACL:
                return "would get an invalid ACL";
        case DELEGATION_TOO_LARGE:
                return "with the paths before it " DELEGATED_TXN_TOO_LARGE;
        default:
                UNREACHABLE();
        }
}

/* A directory of the user's below that path, whose remedy helps more than "not yours". */
static const struct grant *find_divided_below(const struct delegation *d, const char *path) {
        for (size_t i = 0; txn_path_check(path) == 0 && i < delegation_count(d); i++) {
                const struct grant *g = delegation_grant(d, i);
                if (g->verdict == DELEGATION_DIVIDED && history_path_within(g->top, path))
                        return g;
        }
        return nullptr;
}

static void refuse(struct ctl_call *c, const struct delegation *d, const char *path,
                   const char *vacant, struct judgement judgement) {
        const struct grant *divided = find_divided_below(d, path);
        char quoted[1024];

        if (divided && judgement.verdict == DELEGATION_NO_RULE) {
                path = divided->top;
                judgement = delegation_judge(d, path);
        }
        g_autofree char *cause = judgement.verdict == DELEGATION_NO_RULE
                                         ? lack_of_rule(d, vacant, ctl_call_peer(c))
                                         : g_strdup(cause_of(judgement.verdict));
        ctl_call_fail(c, CTL_FAILED, "permission denied: %s %s",
                      log_quote(path, judgement.fault_len, quoted, sizeof(quoted)), cause);
}

static const char *if_vacant(const struct tree *tree, const char *directory) {
        return delegation_is_vacant(tree, directory) ? directory : nullptr;
}

void scope_refuse(struct ctl_call *c, struct shared_state *state, const struct delegation *d,
                  const char *path, const char *directory, struct judgement judgement) {
        const char *vacant = if_vacant(shared_state_read(state)->tree, directory);

        shared_state_done_read(state);
        refuse(c, d, path, vacant, judgement);
}

void scope_refuse_in(struct ctl_call *c, const struct tree *tree, const struct delegation *d,
                     const char *path, const char *directory, struct judgement judgement) {
        refuse(c, d, path, if_vacant(tree, directory), judgement);
}
