/* doctor_scrub.c: what the daemon has found on its own disk. */
#include "doctor.h"

#include <inttypes.h>
#include <time.h>

#define RECENT_SECONDS (30 * 86400) /* for which a repair is a reason to look at the disk */

static void check_last_scrub(struct doctor *d, const json_t *scrub) {
        const json_t *last = json_object_get(scrub, "last");
        const uint64_t versions = cli_number(last, "damaged_versions");

        if (cli_text(last, "failure")[0])
                found(d, LEVEL_FAULT, "scrub", "fix the cause, then run `coterie scrub`",
                      "the scrub at %s failed: %s", cli_text(last, "time"),
                      cli_text(last, "failure"));
        else if (json_is_object(last))
                found(d, LEVEL_OK, "scrub", "", "last at %s: %s", cli_text(last, "time"),
                      cli_text(last, "result"));
        else if (cli_number(scrub, "interval_seconds") > 0)
                found(d, LEVEL_OK, "scrub", "", "none since the daemon started; one is scheduled");
        else
                found(d, LEVEL_ADVICE, "scrub", "set scrub_interval, or run `coterie scrub`",
                      "none since the daemon started, and none is scheduled");
        if (versions > 0)
                found(d, LEVEL_ADVICE, "scrub",
                      "check the disk; other nodes have their own history",
                      "damaged old versions in the history: %" PRIu64, versions);
}

void check_scrub(struct doctor *d) {
        const json_t *scrub = json_object_get(d->status, "scrub"), *repair = NULL;

        if (!scrub) /* no daemon, or an older one */
                return;
        check_last_scrub(d, scrub);
        for (size_t i = 0; (repair = json_array_get(json_object_get(scrub, "repairs"), i)); i++) {
                bool recent =
                        cli_number(repair, "unix_time") + RECENT_SECONDS > (uint64_t)time(NULL);
                found(d, recent ? LEVEL_ADVICE : LEVEL_OK, "repair",
                      recent ? "check the disk, and what else writes to that directory" : "",
                      "repaired from %s at %s: %s", cli_text(repair, "source"),
                      cli_text(repair, "time"), cli_text(repair, "damage"));
        }
}
