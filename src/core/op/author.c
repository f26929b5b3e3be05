/* author.c: see core/author.h. Each value has exactly one encoding. */
#include "core/author.h"

enum { HAS_GROUP = 1, HAS_JOB = 2, AT_PROMPT = 4, HAS_LOGIN = 8 };

static uint8_t flags_of(const struct author_facts *f) {
        const unsigned of_group =
                HAS_GROUP | (f->job != f->group ? HAS_JOB : 0u) | (f->at_prompt ? AT_PROMPT : 0u);

        return (uint8_t)((f->group > 0 && f->job > 0 ? of_group : 0u) |
                         (f->login.known ? HAS_LOGIN : 0u));
}

void login_encode(struct login login, struct enc *e) {
        if (login.known)
                enc_varint(e, login.uid);
}

struct login login_decode(struct dec *d, bool known) {
        return (struct login){known, known ? dec_varint32(d) : 0};
}

void author_facts_encode(const struct author_facts *f, int32_t pid, struct enc *e) {
        const uint8_t flags = flags_of(f);

        enc_u8(e, flags);
        if (flags & HAS_GROUP)
                enc_varint(e, f->group == pid ? 0 : (uint32_t)f->group);
        if (flags & HAS_JOB)
                enc_varint(e, (uint32_t)f->job);
        login_encode(f->login, e);
}

struct author_facts author_facts_decode(struct dec *d, int32_t pid) {
        const uint8_t flags = dec_u8(d);
        struct author_facts f = {.at_prompt = flags & AT_PROMPT};

        if (flags & HAS_GROUP) {
                const int32_t group = (int32_t)dec_at_most(d, INT32_MAX);
                if (group == pid)
                        dec_fail(d);
                f.group = group != 0 ? group : pid;
        }
        f.job = flags & HAS_JOB ? (int32_t)dec_at_most(d, INT32_MAX) : f.group;
        f.login = login_decode(d, flags & HAS_LOGIN);
        if (flags == 0 || flags != flags_of(&f))
                dec_fail(d);
        return f;
}
