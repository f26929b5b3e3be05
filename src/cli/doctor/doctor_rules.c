/* doctor_rules.c: handed-over directories that are divided, or only partly taken back. */
#include "doctor.h"

#include "rule/outsiders.h"

#include <glib.h>

/* The daemon tells only root. A user learns it from the commands that are refused. */
void check_hand_overs(struct doctor *d) {
        if (!d->status)
                return;
        g_autofree char *outsiders = outsiders_word(d->cli, "");
        json_auto_t *faults = doctor_ask(d, "rule", "faults", outsiders ?: "outsiders=");
        for (size_t i = 0; i < json_array_size(faults); i++) {
                const json_t *fault = json_array_get(faults, i);
                found(d, LEVEL_FAULT, "rules", cli_text(fault, "remedy"), "%s",
                      cli_text(fault, "finding"));
        }
}
