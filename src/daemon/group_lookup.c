/* group_lookup.c: see group_lookup.h. A lookup cannot be cancelled, so the thread is detached and
 * has a reference of its own. */
#include "group_lookup.h"

#include "base/thread.h"
#include "base/waker.h"
#include "completion.h"
#include "config/options.h"

#include <fcntl.h>
#include <poll.h>

#define RETRY_MS 1000

struct group_lookup {
        _Atomic unsigned references;
        _Atomic uint32_t gid;
        char *name;
        int wake;
        struct completion *answered;
};

void group_lookup_free(struct group_lookup *l) {
        if (!l || --l->references > 0)
                return;
        cleanup_fdp_(&l->wake);
        free(l->name);
        free(l);
}

static bool ask(struct group_lookup *l) {
        uint64_t gid = GROUP_NONE;

        if (parse_group(l->name, &gid) < 0)
                return false;
        l->gid = (uint32_t)gid;
        waker_wake(l->wake);
        return true;
}

static void *lookup_main(void *arg) {
        struct group_lookup *l = arg;
        bool found = ask(l);

        completion_signal(l->answered);
        while (!found && poll(NULL, 0, RETRY_MS) <= 0 && l->references > 1)
                found = ask(l);
        group_lookup_free(l);
        return NULL;
}

struct group_lookup *group_lookup_start(const char *name, int wake) {
        CLEANUP(completion_releasep) struct completion *answered = completion_new();
        struct group_lookup *l = NEW(struct group_lookup);

        *l = (struct group_lookup){2, GROUP_NONE, xstrdup(name), fcntl(wake, F_DUPFD_CLOEXEC, 0),
                                   answered};
        if (thread_start("group-lookup", lookup_main, l, NULL) < 0) {
                l->references = 1;
                (void)ask(l); /* only once then */
                completion_signal(answered);
        }
        (void)completion_wait(answered, RETRY_MS); /* else it wakes the caller later */
        return l;
}

uint32_t group_lookup_result(const struct group_lookup *l) {
        return l->gid;
}
