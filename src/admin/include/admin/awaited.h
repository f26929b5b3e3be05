/* awaited.h: gathers the facts for repl/awaited.h, and puts its verdict into words, for status, the
 * log and the errors of commands.
 *
 * Any thread may call. */
#pragma once

#include "admin/cluster.h"
#include "repl/awaited.h"

void awaited_find(const struct cluster *cluster, const struct engine_status *s,
                  struct awaited *ret);

#define AWAITED_NAMES_SIZE 320u
/* "node 1 (one), node 3 (three)". A long list ends in "and 7 more". Returns buf. */
const char *awaited_names(const struct cluster *cluster, const struct awaited *a,
                          char buf[AWAITED_NAMES_SIZE]);
/* What follows the names: "", or a clause that begins with "; " and names the command. Static. */
const char *awaited_remedy(const struct awaited *a);
