/* tree_versions.h (private to core): how apply fills the version list of its change set.
 * The first item of a path counts. The functions do nothing while history is off. */
#pragma once

#include "tree/tree_internal.h"

/* Before an inode's content or attributes change. */
void versions_record_inode(struct apply *a, const struct inode *in);
/* Before a name is removed (`existed`), or after one was added. Includes what is below it. */
void versions_record_entry(struct apply *a, const struct inode *parent, const struct op_name *name,
                           const struct inode *child, bool existed);
/* After the operation: keeps the paths that differ now. */
void versions_finish(struct apply *a);
