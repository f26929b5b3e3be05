/* author.h: what is recorded about an operation's process from feature level 4, besides its ids
 * and its name. base/job.h explains jobs, and docs/internals/format.md has the layout. Pure. */
#pragma once

#include "base/codec.h"

/* The user who logged in, which sudo and su do not change. A system service has none. */
struct login {
        bool known;
        uint32_t uid;
};

static inline bool login_differs(struct login login, uint64_t uid) {
        return login.known && login.uid != uid;
}

/* One that is not known takes no bytes, so the enclosing format must tell which it is. */
void login_encode(struct login login, struct enc *e);
struct login login_decode(struct dec *d, bool known);

/* All zeros: nothing is known. */
struct author_facts {
        int32_t group, job; /* process groups; both 0, or neither */
        bool at_prompt;     /* the job is an interactive shell's own group */
        struct login login;
};

static inline bool author_facts_known(const struct author_facts *f) {
        return f->group != 0 || f->login.known;
}

/* Only for facts that are known. `pid` is the process that they are about. */
void author_facts_encode(const struct author_facts *f, int32_t pid, struct enc *e);
struct author_facts author_facts_decode(struct dec *d, int32_t pid);
