/* tally.c: see tally.h. */
#include "tally.h"

#include "base/hold.h"
#include "home/home_readers.h"
#include "store_private.h"

#define TALLY_NAME "tally"
#define TALLY_SIZE 8u
#define AT_IN_CELL 16u /* behind the mark and the number */

static_assert(TAIL_CELL % TALLY_SIZE == 0, "a tally lies within one row, and within one write");

void tally_init(struct tally *t, const char *run_dir) {
        *t = (struct tally){.inherited = run_dir != nullptr};
        if (run_dir)
                t->path = g_build_filename(run_dir, TALLY_NAME, nullptr);
        (void)pthread_mutex_init(&t->lock, nullptr); /* default attributes: cannot fail */
}

void tally_done(struct tally *t) {
        disk_close(t->record_file);
        g_free(t->path);
        (void)pthread_mutex_destroy(&t->lock); /* nobody holds it */
}

static uint64_t value_of(const uint8_t bytes[TALLY_SIZE]) {
        struct dec d;

        dec_init(&d, bytes, TALLY_SIZE);
        return dec_u64(&d);
}

/* --- the record; under the tally's lock */

static void remove_record(struct sqlite_store *s) {
        struct tally *t = &s->tally;

        disk_close(steal_pointer(&t->record_file));
        (void)s->disk->ops->unlink(s->disk, t->path); /* there may be none */
        t->inherited = false;
}

static void write_record(struct sqlite_store *s, uint64_t value, uint64_t other_value) {
        struct tally *t = &s->tally;
        uint8_t bytes[TALLY_RECORD_SIZE];
        errint_t r = 0;

        t->record.values[0] = value;
        t->record.values[1] = other_value;
        t->record.written_us = (uint64_t)g_get_real_time();
        tally_record_encode(&t->record, bytes);
        if (!t->record_file)
                r = disk_open(s->disk, t->path, DISK_CREATE, &t->record_file);
        if (r == 0)
                r = disk_pwrite(t->record_file, bytes, sizeof(bytes), 0);
        t->inherited = false;
        if (r < 0)
                remove_record(s);
}

/* --- counting */

static errint_t read_value(const struct tally_place *place, uint64_t *ret) {
        uint8_t bytes[TALLY_SIZE] = {};
        errint_t r = disk_pread(place->database, bytes, sizeof(bytes), place->offset, &(size_t){0});

        if (r == 0)
                *ret = value_of(bytes);
        return r;
}

static void count(struct sqlite_store *s, uint64_t seq) {
        struct tally *t = &s->tally;
        struct tally_place *place = &t->place;
        uint8_t bytes[TALLY_SIZE];
        uint64_t found = 0;

        if (read_value(place, &found) < 0 || found != place->value)
                return; /* another program is overwriting the file */
        if (t->inherited)
                remove_record(s);
        if (t->record_file && t->record.at == place->at)
                write_record(s, found, found + 1);
        le_put(bytes, found + 1, sizeof(bytes));
        if (disk_pwrite(place->database, bytes, sizeof(bytes), place->offset) < 0)
                return;
        place->value++;
        t->record = (struct tally_record){place->generation, seq, place->at};
        write_record(s, place->value, place->value);
}

/* 0: the database lacks no change, or nobody copies it. */
static uint64_t seq_to_count(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.wanted && copy_is_behind(&s->copy) ? s->tally.changed_seq : 0;
}

/* False: it is suspended, and has a change to count. */
static bool try_to_count(struct sqlite_store *s) {
        struct tally *t = &s->tally;
        const uint64_t seq = t->path ? seq_to_count(s) : 0;

        if (seq == 0)
                return true;
        HOLD(&t->lock);
        if (seq == t->counted_seq)
                return true;
        if (!t->place.database)
                return false;
        count(s, seq);
        t->counted_seq = seq;
        return true;
}

void tally_raise(struct sqlite_store *s) {
        if (try_to_count(s) || pthread_mutex_trylock(&s->home_lock) != 0)
                return;
        tally_resume(s);
        (void)pthread_mutex_unlock(&s->home_lock);
}

