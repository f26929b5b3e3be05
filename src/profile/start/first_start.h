/* first_start.h: sets lazy_paths and direct_port on a node that has just switched from pmxcfs. A
 * node on which the profile has run before keeps its durability and opens no new port, even if its
 * database is removed or restored. Main thread only. */
#pragma once

bool first_start_is_over(void);
/* For a start with no database or a newly imported one, before join_backup_collect. Adds each
 * option to the profile's configuration file unless that mentions it, and says so. */
void first_start_configure(void);
/* Records that the profile has run on this node, and removes the link of earlier versions. */
void first_start_done(void);
