/* older_files.h: a node that loses the end of its history without a power cut, and the evidence by
 * which it must notice (repl/vouch.h). No promise is weakened: the checkers expect that nothing
 * acknowledged is lost. */
#pragma once

#include "store/store.h"

struct node;

/* As store_config.doubts; the context is the node. */
enum store_doubt older_files_doubts(void *node, const struct state *state,
                                    const struct store_loaded *loaded);

void older_files_copy(struct node *x);
/* While its daemon is down: its database becomes the copy. The seed decides which witnesses are
 * left. */
void older_files_put_back(struct node *x);
void older_files_drop(struct node *x); /* the copy, if there is one */
