/* service.c: the table of `coterie service`. */
#include "service.h"

#include "commands.h"
#include "plan/review.h"

const struct cli_command command_service = COMMAND(
        "service", NULL, NULL, "check changes, and reload services one node at a time",
        .help = "A file /etc/coterie/services.d/NAME.conf (or in $COTERIE_SERVICES_DIR) defines a "
                "service. Its keys are path (may be repeated), target, install (merge or mirror), owner, exclude, check, "
                "check_readers, standby, reload, health, timeout "
                "(30s), settle (2s) and on_failure (hold or revert). When changes to the paths "
                "have settled, the nodes take turns: check, reload, health. A failure ends the "
                "rollout. The runner reads definitions only when it starts, so restart "
                "coterie-service.service after an edit.\n\n"
                "Only root sees the output of a failed command. With check_readers = GROUP, status "
                "and wait also show that of check to the members of GROUP, if the definition "
                "names that group both on the node whose check has failed and on their own.",
        .examples = "coterie service adopt nginx --all\n"
                    "coterie service status\n"
                    "coterie service wait nginx --timeout 5min",
        .options = OPTIONS(OPTION_JSON), .hint = {"NAME", OFFER_SERVICES},
        .subcommands = SUBCOMMANDS(
                COMMAND("adopt", "NAME [DIRECTORY]", service_adopt,
                        "put a service's files into the tree, and run it from a checked copy",
                        .hint = {"NAME", OFFER_ADOPTABLE},
                        .options = OPTIONS(
                                OPTION("--all", "on every member, over ssh"),
                                OPTION("--dry-run", "only show the differences and the steps"),
                                OPTION_CHANGED,
                                OPTION_YES("accept the changes to files, and `install = merge`"),
                                OPTION("--delete",
                                       "save and remove the files that the tree lacks, except excluded ones"),
                                OPTION_EXPOSE,
                                OPTION("--replace-definitions",
                                       "with --all, give this node's definition to nodes that have another"),
                                OPTION("--exclude PATTERN",
                                       "keep these paths below DIRECTORY out of the tree; may be repeated"),
                                OPTION("--ssh COMMAND",
                                       "the program that connects to a node's address",
                                       .fallback =
                                               "ssh -o ConnectTimeout=10 -o ServerAliveInterval=10"))),
                COMMAND("run", NULL, service_run,
                        "follow the changes, as coterie-service.service does"),
                COMMAND("status", "[NAME]", service_status,
                        "show what each node has loaded, and failures"),
                COMMAND("diff", "NAME [FILE…]", service_diff,
                        "show the files that were changed, removed or added on this node"),
                COMMAND("publish", "NAME [FILE…]", service_publish,
                        "put local changes into the tree",
                        .options = OPTIONS(
                                OPTION("--new",
                                       "also the new files that are not named, except excluded ones"),
                                OPTION_EXPOSE, OPTION_NO_CHECK)),
                COMMAND("discard", "NAME [FILE…]", service_discard,
                        "save local changes, put the installed files back, and reload"),
                COMMAND("leave", "NAME", service_leave,
                        "tell the other nodes that this one is not to run the service"),
                COMMAND("recover", NULL, service_recover,
                        "undo interrupted installations, as is done at boot"),
                COMMAND("wait", "NAME", service_wait,
                        "wait for the rollout; the exit status is 1 if it fails",
                        .options = OPTIONS(
                                OPTION("--exact", "also fail if a node differs from the tree"),
                                OPTION("--timeout DURATION", "fail after this long",
                                       DURATION(1, 86400000, "1ms to 24h"))))));
