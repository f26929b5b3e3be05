/* rule_txn.h: path rules for transactions, which are checked as a whole while they are planned.
 * Private to core. */
#pragma once

#include "op/txn_plan.h"

/* Adjusts the wanted state of a TXN_PUT: forces owner and mode, and keeps the path's reserved
 * attributes whatever the entry says. -EPERM, -EOPNOTSUPP, -EACCES, -ENOMEM. */
errint_t rule_txn_put(struct apply *a, struct txn_path *x);
/* Checks the names that the finished plan leaves. -ENOTUNIQ, with the index of a path. */
errint_t rule_txn_names(struct apply *a, const struct txn_plan *p, size_t *ret_index);

struct rule_set;
struct rule_place place_of_path(const struct rule_set *set, const char *path);
