/* fuzz_pax.c: the input as a member's tar headers, as an xattr name and as an ACL. */
#include "pax.h"
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int64_t lookup(void *ctx, bool group, const char *name, int64_t fallback) {
        (void)ctx;
        POST(fallback >= -1 && fallback < UINT32_MAX);
        return group ? (int64_t)strlen(name) : fallback;
}

static void check(void *ctx, const char *key, const char *value, size_t len) {
        cleanup_free char *name = xstrdup(key);
        CLEANUP(enc_done) struct enc acl;

        POST(value[len] == '\0');
        struct timespec time = {0};
        POST(pax_parse_time(value, &time) < 0 || (time.tv_nsec >= 0 && time.tv_nsec < 1000000000));
        pax_decode_name(name);
        POST(strlen(name) <= strlen(key) && 3 * strlen(name) >= strlen(key));
        enc_init(&acl, 4096);
        if (pax_encode_acl(value, lookup, ctx, &acl) < 0)
                return;
        POST(acl.len % 8 == 4);
        for (size_t at = 12; at < acl.len; at += 8)
                POST(acl.data[at - 8] <= acl.data[at]); /* sorted by tag */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        cleanup_free char *text = xcalloc(size + 1, 1);
        int type = pax_each_record(data, size, check, NULL);

        POST(type == -EBADMSG || (type >= 0 && type != 'x'));
        (void)pax_each_global(data, size, check, NULL);
        if (size > 0)
                memcpy(text, data, size);
        check(NULL, text, text, size);
        return 0;
}
