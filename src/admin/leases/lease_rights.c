/* lease_rights.c: see lease_rights.h. */
#include "lease_rights.h"

#include "base/log.h"
#include "common/scope.h"
#include "ctl/user_lease.h"

#include <glib.h>
#include <string.h>

static void refuse_name(struct ctl_call *c, const struct delegation *d) {
        char quoted[512];

        if (delegation_count(d) == 0) {
                ctl_call_deny(c);
                return;
        }
        const char *top = delegation_grant(d, 0)->top;
        ctl_call_fail(c, CTL_FAILED,
                      "permission denied: only root can lock a name; give the path of your "
                      "directory instead, such as %s",
                      log_quote(top, strlen(top), quoted, sizeof(quoted)));
}

/* A node that is behind may still admit a former owner, whose lease keeps nobody else out. */
static char *name_for_user(struct ctl_call *c, struct shared_state *state, const char *path) {
        const uint32_t uid = ctl_call_peer(c).uid;
        CLEANUP(delegation_freep)
        struct delegation *d = delegation_new(shared_state_read(state)->tree, uid);

        shared_state_done_read(state);
        if (txn_path_check(path) < 0) {
                refuse_name(c, d);
                return nullptr;
        }
        const struct judgement judgement = delegation_judge(d, path);
        if (judgement.verdict != DELEGATION_PERMITTED) {
                scope_refuse(c, state, d, path, path, judgement);
                return nullptr;
        }
        g_autofree char *name = user_lease_name(uid, path);
        if (!op_name_valid(name, strlen(name))) {
                ctl_call_fail(c, CTL_USAGE,
                              "the path is too long to name a lease; give a shorter one");
                return nullptr;
        }
        return g_steal_pointer(&name);
}

char *lease_name_for(struct ctl_call *c, struct shared_state *state, const char *given) {
        if (ctl_call_peer(c).reader)
                return name_for_user(c, state, given);
        if (op_name_valid(given, strlen(given)))
                return g_strdup(given);
        ctl_call_fail(c, CTL_USAGE,
                      "a lease name must be 1 to %u bytes long, contain no slash, and not be \".\" "
                      "or \"..\"",
                      LIMIT_NAME);
        return nullptr;
}
