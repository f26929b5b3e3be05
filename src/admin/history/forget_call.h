/* forget_call.h: carries out the request `history forget` (ctl/history_protocol.h). */
#pragma once

#include "admin/eraser.h"

/* As a command runs. `config` is the eraser's. */
void forget_call_run(struct eraser *x, const struct eraser_config *config, struct ctl_call *c);

/* eraser.c: the request that was applied just before this one. False: that is not known. */
bool eraser_previous(struct eraser *x, const char *request, char ret[HISTORY_FORGET_TEXT]);
