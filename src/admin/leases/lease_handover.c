/* lease_handover.c: passes leases, with the connections of their holders, to the next daemon. */
#include "lease_internal.h"

#include "admin/holders.h"

enum {
        SAVED_FRESH = 1,
        SAVED_LEAVING = 2,
        SAVED_KEEP_WANTED = 4,
        SAVED_ANSWERED = 8, /* an operation has ended; its result has not been acted on */
};

static void save_lease(const struct lease *l, struct enc *e, struct fdlist *fds) {
        PRE(l->asked == l->answered);
        /* The next daemon asks again for a grant that waits for its barrier, and gets the same. */
        const bool fresh = l->fresh || (l->granted && !l->asked && !l->leaving);
        enc_fd(e, fds, l->fd);
        enc_text(e, l->name);
        enc_u8(e, (uint8_t)l->phase);
        enc_u8(e, (uint8_t)((fresh ? SAVED_FRESH : 0) | (l->leaving ? SAVED_LEAVING : 0) |
                            (l->keep_wanted ? SAVED_KEEP_WANTED : 0) |
                            (l->answered ? SAVED_ANSWERED : 0)));
        enc_varint(e, l->owner);
        enc_varint(e, l->token);
        enc_varint(e, l->ttl_ms);
        enc_varint(e, l->wait_ms);
        enc_varint(e, l->until_ms);
        enc_u32(e, l->caller.uid);
        enc_u32(e, l->caller.gid);
        enc_u32(e, (uint32_t)l->caller.pid);
        enc_raw(e, l->caller.program, sizeof(l->caller.program));
        enc_u32(e, (uint32_t)l->result.error);
        enc_varint(e, l->result.ino);
        enc_varint(e, l->result.offset);
        enc_bytes(e, l->in, l->in_len);
}

void lease_server_save(struct lease_server *s, struct enc *e, struct fdlist *fds) {
        PRE(!s->loop.running && !s->arrived);
        (void)pthread_mutex_lock(&s->lock);
        enc_varint(e, s->next_owner);
        for (const struct lease *l = s->leases; l; l = l->next)
                save_lease(l, e, fds);
        (void)pthread_mutex_unlock(&s->lock);
}

static size_t load_bytes(struct dec *d, void *to, size_t max) {
        size_t len = 0;
        const uint8_t *p = dec_bytes(d, max, &len);

        if (d->err || len == 0)
                return 0;
        memcpy(to, p, len);
        return len;
}

static void load_lease(struct lease *l, struct dec *d, const struct fdlist *fds) {
        l->fd = dec_fd(d, fds);
        size_t name_len = load_bytes(d, l->name, LIMIT_NAME);
        unsigned phase = dec_u8(d);
        unsigned saved = dec_u8(d);
        if (phase > GONE || !op_name_valid(l->name, name_len))
                dec_fail(d);
        else
                l->phase = (enum phase)phase;
        l->fresh = saved & SAVED_FRESH;
        l->leaving = saved & SAVED_LEAVING;
        l->keep_wanted = saved & SAVED_KEEP_WANTED;
        l->asked = l->answered = saved & SAVED_ANSWERED;
        l->owner = dec_varint(d);
        l->token = dec_varint(d);
        l->ttl_ms = dec_varint(d);
        l->wait_ms = dec_varint(d);
        l->until_ms = dec_varint(d);
        l->caller.uid = dec_u32(d);
        l->caller.gid = dec_u32(d);
        l->caller.pid = (int32_t)dec_u32(d);
        const uint8_t *program = dec_raw(d, sizeof(l->caller.program));
        if (program)
                memcpy(l->caller.program, program, sizeof(l->caller.program));
        l->result.error = (int32_t)dec_u32(d);
        l->result.ino = dec_varint(d);
        l->result.offset = dec_varint(d);
        l->in_len = load_bytes(d, l->in, sizeof(l->in));
}

void lease_server_load(struct lease_server *s, struct dec *d, const struct fdlist *fds) {
        PRE(!s->loop.running && !s->leases);
        s->next_owner = dec_varint(d);
        for (struct lease **end = &s->leases; !d->err && dec_left(d) > 0; end = &(*end)->next) {
                *end = NEW(struct lease);
                (*end)->server = s;
                load_lease(*end, d, fds);
                if (lease_room_take(&s->room, (*end)->name, (*end)->caller.uid) != 0) {
                        dec_fail(d);
                        cleanup_fdp_(&(*end)->fd);
                        free(steal_pointer(end));
                        break;
                }
                if ((*end)->token != 0)
                        fs_lease_taken(s->fs, (*end)->owner, (*end)->caller.pid,
                                       holder_connection((*end)->fd));
        }
}
