/* print.h: conflict records as text and JSON. Main thread only; the caller frees the strings. */
#pragma once

#include "cli.h"
#include "store/conflict_dir.h"

#define ESTIMATE_TEXT                                                                              \
        "not applied, because it is not known to be a whole change of this side; check "           \
        "`coterie conflicts diff PATH`, then apply or drop it by its path"
#define CHANGED_TEXT                                                                               \
        "not applied, because it has changed since the record was made; check "                    \
        "`coterie conflicts diff PATH`, then apply or drop it by its path"
#define MAYBE_CHANGED_TEXT                                                                         \
        "not applied, because this node cannot tell whether it has changed since the record was "  \
        "made; check `coterie conflicts diff PATH`, then apply or drop it by its path"
#define UNREADABLE_TEXT                                                                            \
        "changes here could not be read from the damaged database, and the cluster may lack "      \
        "them; make them again or restore a backup, then drop the record"
#define INCOMPLETE_TEXT                                                                            \
        "the saved operations do not determine its final state; recover the data with "            \
        "`coterie conflicts show --content`, then drop the record"

/* Whether a record's path has changed since (later.h). Of several answers, the greatest counts. */
enum later_change { LATER_NONE, LATER_UNKNOWN, LATER_CHANGED };

/* One line of the listing: a version 2 record, or the version 1 records of one path. */
struct conflict_row {
        const struct conflict_record *record;
        char id[CONFLICT_ID_SIZE];
        struct stored_conflict *stored; /* version 2 */
        struct folded_path *folded;     /* version 1 */
        enum later_change later;
};

char *quoted(const char *text);
/* The cause and the remedy. */
const char *error_text(errint_t error);
/* Returns the exit code. */
int print_failure(const struct cli *cli, const struct conflict_record *r, const char *why);
int print_held_back(const struct cli *cli, const struct conflict_record *r, enum later_change why);
void print_unreadable(const struct cli *cli, const struct conflict_dir *dir, const char *name,
                      errint_t error);

void print_list(const struct cli *cli, const GPtrArray *rows);
void print_row(const struct cli *cli, const struct conflict_row *row);
void print_content(const struct discarded_item *item);
/* What changes from `now` to the record, which has its content. Returns the exit code. */
int print_diff(const struct cli *cli, const struct discarded_item *now,
               const struct conflict_record *r);
