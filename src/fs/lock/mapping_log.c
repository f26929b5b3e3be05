/* mapping_log.c: logs why a call was refused for the sake of a shared mapping (mapping.h). */
#include "base/hash.h"
#include "base/log.h"
#include "internal.h"

#include <stdio.h>

#define LOG_INTERVAL_MS 60000u

static bool logged_lately(struct fs *fs, uint64_t ino, enum mapping_refusal why) {
        uint64_t period = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx) / LOG_INTERVAL_MS;
        const uint64_t event[] = {ino, why, period};
        uint64_t key = hash128_of(event, sizeof(event)).lo;
        size_t slot = key % ARRAY_LEN(fs->mapping_log.recent);
        return atomic_exchange(&fs->mapping_log.recent[slot], key) == key;
}

void mapping_log_refusal(struct fs *fs, uint64_t ino, enum mapping_refusal why, uint32_t holder) {
        char path[LIMIT_PATH] = "";
        char name[512];
        if (logged_lately(fs, ino, why))
                return;
        (void)tree_path(shared_state_read(fs->config.state)->tree, ino, path, sizeof(path));
        shared_state_done_read(fs->config.state);
        if (path[0] == '\0')
                (void)snprintf(name, sizeof(name), "removed inode %llu", (unsigned long long)ino);
        else
                (void)log_quote(path, strlen(path), name, sizeof(name));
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
