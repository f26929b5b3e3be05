/* tar_quota.h (private to cli): notices that an archive holds more than the tree may, while it is
 * being read. It counts no more than the tree would. Any thread. */
#pragma once

#include "base/base.h"

struct tar_quota {
        uint64_t bytes_max, inodes_max;
        uint64_t bytes, inodes, members;
        bool is_exceeded;
};

/* For the tree that holds this directory. */
errint_t tar_quota_of(int directory, struct tar_quota *ret);

/* These return whether the archive may still fit. With NULL, it always does. */
bool tar_quota_add_member(struct tar_quota *q, const char *path, bool is_hard_link);
bool tar_quota_add_data(struct tar_quota *q, const void *data, size_t n);
/* For all bytes of the input so far, including headers and what follows the archive. */
bool tar_quota_allows_input(struct tar_quota *q, uint64_t bytes);
