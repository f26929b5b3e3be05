/* retries.h: the threads whose calls a pause has restarted, and the calls that a restart can fail.
 *
 * After ESTALE the kernel repeats a call once, and revalidates every name without a lock. It never
 * repeats a call on a descriptor. Requests do not say which try they belong to, so this is an
 * estimate from a thread's recent requests. A wrong one costs time or gives ESTALE, but no stale
 * name. Threads outside the daemon's PID namespace (pid 0) are not tracked.
 *
 * Private to src/fuse. Any thread; the lock is a leaf. */
#pragma once

#include "base/base.h"

#define RETRY_NS      UINT64_C(1000000000) /* how long a thread is taken to be in its second try */
#define RETRY_WALK_NS UINT64_C(200000000)  /* how long that is taken to need until its lookup */
#define RETRY_FINISH_NS UINT64_C(20000000) /* and from there to its end */

/* Whether a restart may make a call fail. */
enum retry_risk {
        RETRY_SAFE,
        RETRY_SECOND,
        RETRY_NOT_HOLDER, /* it may, and the thread is unlikely to hold the directory's lock */
};

struct retries;
struct retries *retries_new(void);
void retries_free(struct retries *r);

/* What a pause of `dir` does with a request of thread `pid`. */
enum retry_risk retries_held(struct retries *r, uint64_t dir, int32_t pid, uint64_t now_ns);
void retries_released(struct retries *r, int32_t pid, uint64_t held_ns, uint64_t now_ns);
void retries_restarted(struct retries *r, uint64_t dir, int32_t pid, uint64_t now_ns);

/* Its other requests. A change is the last request of its call. */
void retries_looked_up(struct retries *r, uint64_t dir, int32_t pid, uint64_t now_ns);
void retries_changes(struct retries *r, int32_t pid, uint64_t now_ns);
void retries_opendir(struct retries *r, uint64_t dir, int32_t pid, uint64_t fh);
void retries_releasedir(struct retries *r, uint64_t fh);

/* A second try may be on its way to a lookup in `dir`. No subdirectory may move meanwhile. */
bool retries_walking(struct retries *r, uint64_t dir, uint64_t now_ns);
/* A second try in `dir` may not have ended. A new pause could make it fail. */
bool retries_running(struct retries *r, uint64_t dir, uint64_t now_ns);
