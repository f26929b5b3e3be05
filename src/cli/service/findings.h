/* findings.h: how each node differs from the tree, for people and scripts.
 *
 * The answer is a JSON array with an object for each node and kind of difference, as `service
 * status
 * --json` prints it. Its `text` and `remedy` are safe to show. Main thread only. */
#pragma once

#include "rollout/differences.h"
#include "view.h"

/* Replaces what this node's runner last saw by how the files are now, if the caller can read them.
 */
void findings_refresh(struct view *v);
json_t *findings_list(const struct view *v); /* after roster_add_unreported */
json_t *findings_of_files(const char *service, const struct node_report *n); /* needs no daemon */
bool finding_is(const json_t *finding, enum difference_kind kind);
char *finding_line(const json_t *finding); /* "TEXT; REMEDY"; g_free it */

/* Lines on what a node's last turn did to local files. They are safe to show. */
GPtrArray *findings_of_last_turn(const struct findings *f);
