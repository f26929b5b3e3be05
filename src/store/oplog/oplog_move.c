/* oplog_move.c: see oplog_move.h. */
#include "oplog_move.h"

#include "base/hold.h"
#include "oplog_private.h"

#include <string.h>

uint64_t oplog_written_seq(struct oplog *l) {
        HOLD(&l->lock);
        return l->seq_written;
}

errint_t oplog_create_like(struct oplog *l, const char *path, const uint8_t id[OPLOG_ID_SIZE],
                           struct oplog **ret) {
        (void)pthread_mutex_lock(&l->lock);
        struct oplog_config config = {.path = path,
                                      .lazy_path = l->lazy.path,
                                      .level = l->level,
                                      .method = l->method,
                                      .direct = l->direct,
                                      .padding = l->direct ? l->unit : 0,
                                      .size = 2 * l->half_size,
                                      .disk = l->disk,
                                      .metrics = l->metrics};
        (void)pthread_mutex_unlock(&l->lock);
        memcpy(config.id, id, OPLOG_ID_SIZE);
        return oplog_open(&config, true, ret);
}

void oplog_renamed(struct oplog *l, const char *path) {
        free(l->path);
        l->path = xstrdup(path);
}
