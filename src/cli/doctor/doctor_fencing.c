/* doctor_fencing.c: processes whose changes are refused, and whether fencing can work here. */
#include "doctor.h"

#include <inttypes.h>
#include <string.h>

#define GIVE_PTRACE "give the daemon CAP_SYS_PTRACE, as its unit does, then stop and start it"

void check_fencing(struct doctor *d) {
        const json_t *fencing = json_object_get(d->status, "fencing"), *lock = NULL;

        if (!fencing) /* no daemon, a standalone one, or an older one */
                return;
        if (json_is_false(json_object_get(fencing, "sees_parents")))
                found(d, LEVEL_FAULT, "fencing", GIVE_PTRACE,
                      "/proc hides other processes from the daemon (hidepid), so a lost lock does "
                      "not fence the children of its holder");
        else if (json_is_false(json_object_get(fencing, "sees_descriptors")))
                found(d, LEVEL_ADVICE, "fencing", GIVE_PTRACE,
                      "the daemon cannot see what other processes have open, so one that holds a "
                      "lock across a stop may stay fenced until it exits");
        json_auto_t *locks = doctor_ask(d, "locks");
        if (!locks)
                found(d, LEVEL_UNSEEN, "fencing", "", "the daemon did not list its locks");
        for (size_t i = 0; (lock = json_array_get(locks, i)); i++) {
                const char *path = cli_text(lock, "path");
                if (strcmp(cli_text(lock, "state"), "fenced") == 0)
                        found(d, LEVEL_ADVICE, "fencing",
                              "restart the program, unless it closes the lock by itself",
                              "process %" PRIu64 " (%s) is fenced: it has lost a lock%s%s, so its "
                              "changes and those of its children fail",
                              cli_number(lock, "pid"), cli_text(lock, "command"),
                              path[0] ? " on " : "", path);
        }
}
