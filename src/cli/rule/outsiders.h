/* outsiders.h: finds the owners in path rules that are no members of the control group, such as the
 * accounts of services. A rule hands nothing over to them. The daemon cannot look them up while it
 * answers a command, since a name service may hang. Main thread only. */
#pragma once

#include "cli.h"

/* The word that tells the daemon's command `rule` about them, for g_free; NULL if there are none.
 * It covers the tree's rules and `new_rule`, a text in the stored form. An id that this machine
 * cannot look up may be a member's, and is no outsider. */
char *outsiders_word(const struct cli *cli, const char *new_rule);
/* Whether no rule can hand a directory over to that user. */
bool outsiders_include(const struct cli *cli, uint32_t uid);
