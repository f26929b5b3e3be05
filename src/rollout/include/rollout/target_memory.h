/* target_memory.h: what a node remembers about a service besides the installed files: an adoption
 * that awaits its turn, its own publications, and directories that have left the tree.
 *
 * Each is a listing in a record of its own, which earlier versions ignore. A damaged one counts as
 * empty. Problems are as in target.h. Main thread only. */
#pragma once

#include "rollout/target.h"

/* --- adoption */

/* At the runner's start: marks the records of the services that have no definition. */
void target_retire_undefined(const GPtrArray *definitions);
bool target_is_retired(const char *service);
/* Removes the records, so that the next installation is a first one. Saved files stay. */
char *target_forget(const char *service);
/* Asks for a turn, which also saves and removes the local files `unwanted`. */
char *target_request_turn(const char *service, GTree *unwanted);
bool target_awaits_turn(const char *service);
/* For a trial in a child: this process goes on as after target_forget and target_request_turn. */
void target_suppose_forgotten(const char *service);
void target_suppose_unwanted(GTree *unwanted);

/* --- publications */

/* `files` are entries of target_take. A mode of 0 is a removal. */
char *target_remember_published(const char *service, GTree *files);
/* Those of them that the tree, which holds `wanted`, still has, and that are not installed yet. */
GTree *target_published_ahead(const char *service, GTree *wanted);

/* --- for the installation */

/* A copy of `installed` with the unwanted files. These have `is_own_work`, and so has each
 * published file that `wanted` would replace. */
GTree *target_with_own_work(const char *service, GTree *installed, GTree *wanted);
/* Directories that were installed once, and have stayed because of their local files. */
GTree *target_left_directories(const char *service);
/* Call it under the lock of the records, when a turn has succeeded. */
void target_memory_update(const char *service, GTree *before, GTree *installed);
