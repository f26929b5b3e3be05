/* identities.c: see identities.h. */
#include "identities.h"

#include "base/codec.h"
#include "base/hash.h"

#include <string.h>

#define IDENTITIES_VERSION 1u
#define IDENTITIES_BODY    (IDENTITIES_SIZE - 4)

void identities_encode(const struct identities *files, uint8_t out[IDENTITIES_SIZE]) {
        memset(out, 0, IDENTITIES_SIZE);
        if (files->database == 0 || files->log == 0)
                return;
        out[0] = IDENTITIES_VERSION;
        le_put(out + 1, files->database, 8);
        le_put(out + 9, files->log, 8);
        le_put(out + IDENTITIES_BODY, crc32c(0, out, IDENTITIES_BODY), 4);
}

struct identities identities_decode(const uint8_t in[IDENTITIES_SIZE]) {
        struct identities found;
        struct dec d;

        dec_init(&d, in, IDENTITIES_SIZE);
        const unsigned version = dec_u8(&d);
        found.database = dec_u64(&d);
        found.log = dec_u64(&d);
        if (version != IDENTITIES_VERSION || dec_u32(&d) != crc32c(0, in, IDENTITIES_BODY))
                return (struct identities){0};
        return found;
}
