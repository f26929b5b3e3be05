/* sizes_content.c: see sizes_content.h. */
#include "sizes_content.h"

#include <glib.h>
#include <string.h>

/* xorshift64* (Marsaglia, Vigna) */
uint64_t filler_number(struct filler *s) {
        s->seed ^= s->seed >> 12;
        s->seed ^= s->seed << 25;
        s->seed ^= s->seed >> 27;
        return s->seed * UINT64_C(2685821657736338717);
}

void filler_random(struct filler *s, uint8_t *buffer, size_t n) {
        for (size_t at = 0; at < n; at += sizeof(uint64_t)) {
                const uint64_t word = GUINT64_TO_LE(filler_number(s));
                memcpy(buffer + at, &word, MIN_OF(sizeof(word), n - at));
        }
}

/* Each character of the pattern after % stands for a random value. */
static const char section_pattern[] = "[%n%c]\n"
                                      "address = 10.%b.%b.%b/24\n"
                                      "hwaddr = 52:54:00:%x%x:%x%x:%x%x\n"
                                      "uuid = %x%x%x%x%x%x%x%x-%x%x%x%x-4%x%x%x-a%x%x%x-"
                                      "%x%x%x%x%x%x%x%x%x%x%x%x\n"
                                      "memory = %p\n"
                                      "cores = %d\n"
                                      "disk0 = pool%d:vol-%k-disk-%d,size=%pG,discard=on\n"
                                      "net0 = virtio,bridge=br%d,tag=%k,firewall=1\n"
                                      "onboot = %d\n"
                                      "secret = %s%s%s%s%s%s%s%s%s%s%s%s%s%s%s%s%s%s%s%s\n"
                                      "# changed by admin%d on 202%d-0%d-%c\n\n";

static int print_value(char kind, unsigned r, char *to, size_t room) {
        static const char *const names[] = {"web",    "mail",    "db",   "cache", "build", "router",
                                            "backup", "monitor", "ldap", "proxy", "git",   "files"};
        static const char base64[] =
                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

        switch (kind) {
        case 'n':
                return g_snprintf(to, room, "%s", names[r % ARRAY_LEN(names)]);
        case 'x':
                *to = "0123456789abcdef"[r % 16];
                return 1;
        case 's':
                *to = base64[r % 64];
                return 1;
        case 'p':
                return g_snprintf(to, room, "%u", 512u << (r % 6));
        case 'd':
                return g_snprintf(to, room, "%u", r % 4);
        case 'c':
                return g_snprintf(to, room, "%u", r % 100);
        case 'b':
                return g_snprintf(to, room, "%u", r % 256);
        default:
                return g_snprintf(to, room, "%u", r % 2048);
        }
}

static void begin_section(struct filler *s) {
        s->at = s->len = 0;
        for (const char *p = section_pattern; *p; p++) {
                PRE(s->len + 16 < sizeof(s->section));
                if (*p == '%')
                        s->len += (size_t)print_value(*++p, (unsigned)(filler_number(s) >> 32),
                                                      s->section + s->len,
                                                      sizeof(s->section) - s->len);
                else
                        s->section[s->len++] = *p;
        }
}

void filler_text(struct filler *s, uint8_t *buffer, size_t n) {
        for (size_t at = 0; at < n;) {
                if (s->at == s->len)
                        begin_section(s);
                const size_t part = MIN_OF(s->len - s->at, n - at);
                memcpy(buffer + at, s->section + s->at, part);
                s->at += part;
                at += part;
        }
}
