/* fuzz_crash_table.c: any bytes as the crash table of a daemon, and as its guardian's queue. */
#include "handover_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        handover_rig_free(handover_rig_recover(data, size));
        return 0;
}
