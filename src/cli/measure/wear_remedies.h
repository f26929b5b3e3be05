/* wear_remedies.h: the remedies for disk wear that both `wear` and `doctor` name. */
#pragma once

#include "cli.h"

#define ZFS_TXG_TIMEOUT "/sys/module/zfs/parameters/zfs_txg_timeout"

/* How often ZFS commits, if a longer zfs_txg_timeout would help; else 0. */
unsigned long remedy_zfs_commit_seconds(void);

/* Whether a path of the tree, as a pattern, covers no other file that exists. */
bool remedy_names_one_path(const char *mountpoint, const char *path);
bool remedy_patterns_are_valid(const char *patterns);
/* How to give lazy_paths that value, and what that risks with that lazy_interval. g_free it. */
char *remedy_lazy_paths(const struct cli *cli, const char *patterns, uint64_t interval_ms);
