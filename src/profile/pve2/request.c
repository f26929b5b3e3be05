/* request.c: see request.h. */
#include "request.h"

#include "base/codec.h"
#include "site.h"

#define GUEST_ID_MIN 100u

/* A field of this size that holds a NUL. After an error, these functions return "". */
static const char *dec_field(struct dec *d, size_t size) {
        const char *field = (const char *)dec_raw(d, size);

        if (!d->err && size > 0 && memchr(field, '\0', size))
                return field;
        dec_fail(d);
        return "";
}

static const char *dec_str(struct dec *d) {
        size_t left = d->err ? 0 : dec_left(d);

        return dec_field(d, left > 0 ? MIN_OF(strnlen((const char *)d->p, left) + 1, left) : 0);
}

static const char *dec_sized_str(struct dec *d, size_t size) {
        const char *text = dec_str(d);

        if (strlen(text) + 1 != size)
                dec_fail(d);
        return text;
}

static void parse_set_status(struct dec *d, struct pve_request *q) {
        q->status.key = dec_field(d, NAME_SIZE);
        q->status.len = dec_left(d);
        q->status.value = dec_raw(d, q->status.len);
        if (!q->status.key[0])
                dec_fail(d);
}

static void parse_log(struct dec *d, struct pve_request *q) {
        q->log.priority = dec_u8(d);
        uint8_t user_size = dec_u8(d);
        uint8_t tag_size = dec_u8(d);
        q->log.user = dec_sized_str(d, user_size);
        q->log.tag = dec_sized_str(d, tag_size);
        q->log.text = dec_str(d);
        /* The Perl client does not keep NULs out of a message. It ends at the first one. */
        size_t rest = d->err ? 0 : dec_left(d);
        if (rest > 0 && dec_raw(d, rest)[rest - 1] != '\0')
                dec_fail(d);
}

static void parse_query(struct dec *d, bool several, struct property_query *query) {
        query->guest = dec_u32(d);
        query->n = several ? dec_u8(d) : 1;
        if (query->n == 0 || (query->guest > 0 && query->guest < GUEST_ID_MIN))
                dec_fail(d);
        for (size_t i = 0; i < query->n && !d->err; i++) {
                const char *name = dec_str(d);
                query->names[i].text = name;
                query->names[i].len = strlen(name);
                if (several && (name[0] < 'a' || name[0] > 'z'))
                        dec_fail(d);
        }
}

errint_t request_parse(int32_t id, const void *body, size_t len, struct pve_request *out) {
        struct dec d;

        dec_init(&d, body, len);
        switch (id) {
        case REQUEST_VERSIONS:
        case REQUEST_MEMBERS:
        case REQUEST_GUESTS:
        case REQUEST_METRICS:
                break;
        case REQUEST_SET_STATUS:
                parse_set_status(&d, out);
                break;
        case REQUEST_GET_STATUS:
                out->status.key = dec_field(&d, NAME_SIZE);
                out->status.node = dec_field(&d, NAME_SIZE);
                break;
        case REQUEST_GET_FILE:
                out->path = dec_str(&d);
                break;
        case REQUEST_LOG:
                parse_log(&d, out);
                break;
        case REQUEST_GET_LOG:
                out->log.count = dec_u32(&d);
                (void)dec_raw(&d, 12); /* unused */
                out->log.user = dec_str(&d);
                break;
        case REQUEST_PROPERTY:
        case REQUEST_PROPERTIES:
                parse_query(&d, id == REQUEST_PROPERTIES, &out->query);
                break;
        case REQUEST_TOKEN:
                out->token = dec_str(&d);
                if (!out->token[0] || strchr(out->token, '\n'))
                        dec_fail(&d);
                break;
        default:
                return -ECHRNG;
        }
        out->id = (enum request_id)id;
        return dec_finish(&d) < 0 ? -EINVAL : 0;
}
