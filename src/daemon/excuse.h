/* excuse.h: tells a daemon that is late because it waits for its disk, or works on a large tree,
 * from one that hangs. The caller owns the struct, which starts as zeros. */
#pragma once

#include "base/base.h"

struct excuse_sample {
        uint64_t now_ms;
        uint64_t cpu_ms, disk_ms; /* totals */
        uint64_t disk_call_ms;    /* the age of the oldest call to the disk */
        uint64_t memory_mib;      /* the most so far */
};

struct excuse {
        struct excuse_sample last;
        uint64_t spent_ms; /* on work; set it to 0 whenever nothing is late */
};

struct excuse_sample excuse_sample(void); /* of this process, without the calling thread */
/* Judges the time since the last call. engine_runs: so short calls to the disk may be ordinary
 * writes, which do not explain why another loop is late. */
bool excuse_holds(struct excuse *e, struct excuse_sample now, bool engine_runs);
