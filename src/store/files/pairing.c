/* pairing.c: see pairing.h. */
#include "store_private.h"

#include <string.h>

#define PAIRING_VERSION 1u
#define PAIRING_BODY    (PAIRING_SIZE - 4)
#define RANDOM_BITS     24

void pairing_encode(const struct pairing *p, uint8_t out[PAIRING_SIZE]) {
        const uint64_t fields[] = {p->generation, p->demands, p->seq, p->salt[0], p->salt[1]};

        out[0] = PAIRING_VERSION;
        for (size_t i = 0; i < ARRAY_LEN(fields); i++)
                le_put(out + 1 + (8 * i), fields[i], 8);
        le_put(out + PAIRING_BODY, crc32c(0, out, PAIRING_BODY), 4);
}

struct pairing pairing_decode(const void *p, size_t n) {
        struct pairing found = {0};
        struct dec d;

        if (n != PAIRING_SIZE)
                return found;
        dec_init(&d, p, n);
        const bool known = dec_u8(&d) == PAIRING_VERSION;
        found.generation = dec_u64(&d);
        found.demands = dec_u64(&d);
        found.seq = dec_u64(&d);
        found.salt[0] = dec_u64(&d);
        found.salt[1] = dec_u64(&d);
        return known && dec_u32(&d) == crc32c(0, p, PAIRING_BODY) ? found : (struct pairing){0};
}

static uint64_t count_of(uint64_t generation) {
        return generation >> RANDOM_BITS;
}

static bool reaches(uint64_t generation, uint64_t demanded) {
        return generation == demanded || count_of(generation) > count_of(demanded);
}

static errint_t stop_replay(void *ctx, const struct oplog_record *r) {
        (void)ctx;
        (void)r;
        return -ECANCELED;
}

static bool salt_is_used(struct oplog *l, const struct pairing *p, unsigned half) {
        char torn[1];

        return p->salt[half] != 0 &&
               oplog_replay(l, half, p->salt[half], stop_replay, NULL, &(uint64_t){0},
                            &(uint32_t){0}, torn, sizeof(torn)) == -ECANCELED;
}

const char *pairing_load(struct sqlite_store *s) {
        const struct home_meta *m = &s->meta;
        const struct pairing db = m->pairing;
        const struct pairing log = oplog_read_pairing(s->log);
        const bool committed = salt_is_used(s->log, &log, 0) || salt_is_used(s->log, &log, 1);

        s->pairing.newest = MAX_OF(db.generation, log.generation);
        s->pairing.database_durable = committed ? log.generation : log.demands;
        const bool older = !reaches(db.generation, s->pairing.database_durable);
        if (memcmp(db.salt, m->salt, sizeof(db.salt)) != 0) {
                /* The database's record is damaged, or 0.3.0 has written since. That may have made
                 * a new log, or gone on from an older copy. */
                const bool announced = m->salt[0] == log.salt[0] || m->salt[1] == log.salt[1];
                return older && !announced && m->pos.seq <= log.seq ? s->path : NULL;
        }
        if (older || (count_of(db.generation) == count_of(log.generation) &&
                      db.generation != log.generation))
                return s->path;
        return m->clean || reaches(log.generation, db.demands) ? NULL : s->log_path;
}

static errint_t write_header(struct sqlite_store *s, const struct home_meta *meta,
                             uint64_t demands) {
        struct pairing log = {meta->pairing.generation, demands, meta->pos.seq, {0}};

        for (unsigned h = 0; h < 2; h++) /* s->salt changes only under home_lock */
                log.salt[h] = meta->salt[h] == s->salt[h] ? 0 : meta->salt[h];
        (void)pthread_rwlock_rdlock(&s->log_use);
        const struct identities files = {home_identity(s->home), oplog_identity(s->log)};
        errint_t r = oplog_write_pairing(s->log, &log, &files);
        (void)pthread_rwlock_unlock(&s->log_use);
        return r;
}

void pairing_announce(struct sqlite_store *s, struct home_meta *meta) {
        struct pairing_state *p = &s->pairing;

        p->newest = (count_of(p->newest) + 1) << RANDOM_BITS | store_random() >> (64 - RANDOM_BITS);
        meta->pairing = (struct pairing){
                p->newest, p->log_durable, meta->pos.seq, {meta->salt[0], meta->salt[1]}};
        const bool written = write_header(s, meta, p->database_durable) == 0;
        p->log_written = written ? p->newest : p->log_durable;
}

void pairing_log_flushed(struct sqlite_store *s, struct home_meta *meta) {
        meta->pairing.demands = s->pairing.log_durable = s->pairing.log_written;
}

void pairing_confirm(struct sqlite_store *s, const struct home_meta *meta) {
        (void)write_header(s, meta, meta->pairing.generation); /* the announcement is valid too */
}
