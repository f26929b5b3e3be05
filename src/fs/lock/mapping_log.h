/* mapping_log.h: tells the administrator why a mapping, a write or a lock was refused (mapping.h).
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

/* About once a minute per file and reason. holder: the other node, if the reason has one. */
void mapping_log(struct fs *fs, uint64_t ino, enum mapping_refusal why, uint32_t holder);
