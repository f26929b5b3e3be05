/* records.c: see records.h. */
#include "records.h"

void process_record_encode(const struct process_record *r, struct enc *e, struct fdlist *fds) {
        enc_fd(e, fds, r->mount);
        enc_fd(e, fds, r->pid_file);
        enc_fd(e, fds, r->listener);
        enc_fd(e, fds, r->client);
        enc_fd(e, fds, r->network);
        enc_fd(e, fds, r->old_program);
        enc_u8(e, r->made_run_dir);
        enc_u8(e, r->connected);
        enc_u8(e, r->writable);
        enc_varint(e, r->timeout_ms);
        enc_varint(e, r->paused_at_ms);
        enc_varint(e, r->silent_at_ms);
}

struct process_record process_record_decode(struct dec *d, const struct fdlist *fds) {
        struct process_record r;

        r.mount = dec_fd(d, fds);
        r.pid_file = dec_fd(d, fds);
        r.listener = dec_fd(d, fds);
        r.client = dec_fd(d, fds);
        r.network = dec_fd(d, fds);
        r.old_program = dec_fd(d, fds);
        r.made_run_dir = dec_u8(d) != 0;
        r.connected = dec_u8(d) != 0;
        r.writable = dec_u8(d) != 0;
        r.timeout_ms = dec_varint(d);
        r.paused_at_ms = dec_varint(d);
        r.silent_at_ms = dec_varint(d);
        return r;
}

void machine_record_encode(const struct machine_record *r, struct enc *e) {
        enc_u64(e, r->incarnation);
        enc_varint(e, r->continuation.next_number);
        enc_u32(e, r->continuation.instance);
        enc_u8(e, r->continuation.in_place);
        enc_varint(e, r->position.epoch);
        enc_varint(e, r->position.seq);
}

struct machine_record machine_record_decode(struct dec *d) {
        struct machine_record r;

        r.incarnation = dec_u64(d);
        r.continuation.next_number = dec_varint(d);
        r.continuation.instance = dec_u32(d);
        r.continuation.in_place = dec_u8(d) != 0;
        r.position.epoch = dec_varint(d);
        r.position.seq = dec_varint(d);
        return r;
}
