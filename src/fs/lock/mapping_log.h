/* mapping_log.h: logs why a call was refused for the sake of a shared mapping (mapping.h), about
 * once a minute per file and reason.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include <stdint.h>

struct fs;

enum mapping_refusal {
        REFUSED_MMAP,
        REFUSED_LOCKED,
        REFUSED_ACCESS,
        REFUSED_NO_CLAIM,
        REFUSED_LOST,
        REFUSED_BLOCKED
};

/* Remembers what was logged lately. */
struct mapping_log {
        _Atomic uint64_t recent[32];
};

/* holder: the other node, if the reason has one. */
void mapping_log_refusal(struct fs *fs, uint64_t ino, enum mapping_refusal why, uint32_t holder);
