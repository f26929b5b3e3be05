/* fuzz_acl.c: any bytes as an ACL. Writing the entries that were read gives the same bytes,
 * and a valid ACL stays valid through a chmod, and then stands for that mode. */
#include "base/acl.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(enc_done) struct enc copy;
        struct acl_entry entry;

        enc_init(&copy, size + 1);
        for (size_t i = 0; acl_get(data, size, i, &entry); i++)
                acl_put(&copy, i, entry);
        POST(copy.err == 0 && !acl_get(data, size, SIZE_MAX, &entry));
        if (size < 12 || memcmp(data, "\2\0\0\0", 4) != 0)
                POST(copy.len == 0);
        else
                POST(size - copy.len < 8 && memcmp(copy.data, data, copy.len) == 0);
        if (acl_check(data, size) == 0) {
                uint32_t mode = 0;
                (void)acl_chmod(copy.data, size, 0751); /* it may have that mode already */
                POST(acl_check(copy.data, size) == 0 && !acl_chmod(copy.data, size, 0751));
                POST(acl_permissions(copy.data, size, &mode, &(bool){false}) && mode == 0751);
        }
        return 0;
}
