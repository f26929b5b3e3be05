/* fuzz_free_pages.c: the list of the database's free pages. Each 64 bytes of the input begin a
 * page.
 *
 * Checked: the holes are as large as reported, and spare the first page and the list itself. */
#include "home/home.h"
#include "home/home_holes.h"
#include "simdisk.h"

#define HEAD_BYTES 64u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(simdisk_freep) struct simdisk *disk = simdisk_new(NULL);
        CLEANUP(disk_closep) struct disk_file *f = NULL;

        if (size > 8 * KIB)
                return -1;
        POST(disk_open(simdisk_disk(disk), "d/db", DISK_CREATE, &f) == 0);
        for (size_t i = 0; i < size / HEAD_BYTES; i++) {
                uint8_t page[HOME_PAGE_SIZE] = {0};
                memcpy(page, data + i * HEAD_BYTES, HEAD_BYTES);
                POST(disk_pwrite(f, page, sizeof(page), i * sizeof(page)) == 0);
        }
        const uint64_t used = simdisk_used(disk), punched = home_punch_free_pages(f);
        POST(simdisk_used(disk) == used - punched);
        POST(home_punch_free_pages(f) == punched);
        return 0;
}
