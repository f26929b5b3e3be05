/* work_queue.h: a thread that handles items one at a time, in order. It starts with the first
 * item. The caller limits their number. Any thread may call. */
#pragma once

#include "base/base.h"

struct work_queue;

/* `wake` is a borrowed waker that is woken after each item, or -1. */
struct work_queue *work_queue_new(const char *name, void (*handle)(void *ctx, void *item),
                                  void *ctx, int wake);
void work_queue_free(struct work_queue *q); /* after handling what is queued; NULL is fine */
errint_t work_queue_add(struct work_queue *q, void *item);
bool work_queue_is_idle(struct work_queue *q);
void work_queue_wait(struct work_queue *q); /* until it is idle */
