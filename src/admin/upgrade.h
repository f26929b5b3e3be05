/* upgrade.h (private to admin): `coterie cluster upgrade`, which raises the feature level. */
#pragma once

#include "admin/cluster.h"

void upgrade_command(const struct cluster *cluster, struct ctl_call *c);