/* --- its place */

static bool takes_frames(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.wanted && s->copy.phase == COPY_APPENDS && store_usable(s) == 0;
}

static errint_t find_place(struct sqlite_store *s, struct tally_place *ret) {
        struct tally_place place = {.database = home_file(s->home),
                                    .generation = s->meta.pairing.generation,
                                    .at = ((1 + s->tail.written.cells) * TAIL_CELL) + AT_IN_CELL};

        if (!place.database)
                return -ENOENT;
        errint_t r = home_locate_in_tail(s->home, place.at, &place.offset);
        if (r == -ERANGE) {
                place.at += TALLY_SIZE;
                r = home_locate_in_tail(s->home, place.at, &place.offset);
        }
        if (r < 0 && r != -ENOENT && r != -ERANGE)
                s->home_doubtful = true;
        if (r == 0)
                r = read_value(&place, &place.value);
        if (r == 0)
                *ret = place;
        return r;
}

static void set_place(struct tally *t, const struct tally_place *place) {
        HOLD(&t->lock);
        t->place = *place;
}

void tally_suspend(struct sqlite_store *s) {
        set_place(&s->tally, &(struct tally_place){});
}

void tally_resume(struct sqlite_store *s) {
        struct tally_place place;

        tally_suspend(s);
        if (!s->tally.path || s->home_doubtful || !takes_frames(s) || find_place(s, &place) < 0)
                return;
        set_place(&s->tally, &place);
        (void)try_to_count(s); /* it is not suspended */
}

void tally_withdraw(struct sqlite_store *s) {
        struct tally *t = &s->tally;

        HOLD(&t->lock);
        t->place = (struct tally_place){};
        t->counted_seq = 0;
        if (t->record_file)
                remove_record(s);
}

/* True: the write replaces the tally, and the record now allows both values. */
static bool announce(struct sqlite_store *s, const uint8_t *p, size_t n, size_t offset) {
        struct tally *t = &s->tally;

        HOLD(&t->lock);
        t->place = (struct tally_place){};
        t->counted_seq = 0;
        if (t->inherited)
                remove_record(s);
        if (!t->record_file || t->record.at < offset || t->record.at + TALLY_SIZE > offset + n)
                return false;
        write_record(s, t->record.values[0], value_of(p + (t->record.at - offset)));
        return t->record_file != nullptr;
}

errint_t tally_write_tail(struct sqlite_store *s, const uint8_t *p, size_t n, size_t offset) {
        struct tally *t = &s->tally;
        const bool replaces = announce(s, p, n, offset);
        const errint_t r = home_write_tail(s->home, p, n, offset);

        HOLD(&t->lock);
        if (r < 0 && t->record_file)
                remove_record(s);
        else if (replaces)
                write_record(s, t->record.values[1], t->record.values[1]);
        return r;
}

/* --- at a start */

static errint_t read_record(struct sqlite_store *s, struct tally_record *ret) {
        CLEANUP(disk_closep) struct disk_file *f = nullptr;
        uint8_t bytes[TALLY_RECORD_SIZE + 1];
        size_t got = 0;
        errint_t r = disk_open(s->disk, s->tally.path, DISK_READ_ONLY, &f);

        if (r == 0)
                r = disk_pread(f, bytes, sizeof(bytes), 0, &got);
        return r ?: tally_record_decode(bytes, got, ret);
}

bool tally_was_overwritten(struct sqlite_store *s, const struct tally_findings *found) {
        CLEANUP(home_tail_done) struct home_tail tail = {};
        struct tally_record record = {};

        if (!s->tally.path || read_record(s, &record) < 0)
                return false;
        if (record.generation != s->meta.pairing.generation ||
            found->changed_us <= record.written_us)
                return false;
        if (found->tail_seq >= record.seq || found->log_seq < record.seq)
                return false; /* the log would undo nothing, or was put back too */
        if (home_read_tail(s->home, &tail) < 0 || record.at > tail.size - TALLY_SIZE)
                return false;
        const uint64_t value = value_of(tail.data + record.at);
        return value != record.values[0] && value != record.values[1];
}
