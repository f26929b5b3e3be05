/* hand_over.h: what a change of the rules does to the directories that they hand over
 * (core/delegation.h), and the transactions that take such a directory back.
 *
 * Apply knows nothing of this, so that all releases accept the same operations. Nor is it known
 * here who is a member of the control group: the lists have every user whom a grant names.
 *
 * Pure; the caller locks as for tree.h. */
#pragma once

#include "core/rule.h"
#include "core/txn.h"

#include <glib.h>

struct hand_over {
        uint32_t uid; /* 0: it is no longer known who has had the directory */
        char *top;
        char *pattern;    /* the top, as a rule writes it */
        char *rule;       /* the name of the rule that has that pattern */
        char *other_rule; /* only from hand_overs_divided: the one that divides the directory */
        bool stays;       /* only from hand_overs_marked: the rules still give it to the user */
        /* Only from hand_overs_named: a rule gives it to root already, so root may have made its
         * symlinks. */
        bool keeps_links;
};

/* These return arrays of struct hand_over, which own them. `change` is from rule_op. */

/* The directories in which a rule keeps paths from the user, once for each such rule. With a
 * change, only what that would add; without, what the tree's rules have. */
GPtrArray *hand_overs_divided(const struct tree *t, const struct op *change);
/* The existing directories whose user would no longer be their forced owner. */
GPtrArray *hand_overs_ending(const struct tree *t, const struct op *change);
/* The existing directories for which the rule of that name would force an owner, with their present
 * owners. A user's rule may be gone while the user still has the files, or ways into them. */
GPtrArray *hand_overs_named(const struct tree *t, const struct op *change, const char *rule);
/* Those that have a marker now. `stays` is about the rules after the change, which may be NULL. */
GPtrArray *hand_overs_marked(const struct tree *t, const struct op *change);

/* A *marker* is a rule that says that a directory is being taken back, and from whom. It restricts
 * nothing: it asks that the one path be unique. Give the results to g_free. */
char *hand_over_marker_name(const struct hand_over *h);
char *hand_over_marker_text(const struct hand_over *h);
bool hand_over_is_marker_name(const char *rule);

/* What is left open when a directory is closed. */
struct hand_over_rest {
        GPtrArray *links; /* the paths of the symlinks that are kept, and lead outside */
        char *writable;   /* the first path at which the rules let others write; to g_free */
        uint32_t gid;     /* of those; ACL_NO_ID: all users */
};

struct hand_over_closing {
        const struct op *change; /* that is still to be applied; NULL: the rules are final */
        const char *mountpoint;  /* to read absolute symlinks */
        size_t entries_max;
        struct hand_over_rest *rest; /* is added to; complete if no entry is added */
};
/* Adds the entries that leave the user no way into the directory, as many as fit, each on the
 * condition that its path is as now. It adds none once all is closed.
 *
 * They delete the symlinks that lead out of the directory, unless it keeps them.
 * Everything else loses its default ACL,
 * its set-ID bits, the user's ACL entry, and all permission to write but the owner's. The user's
 * files are parted from their other hard links, and go to root unless a rule forces an owner. What
 * the final rules still give to the user is left alone.
 *
 * -ENAMETOOLONG: all is closed but paths that no transaction can name. -ENOMEM. */
errint_t hand_over_close(const struct tree *t, const struct hand_over *h,
                         struct hand_over_closing closing, struct txn_builder *into);
