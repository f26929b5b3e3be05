/* target.h: installs a service's paths at their local targets, and goes back if the turn fails.
 *
 * A turn is target_take, the check behind target_preview, target_install, reload and health, and
 * then target_confirm or target_restore. For a service without targets, all of them succeed and do
 * nothing. Only the functions with a `mountpoint`, which is resolved, need the tree.
 *
 * From target_install until one of the last two, a flushed record says how to go back. If the
 * process dies or the power fails in that time, target_recover goes back.
 *
 * A function that returns char * returns NULL, or a problem of one line to g_free. If it had to
 * save local files, it sets *ret_note to a line that says where, also after a failure; g_free it.
 * Nothing is printed. Main thread only. */
#pragma once

#include "rollout/definition.h"
#include "rollout/recall.h"
#include "rollout/target_plan.h"

#include <jansson.h>

/* Where this node keeps the service's records; with "", the directory above. g_free it. */
char *target_state_directory(const char *service);

/* Until it is replaced by NULL, all functions here call `progress` before each file operation. */
void target_on_progress(void (*progress)(void *ctx), void *ctx);

/* The paths of the tree that links lead to and whose changes count too, such as per-node files.
 * They need not exist. Reads no contents. What `recall` has is not read again; it may be NULL. */
GPtrArray *target_linked_paths(const struct definition *d, const char *mountpoint,
                               const struct recall *recall);

/* Why this node can install nothing, whatever the tree holds: an unknown owner, or a bad target. */
char *target_obstacle(const struct definition *d, const char *mountpoint);
/* Lists what is to be installed (target_files.h); g_tree_unref it. Only the contents that this node
 * has not stored yet are kept in memory. It is from one position if the paths are unchanged
 * afterwards. A missing path, or an empty one for a mirror, is a problem, or with `lenient` is left
 * out. Limits are checked before any content is read. */
char *target_take(const struct definition *d, const char *mountpoint, const struct recall *recall,
                  bool lenient, GTree **ret);
/* The content of a file that is installed or was taken; blob_unref it. It may be NULL if empty. */
char *target_content(const char *service, const struct target_file *f, struct blob **ret);

/* What target_install would do now. An obstacle is a problem. */
char *target_foresee(const char *service, GTree *files, struct target_plan *ret);
/* Shows this process the targets as target_install would leave them. Call it in a child. */
char *target_preview(const char *service, GTree *files);

/* What an installation did with local changes. It is filled in after a failure too. */
struct target_outcome {
        char *note;  /* as *ret_note. It names none of the files */
        char *saved; /* the directory with the saved files, if there are any */
        /* The local paths at which both sides had changed, so that the tree won; or NULL. Each is
         * saved as `saved` + path, unless the local change was a removal. */
        GPtrArray *conflicts;
        size_t n_reowned; /* files that get another owner or group */
        char *reowned;    /* the first: "PATH (root:bind -> root:root)" */
};
void target_outcome_done(struct target_outcome *outcome);
#define TARGET_OUTCOME(name) CLEANUP(target_outcome_done) struct target_outcome name = {0}

/* Waits for the turn of another process. After a failure, the targets are as they were. */
char *target_install(const char *service, GTree *files, struct target_outcome *ret);
/* Ends the turn: what is installed stays. */
char *target_confirm(const char *service);
/* Ends the turn: puts back what target_install found, local changes included. Outside a turn, it
 * does nothing. */
char *target_restore(const char *service, char **ret_note);
/* The same, but only if the process that began the turn is gone. */
char *target_recover(const char *service, char **ret_note);
/* Begins a turn that undoes the local changes at and below the paths `only`, or all of them if
 * there are none. New files stay. End it with target_confirm_discard or target_restore. */
char *target_discard(const char *service, const GPtrArray *only, char **ret_note);
char *target_confirm_discard(const char *service);

GTree *target_installed(const char *service); /* empty if that is unknown */
/* When the last turn that changed a file has succeeded, by the clock of files; or 0. */
int64_t target_confirmed_us(const char *service);
/* The same for any turn whose end was noted, also a failed one. A power cut may lose the note. */
int64_t target_turn_ended_us(const char *service);
void target_note_turn_end(const char *service);

struct target_changes {
        GArray *list;             /* of struct target_change; it points into the listings */
        GTree *installed, *local; /* a new file has no digest */
};
void target_changes_done(struct target_changes *changes);
#define TARGET_CHANGES(name) CLEANUP(target_changes_done) struct target_changes name = {0}
#define FOR_CHANGES(c, changes)                                                                    \
        for (const struct target_change *c = (const void *)(changes)->list->data,                  \
                                        *c##_end = c ? c + (changes)->list->len : NULL;            \
             c != c##_end; c++)
/* How the targets differ from what is installed. `with_new` adds the other files and directories in
 * them, except for ignored names, mount points and what another service has installed. *ret is set
 * after a problem too. */
char *target_changes_read(const struct definition *d, bool with_new, struct target_changes *ret);
/* Compares again, as if the entries `ahead` were installed too. A mode of 0 is a removal. */
char *target_changes_rebase(const struct definition *d, GTree *ahead,
                            struct target_changes *changes);
/* The new files and directories that installing `wanted` would leave, except for excluded ones. */
GTree *target_local_only(const struct definition *d, GTree *wanted);
