/* settings.c: see core/settings.h. */
#include "core/settings.h"

#include "base/hash.h"
#include "core/temp_names.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const struct setting_info table[] = {
#define X(field, name, level, def, min, max, unit, help) {name, unit, help, def, min, max, offsetof(struct settings, field), level, NULL, NULL},
        SETTINGS_TABLE(X)
#undef X
#define X(field, name, level, fault, valid, help) {name, "", help, 0, 0, 0, offsetof(struct settings, field), level, fault, valid},
                SETTINGS_TEXT_TABLE(X)
#undef X
};

size_t settings_count(void) {
        return ARRAY_LEN(table);
}

const struct setting_info *settings_info(size_t i) {
        PRE(i < ARRAY_LEN(table));
        return &table[i];
}

size_t settings_index(const struct setting_info *info) {
        PRE(info >= table && info < table + ARRAY_LEN(table));
        return (size_t)(info - table);
}

const struct setting_info *settings_find(const char *name, size_t len) {
        for (size_t i = 0; i < ARRAY_LEN(table); i++)
                if (strlen(table[i].name) == len && memcmp(table[i].name, name, len) == 0)
                        return &table[i];
        return NULL;
}

static uint64_t *setting_slot(struct settings *s, const struct setting_info *info) {
        return (uint64_t *)(void *)((char *)s + info->offset);
}

uint64_t settings_get(const struct settings *s, const struct setting_info *info) {
        const char *slot = (const char *)s + info->offset;
        if (info->fault)
                return slot[0] ? hash128_of(slot, strlen(slot)).lo | 1 : 0;
        return *(const uint64_t *)(const void *)slot;
}

void settings_text(const struct settings *s, const struct setting_info *info, char ret[SETTING_TEXT_MAX]) {
        if (info->fault)
                memcpy(ret, (const char *)s + info->offset, SETTING_TEXT_MAX);
        else
                (void)snprintf(ret, SETTING_TEXT_MAX, "%" PRIu64, settings_get(s, info));
}

void settings_default(struct settings *ret) {
        *ret = (struct settings){0};
        for (size_t i = 0; i < ARRAY_LEN(table); i++)
                if (!table[i].fault)
                        *setting_slot(ret, &table[i]) = table[i].def;
}

static errint_t set_text(struct settings *s, const struct setting_info *info, const char *text, size_t len) {
        char *slot = (char *)s + info->offset;
        if (len >= SETTING_TEXT_MAX || info->fault(text, len))
                return -EINVAL;
        memset(slot, 0, SETTING_TEXT_MAX);
        if (len > 0)
                memcpy(slot, text, len);
        return 0;
}

/* Decimal digits and at most one suffix; nothing else, no sign, no space. */
static errint_t parse_amount(const char *text, size_t len, uint64_t *ret) {
        uint64_t scale = 1, value = 0;
        switch (text[len - 1]) {
        case 'K':
                scale = KIB;
                break;
        case 'M':
                scale = MIB;
                break;
        case 'G':
                scale = GIB;
                break;
        default:
                break;
        }
        if (scale > 1)
                len--;
        if (len == 0)
                return -EINVAL;
        for (size_t i = 0; i < len; i++) {
                if (text[i] < '0' || text[i] > '9' || value > (UINT64_MAX - 9) / 10)
                        return -EINVAL;
                value = 10 * value + (uint64_t)(text[i] - '0');
        }
        if (value > UINT64_MAX / scale)
                return -EINVAL;
        *ret = value * scale;
        return 0;
}

errint_t settings_set(struct settings *s, const char *name, size_t name_len, const char *text, size_t len) {
        const struct setting_info *info = settings_find(name, name_len);
        if (!info)
                return -EINVAL;
        if (info->fault)
                return set_text(s, info, text, len);
        uint64_t value = info->def;
        if (len > 0) {
                errint_t r = parse_amount(text, len, &value);
                if (r < 0)
                        return r;
        }
        if (value < info->min || value > info->max)
                return -EINVAL;
        *setting_slot(s, info) = value;
        return 0;
}

errint_t setting_change_encode(const struct setting_change *c, struct enc *e) {
        enc_varint(e, c->seq);
        enc_timestamp(e, c->time);
        enc_varint(e, c->node);
        enc_varint(e, c->uid);
        enc_varint(e, c->gid);
        enc_svarint(e, c->pid);
        enc_text(e, c->program);
        login_encode(c->login, e);
        return e->err;
}

errint_t setting_change_decode(const void *p, size_t n, struct setting_change *ret) {
        struct dec d;
        dec_init(&d, p, n);
        struct setting_change c = {.seq = dec_varint(&d)};
        c.time = dec_timestamp(&d);
        uint64_t node = dec_varint(&d), uid = dec_varint(&d), gid = dec_varint(&d);
        int64_t pid = dec_svarint(&d);
        size_t len = 0;
        const uint8_t *program = dec_bytes(&d, LIMIT_PROGRAM, &len);
        c.login = login_decode(&d, dec_left(&d) > 0);
        if (dec_finish(&d) < 0 || c.seq == 0 || c.time.nsec > 999999999u || node > UINT32_MAX || uid > UINT32_MAX || gid > UINT32_MAX ||
            pid < INT32_MIN || pid > INT32_MAX || memchr(program, '\0', len))
                return -EBADMSG;
        c.node = (uint32_t)node;
        c.uid = (uint32_t)uid;
        c.gid = (uint32_t)gid;
        c.pid = (int32_t)pid;
        memcpy(c.program, program, len);
        *ret = c;
        return 0;
}
