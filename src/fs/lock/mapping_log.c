/* mapping_log.c: see mapping_log.h. */
#include "mapping_log.h"

#include "base/hash.h"
#include "base/log.h"
#include "internal.h"

#define LOG_INTERVAL_MS 60000u

static bool logged_lately(struct fs *fs, uint64_t ino, enum mapping_refusal why) {
        uint64_t period = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx) / LOG_INTERVAL_MS;
        const uint64_t event[] = {ino, why, period};
        uint64_t key = hash128_of(event, sizeof(event)).lo;
        size_t slot = key % ARRAY_LEN(fs->mapping_log.recent);
        return atomic_exchange(&fs->mapping_log.recent[slot], key) == key;
}

void mapping_log(struct fs *fs, uint64_t ino, enum mapping_refusal why, uint32_t holder) {
        char name[FS_LOG_NAME];
        if (logged_lately(fs, ino, why))
                return;
        (void)fs_log_name(shared_state_read(fs->config.state)->tree, ino, name);
        shared_state_done_read(fs->config.state);
        switch (why) {
        case REFUSED_MMAP:
                log_notice("%s is open for reading and writing on node %u: shared mappings of it "
                           "fail here with ENODEV; use mmap or SQLite's WAL mode on one node only",
                           name, holder);
                break;
        case REFUSED_LOCKED:
                log_notice("%s is locked on node %u: shared mappings of it fail here with ENODEV; "
                           "use mmap or SQLite's WAL mode on one node only",
                           name, holder);
                break;
        case REFUSED_ACCESS:
                log_warning("%s has a shared writable mapping on node %u: writes and locks are "
                            "refused here; use mmap or SQLite's WAL mode on one node only",
                            name, holder);
                break;
        case REFUSED_NO_CLAIM:
                log_warning("%s could not be claimed for shared mappings, which fail with ENODEV: "
                            "check the quorum and locks_max, then open it again",
                            name);
                break;
        case REFUSED_LOST:
                log_warning("%s is mapped here, but this node has lost its claim on it: stores and "
                            "locks are refused until every process here has closed it",
                            name);
                break;
        case REFUSED_BLOCKED:
                log_warning("%s was mapped on a node that has left: it cannot be opened for "
                            "writing until the processes here that were refused have closed it",
                            name);
                break;
        }
}
