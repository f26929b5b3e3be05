/* home_move.h (private to store): what verifying and repairing need of a home. */
#pragma once

#include "home.h"

bool home_meta_equal(const struct home_meta *a, const struct home_meta *b);
/* Of its file, unless somebody else has changed that. Needs no lock, except against home_swap. */
uint64_t home_known_size(const struct home *h);
/* While on, damage to the first page does not hide the other pages. */
void home_recall_first_page(struct home *h, bool on);
/* Exchanges the databases. Neither is in a transaction. */
void home_swap(struct home *a, struct home *b);
/* Its files have this name now. Call home_reopen next. */
void home_renamed(struct home *h, const char *path);
