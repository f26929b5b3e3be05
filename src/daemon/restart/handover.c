/* handover.c: see handover.h. */
#include "handover.h"

#include "base/io.h"

#include <limits.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define MAGIC "CoterieH"

static void append(struct handover_writer *w, const uint8_t *p, size_t n) {
        if (w->error == 0)
                w->error = io_write_all(w->file, p, n);
}

errint_t handover_create(struct handover_writer *w) {
        uint8_t version[4];

        *w = (struct handover_writer){.file = memfd_create("coterie-handover", MFD_CLOEXEC)};
        if (w->file < 0)
                return -errno;
        enc_init(&w->body, SSIZE_MAX);
        le_put(version, HANDOVER_VERSION, sizeof(version));
        append(w, (const uint8_t *)MAGIC, strlen(MAGIC));
        append(w, version, sizeof(version));
        return w->error;
}

void handover_writer_done(struct handover_writer *w) {
        cleanup_fdp_(&w->file);
        enc_done(&w->body);
        fdlist_done(&w->fds);
}

void handover_put(struct handover_writer *w, enum handover_tag tag) {
        uint8_t head[12];

        if (w->error == 0)
                w->error = w->body.err;
        le_put(head, tag, 4);
        le_put(head + 4, w->body.len, 8);
        append(w, head, sizeof(head));
        append(w, w->body.data, w->body.len);
        enc_reset(&w->body);
}

void handover_put_descriptors(struct handover_writer *w) {
        for (size_t i = 0; i < w->fds.n; i++)
                enc_varint(&w->body, (uint64_t)w->fds.fds[i]);
        handover_put(w, SECTION_DESCRIPTORS);
}

static errint_t damaged(struct fault *f) {
        return fault_set(f, 1, -EBADMSG, "the handed-over state is damaged");
}

static errint_t parse_descriptors(struct handover *h, struct fault *f) {
        struct dec *d = &h->sections[SECTION_DESCRIPTORS];

        while (handover_has(h, SECTION_DESCRIPTORS) && dec_left(d) > 0) {
                uint64_t fd = dec_varint(d);
                if (d->err || fd > INT_MAX) {
                        fdlist_done(&h->fds);
                        return damaged(f);
                }
                fdlist_add(&h->fds, (int)fd);
        }
        return 0;
}

errint_t handover_parse(const void *p, size_t n, struct handover *ret, struct fault *f) {
        struct handover h = {0};
        struct dec d;

        dec_init(&d, p, n);
        const uint8_t *magic = dec_raw(&d, strlen(MAGIC));
        uint32_t version = dec_u32(&d);
        if (d.err || memcmp(magic, MAGIC, strlen(MAGIC)) != 0)
                return damaged(f);
        if (version != HANDOVER_VERSION)
                return fault_set(f, 1, -EPROTONOSUPPORT,
                                 "the handed-over state has version %u, but coteried %s reads "
                                 "version %u; stop and start the daemon instead",
                                 version, COTERIE_VERSION, HANDOVER_VERSION);
        for (size_t i = 0; i < SECTION_TAGS; i++)
                h.sections[i].err = -EBADMSG; /* until it is found */
        while (dec_left(&d) > 0) {
                uint32_t tag = dec_u32(&d);
                uint64_t len = dec_u64(&d);
                const uint8_t *body = dec_raw(&d, len);
                if (d.err || (tag < SECTION_TAGS && h.sections[tag].p))
                        return damaged(f);
                if (tag < SECTION_TAGS)
                        dec_init(&h.sections[tag], body, len);
        }
        errint_t r = parse_descriptors(&h, f);
        if (r == 0)
                *ret = h;
        return r;
}

errint_t handover_open(int file, struct handover *ret, struct fault *f) {
        struct stat st;
        void *map = fstat(file, &st) < 0
                            ? MAP_FAILED
                            : mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, file, 0);

        if (map == MAP_FAILED)
                return fault_set(f, 1, -errno, "cannot read the handed-over state: %s",
                                 strerror(errno));
        errint_t r = handover_parse(map, (size_t)st.st_size, ret, f);
        if (r < 0) {
                (void)munmap(map, (size_t)st.st_size); /* it was mapped just now */
                return r;
        }
        ret->map = map;
        ret->size = (size_t)st.st_size;
        return 0;
}

void handover_done(struct handover *h) {
        if (h->map)
                (void)munmap(h->map, h->size); /* a whole mapping: cannot fail */
        fdlist_done(&h->fds);
        *h = (struct handover){0};
}

bool handover_has(const struct handover *h, enum handover_tag tag) {
        return h->sections[tag].p != NULL;
}

errint_t handover_check(struct handover *h, enum handover_tag tag, struct fault *f) {
        if (dec_finish(&h->sections[tag]) == 0)
                return 0;
        return fault_set(f, 1, -EBADMSG, "section %u of the handed-over state is damaged",
                         (unsigned)tag);
}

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

void sockets_encode(const int by_link[NET_LINKS_MAX], struct enc *e, struct fdlist *fds) {
        for (unsigned link = 0; link < NET_LINKS_MAX; link++)
                enc_fd(e, fds, by_link[link]);
}
