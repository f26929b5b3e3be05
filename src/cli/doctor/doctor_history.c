/* doctor_history.c: patterns in history_exclude that exclude nothing. */
#include "doctor.h"

#include "history/exclusions.h"
#include "txn/tree_path.h"

void check_exclusions(struct doctor *d) {
        if (!d->status)
                return;
        g_autofree char *value = exclusions_ask(d->cli), *remedy = NULL;
        g_autofree char *fault = exclusions_fault(d->cli, d->status, value, &remedy);
        if (fault) {
                found(d, LEVEL_FAULT, "history", remedy, "%s", fault);
                return;
        }
        const char *mistake = pattern_mistake(value, PATTERN_LIST);
        if (mistake)
                found(d, LEVEL_ADVICE, "history", mistake, "history_exclude is %s", value);
        g_auto(GStrv) patterns = g_strsplit(value, ",", -1);
        for (char **p = patterns; *p; p++) {
                g_autofree char *doubt = tree_path_doubt(d->status, *p);
                if (doubt)
                        found(d, LEVEL_ADVICE, "history",
                              "correct it with `coterie set history_exclude=PATTERNS`",
                              "history_exclude: %s", doubt);
        }
}
