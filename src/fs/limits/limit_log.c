/* limit_log.c: see limit_log.h. */
#include "limit_log.h"

#include "base/log.h"
#include "core/settings.h"

#include <stdatomic.h>
#include <string.h>

#define INTERVAL_MS  60000u
#define SETTINGS_MAX 64u

struct limit_log {
        _Atomic uint64_t noted; /* bits, by settings_index */
        uint64_t next_ms[SETTINGS_MAX];
};

struct limit_log *limit_log_new(void) {
        PRE(settings_count() <= SETTINGS_MAX);
        return NEW(struct limit_log);
}

void limit_log_free(struct limit_log *l) {
        free(l);
}

bool limit_log_note(struct limit_log *l, const char *setting) {
        uint64_t bit = UINT64_C(1) << settings_index(settings_find(setting, strlen(setting)));

        return atomic_fetch_or(&l->noted, bit) == 0;
}

void limit_log_write(struct limit_log *l, uint64_t now_ms) {
        uint64_t noted = atomic_exchange(&l->noted, 0);

        for (size_t i = 0; noted != 0; i++, noted >>= 1) {
                if (!(noted & 1) || now_ms < l->next_ms[i])
                        continue;
                l->next_ms[i] = now_ms + INTERVAL_MS;
                log_warning("a request was refused by the limit %s; raise it with coterie set",
                            settings_info(i)->name);
        }
}
