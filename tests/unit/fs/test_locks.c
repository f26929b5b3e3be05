/* Locks: requests that wait, are withdrawn, refused or lost; what ends them; what F_GETLK says. What a lock excludes is core's
 * (lock_test.c). */
#include "fake.h"
#include "unit.h"

#define TO_EOF ((uint64_t)INT64_MAX) /* where fcntl(2)'s ranges end at most */

static void lock_go(struct fake *k, struct answer *a, uint64_t ino, uint64_t fh, uint64_t owner, uint32_t type, uint64_t start,
                    uint64_t end, bool wait) {
        answer_init(k, a);
        fs_setlk(k->fs, &root_caller, ino, fh, owner, &(struct fs_lock_range){.start = start, .end = end, .type = type}, wait, &a->reply);
}

/* At once: an error, or 0. */
static int lock(struct fake *k, uint64_t ino, uint64_t fh, uint64_t owner, uint32_t type, uint64_t start, uint64_t end) {
        struct answer a;
        lock_go(k, &a, ino, fh, owner, type, start, end, false);
        if (k->mode == FAKE_BY_HAND)
                fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        return a.error;
}

static int flocked(struct fake *k, uint64_t ino, uint64_t fh, uint64_t owner, uint32_t type) {
        struct answer a;
        answer_init(k, &a);
        fs_flock(k->fs, &root_caller, ino, fh, owner, type, false, &a.reply);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        return a.error;
}

static struct fs_lock_range conflict(struct fake *k, uint64_t ino, uint64_t owner, uint32_t type, uint64_t start, uint64_t end) {
        struct answer a;
        answer_init(k, &a);
        fs_getlk(k->fs, ino, owner, &(struct fs_lock_range){.start = start, .end = end, .type = type}, &a.reply);
        ck_assert_int_eq(a.kind, ANSWER_LOCK);
        return a.range;
}

static bool is_free(struct fake *k, uint64_t ino, uint64_t start, uint64_t end) {
        return conflict(k, ino, 9999, F_WRLCK, start, end).type == F_UNLCK;
}

static int close_by(struct fake *k, uint64_t ino, uint64_t fh, uint64_t owner) {
        struct answer a;
        answer_init(k, &a);
        fs_flush(k->fs, &root_caller, ino, fh, owner, &a.reply);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        return a.error;
}

static struct op_result remote(struct fake *k, enum op_kind kind, uint64_t ino, uint64_t owner, uint32_t flags, uint64_t start,
                               uint64_t end) {
        struct op op = {.kind = kind, .caller = {.pid = 4000}};
        op.lock.ino = ino;
        op.lock.owner = owner;
        op.lock.flags = flags;
        op.lock.start = start;
        op.lock.end = end;
        return fake_remote(k, &op);
}
static void remote_lock(struct fake *k, uint64_t ino) {
        ck_assert_int_eq(remote(k, OP_LOCK, ino, 50, LOCK_EXCLUSIVE, 0, TO_EOF).error, 0);
}
static void remote_unlock(struct fake *k, uint64_t ino) {
        ck_assert_int_eq(remote(k, OP_UNLOCK, ino, 50, 0, 0, TO_EOF).error, 0);
}

static struct locks_usage usage(struct fake *k) {
        struct locks_usage u;
        locks_usage(shared_state_read(k->state)->locks, &u);
        shared_state_done_read(k->state);
        return u;
}

START_TEST(granted_or_refused) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), dh;
        struct answer a;
        ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 0, 9), 0);
        ck_assert_int_eq(lock(k, f, fh, 2, F_RDLCK, 5, 20), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), -EAGAIN);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 4), 0);
        ck_assert_uint_eq(k->kinds[OP_LOCK], 4);
        ck_assert_int_eq(k->last_caller.pid, 100);
        ck_assert_str_eq(k->last_caller.program, "prog100");
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 7, 6), -EINVAL);
        ck_assert_int_eq(lock(k, f, fh, 3, F_UNLCK, 0, TO_EOF), 0); /* it has none: nothing to say to others */
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 0);
        ck_assert_int_eq(lock(k, f, fh, 2, F_UNLCK, 0, TO_EOF), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, TO_EOF), 0);
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 2);
        ck_assert_uint_eq(usage(k).ranges, 0);
        answer_init(k, &a);
        fs_opendir(k->fs, &root_caller, INO_ROOT, &a.reply);
        dh = a.open.fh;
        ck_assert_int_eq(flocked(k, INO_ROOT, dh, 1, F_WRLCK), -ENOLCK); /* the kernel keeps those by itself */
        answer_init(k, &a);
        fs_releasedir(k->fs, INO_ROOT, dh, &a.reply);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(ranges_split_and_merge) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, TO_EOF), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 10, 19), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 30, 39), 0);
        ck_assert_uint_eq(usage(k).ranges, 4);
        struct fs_lock_range r = conflict(k, f, 2, F_RDLCK, 5, 100);
        ck_assert_int_eq(r.type, F_WRLCK);
        ck_assert_uint_eq(r.start, 0);
        ck_assert_uint_eq(r.end, 9);
        ck_assert_int_eq(r.pid, 100);
        ck_assert(is_free(k, f, 10, 19));
        r = conflict(k, f, 2, F_RDLCK, 10, 100);
        ck_assert_uint_eq(r.start, 20);
        ck_assert_uint_eq(r.end, 29);
        ck_assert_int_eq(conflict(k, f, 2, F_RDLCK, 30, 39).type, F_UNLCK);
        ck_assert_int_eq(conflict(k, f, 2, F_WRLCK, 30, 39).type, F_RDLCK);
        ck_assert_uint_eq(conflict(k, f, 2, F_RDLCK, 1000, 1000).end, TO_EOF);
        ck_assert_int_eq(conflict(k, f, 1, F_WRLCK, 0, TO_EOF).type, F_UNLCK); /* one's own is in nobody's way */
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 10, 39), 0);
        ck_assert_uint_eq(usage(k).ranges, 1);
        remote_unlock(k, f); /* of somebody else: nothing */
        ck_assert_uint_eq(usage(k).ranges, 1);
        do_release(k, f, fh);
        remote_lock(k, f);
        ck_assert_int_eq(conflict(k, f, 1, F_RDLCK, 0, 0).pid, 0); /* a process of another node has no number here */
        fake_free(k);
}
END_TEST

START_TEST(waits_until_the_grant_is_stable) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, true);
        lock_go(k, &b, f, fh, 2, F_WRLCK, 20, 29, true);
        ck_assert_uint_eq(usage(k).waits, 2);
        remote_unlock(k, f);
        ck_assert_uint_eq(usage(k).waits, 0);
        fs_locks_stable(k->fs, fake_seq(k) - 1);
        ck_assert(!answer_there(&a) && !answer_there(&b)); /* it may still be taken back */
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert_int_eq(b.kind, ANSWER_ERR);
        ck_assert_int_eq(b.error, 0);
        ck_assert_uint_eq(usage(k).ranges, 2);
        do_release(k, f, fh);
        ck_assert_uint_eq(usage(k).ranges, 0);
        fake_free(k);
}
END_TEST

START_TEST(interrupted_it_leaves_nothing) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a;
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, TO_EOF, true);
        fs_interrupt(k->fs, a.reply.unique);
        fake_advance(k, 50);
        ck_assert(!answer_there(&a)); /* a signal in passing is no error */
        fake_advance(k, 300);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, -EINTR);
        ck_assert_uint_eq(k->kinds[OP_WITHDRAW], 1);
        ck_assert_uint_eq(usage(k).waits, 0);
        remote_unlock(k, f);
        ck_assert_uint_eq(usage(k).ranges, 0);
        fs_locks_stable(k->fs, fake_seq(k));
        fs_interrupt(k->fs, a.reply.unique); /* too late: nobody */
        fake_advance(k, 1000);
        ck_assert_uint_eq(k->kinds[OP_WITHDRAW], 1);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

/* The interruption is under way when the lock is granted: then it is the caller's, who did not hear of a signal. */
START_TEST(a_grant_that_was_faster) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a;
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, TO_EOF, true);
        fake_all(k);
        fs_interrupt(k->fs, a.reply.unique);
        fake_advance(k, 400);
        ck_assert_uint_eq(k->kinds[OP_WITHDRAW], 1);
        remote_unlock(k, f);
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert(!answer_there(&a)); /* the withdrawal knows */
        fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert_uint_eq(usage(k).ranges, 1);
        do_release(k, f, fh);
        fake_all(k);
        ck_assert_uint_eq(usage(k).ranges, 0);
        fake_free(k);
}
END_TEST

/* Interrupted before it is known whether it waits: withdrawn once that is known. */
START_TEST(interrupted_on_its_way) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a;
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, TO_EOF, true);
        fs_interrupt(k->fs, a.reply.unique);
        fake_advance(k, 400);
        ck_assert_uint_eq(k->kinds[OP_WITHDRAW], 0);
        fake_apply(k);
        fake_answer(k);
        ck_assert_uint_eq(k->kinds[OP_WITHDRAW], 1);
        fake_all(k);
        ck_assert_int_eq(a.error, -EINTR);
        ck_assert_uint_eq(usage(k).waits, 0);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(closing_ends_what_its_owner_has) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), other = do_open(k, f, O_RDONLY);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(lock(k, f, fh, 2, F_WRLCK, 10, 19), 0);
        ck_assert_int_eq(flocked(k, f, fh, 3, F_WRLCK), 0);
        ck_assert_int_eq(close_by(k, f, other, 1), 0); /* any descriptor of the file will do: POSIX */
        ck_assert_uint_eq(usage(k).ranges, 1);
        ck_assert(is_free(k, f, 0, 9));
        ck_assert_int_eq(close_by(k, f, fh, 3), 0); /* of a copy: flock(2) is of the open file */
        ck_assert_uint_eq(usage(k).flocks, 1);
        ck_assert_int_eq(close_by(k, f, other, 4), 0);
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 1);
        do_release(k, f, other);
        ck_assert_uint_eq(usage(k).flocks, 1);
        do_release(k, f, fh); /* with it whatever was taken through it */
        ck_assert_uint_eq(usage(k).flocks, 0);
        ck_assert_uint_eq(usage(k).ranges, 0);
        fake_free(k);
}
END_TEST

START_TEST(flock_is_converted) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), other = do_open(k, f, O_RDONLY);
        ck_assert_int_eq(flocked(k, f, fh, 1, F_WRLCK), 0);
        ck_assert_int_eq(flocked(k, f, other, 2, F_RDLCK), -EAGAIN);
        ck_assert_int_eq(flocked(k, f, fh, 1, F_RDLCK), 0);
        ck_assert_int_eq(flocked(k, f, other, 2, F_RDLCK), 0);
        ck_assert_int_eq(flocked(k, f, fh, 1, F_WRLCK), -EAGAIN); /* and the old one is gone, as flock(2) says */
        ck_assert_int_eq(flocked(k, f, other, 2, F_WRLCK), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0); /* the other kind is another matter */
        do_release(k, f, fh);
        do_release(k, f, other);
        ck_assert_uint_eq(usage(k).flocks, 0);
        fake_free(k);
}
END_TEST

START_TEST(deadlocks_are_answered) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 0), 0);
        ck_assert_int_eq(lock(k, f, fh, 2, F_WRLCK, 1, 1), 0);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 1, 1, true);
        ck_assert(!answer_there(&a));
        lock_go(k, &b, f, fh, 2, F_WRLCK, 0, 0, true);
        ck_assert_int_eq(b.kind, ANSWER_ERR);
        ck_assert_int_eq(b.error, -EDEADLK);
        ck_assert_int_eq(lock(k, f, fh, 2, F_UNLCK, 0, TO_EOF), 0);
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(what_was_written_comes_before_the_unlock) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a;
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, TO_EOF), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "inside"), 0);
        lock_go(k, &a, f, fh, 1, F_UNLCK, 0, TO_EOF, false);
        ck_assert_uint_eq(fake_waiting(k), 1); /* until its answer, the write may need the lock back */
        fake_apply(k);
        ck_assert_uint_eq(fake_attr(k, f).size, 6);
        ck_assert(!is_free(k, f, 0, 0));
        fake_answer(k);
        fake_apply(k);
        ck_assert(is_free(k, f, 0, 0));
        ck_assert(!answer_there(&a));
        fake_all(k);
        ck_assert_int_eq(a.error, 0);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

/* Refused because of a lock that this node is giving back already: asked again. */
START_TEST(behind_its_own_unlock) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), other = do_open(k, f, O_RDWR);
        struct answer a;
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, TO_EOF), 0);
        lock_go(k, &a, f, other, 2, F_WRLCK, 5, 6, false);
        fake_apply(k); /* refused */
        do_release(k, f, fh);
        fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        do_release(k, f, other);
        fake_all(k);
        ck_assert_uint_eq(usage(k).ranges, 0);
        fake_free(k);
}
END_TEST

START_TEST(without_a_cluster) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        static const int refusals[] = {-EROFS, -EIO, -ENOSPC};
        for (size_t i = 0; i < ARRAY_LEN(refusals); i++) {
                k->refuse = refusals[i];
                ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), -ENOLCK); /* what fcntl(2) knows */
        }
        k->refuse = 0;
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

/* An unlock that was refused is made up for, when operations are taken again: the cluster has a lock of which nobody here knows. */
START_TEST(strays_go) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), kept = do_open(k, f, O_RDWR);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(lock(k, f, kept, 2, F_WRLCK, 20, 29), 0);
        k->refuse = -EROFS;
        k->not_writable = -EROFS;
        do_release(k, f, fh);
        ck_assert_uint_eq(usage(k).ranges, 2);
        fake_advance(k, 5000);
        ck_assert_uint_eq(k->kinds[OP_NOTHING], 0); /* later */
        k->refuse = k->not_writable = 0;
        fake_advance(k, 5000);
        ck_assert_uint_eq(k->kinds[OP_NOTHING], 1);
        ck_assert_uint_eq(usage(k).ranges, 1);
        ck_assert(is_free(k, f, 0, 9));
        ck_assert(!is_free(k, f, 20, 29));
        do_release(k, f, kept);
        fake_free(k);
}
END_TEST

START_TEST(a_refused_unlock_takes_effect_while_the_file_is_open) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 29), 0);
        ck_assert_int_eq(flocked(k, f, fh, 2, F_WRLCK), 0);
        k->refuse = k->not_writable = -EROFS;
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 10, 19), 0);
        ck_assert_int_eq(flocked(k, f, fh, 2, F_UNLCK), 0);
        k->refuse = k->not_writable = 0;
        fake_advance(k, 5000);
        ck_assert(is_free(k, f, 10, 19));
        ck_assert(!is_free(k, f, 9, 9));
        ck_assert(!is_free(k, f, 20, 20));
        ck_assert_int_eq(flocked(k, f, fh, 3, F_WRLCK), 0);
        fake_advance(k, 5000);
        ck_assert_uint_eq(k->kinds[OP_NOTHING], 1);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(a_stray_that_is_locked_again_stays) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 19), 0);
        k->refuse = -EROFS;
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, 19), 0);
        k->refuse = 0;
        k->mode = FAKE_BY_HAND;
        fake_advance(k, 5000);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, false); /* unanswered when strays are looked for */
        fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        k->mode = FAKE_AT_ONCE;
        fake_advance(k, 5000);
        ck_assert(!is_free(k, f, 9, 9));
        ck_assert(is_free(k, f, 10, 19));
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(a_stray_under_a_waiting_request_is_released_once) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 0, 19), 0);
        ck_assert_int_eq(remote(k, OP_LOCK, f, 50, 0, 0, 9).error, 0);
        k->refuse = -EROFS;
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, 19), 0);
        k->refuse = 0;
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, true);
        for (unsigned i = 0; i < 5; i++)
                fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_uint_eq(k->kinds[OP_NOTHING], 1);
        ck_assert_int_eq(remote(k, OP_LOCK, f, 50, LOCK_EXCLUSIVE, 0, 19).error, 0);
        remote_unlock(k, f);
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert(!is_free(k, f, 9, 9));
        ck_assert(is_free(k, f, 10, 19));
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(a_grant_ahead_of_a_strays_release_is_repeated) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(remote(k, OP_LOCK, f, 50, 0, 10, 19).error, 0);
        k->refuse = -EROFS;
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, 9), 0);
        k->refuse = 0;
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 19, true);
        k->mode = FAKE_BY_HAND;
        fake_advance(k, 5000);
        fake_apply(k);
        fake_answer(k); /* sends the release */
        remote_unlock(k, f);
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_int_eq(a.kind, ANSWER_NONE);
        fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert_uint_eq(conflict(k, f, 2, F_RDLCK, 0, 0).end, 19);
        fake_free(k);
}
END_TEST

/* For fake_other_history. */
static struct enc saved_locks(struct fake *k) {
        struct enc rest = {0};
        enc_init(&rest, STATE_REST_MAX);
        ck_assert_int_eq(state_rest_encode(shared_state_read(k->state), &rest), 0);
        shared_state_done_read(k->state);
        return rest;
}

START_TEST(a_lock_that_grew_in_a_lost_history_is_lost) {
        static const struct {
                struct fs_lock_range added;
                int error;
        } cases[] = {{{.type = F_RDLCK, .start = 0, .end = 19}, 0},      {{.type = F_WRLCK, .start = 10, .end = 19}, 0},
                     {{.type = F_WRLCK, .start = 9, .end = 9}, -EIO},    {{.type = F_WRLCK, .start = 20, .end = 20}, -EIO},
                     {{.type = F_RDLCK, .start = 0, .end = TO_EOF}, -EIO}};
        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                struct fake *k = fake_new(FAKE_AT_ONCE);
                uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
                ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 0, 9), 0);
                ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 10, 19), 0);
                ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 30, TO_EOF), 0);
                CLEANUP(enc_done) struct enc rest = saved_locks(k);
                ck_assert_int_eq(lock(k, f, fh, 1, cases[i].added.type, cases[i].added.start, cases[i].added.end), 0);
                fake_other_history(k, 1, UINT64_MAX, &rest);
                ck_assert_int_eq(do_text(k, f, fh, 0, "x"), cases[i].error);
                ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, TO_EOF), 0);
                ck_assert_int_eq(do_text(k, f, do_open(k, f, O_WRONLY), 0, "x"), 0);
                fake_free(k);
        }
}
END_TEST

START_TEST(a_write_under_a_lost_upgrade_is_not_sent) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
        ck_assert_int_eq(flocked(k, f, fh, 1, F_RDLCK), 0);
        CLEANUP(enc_done) struct enc rest = saved_locks(k);
        ck_assert_int_eq(flocked(k, f, fh, 1, F_WRLCK), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), 0);
        fake_other_history(k, 1, UINT64_MAX, &rest);
        ck_assert_int_eq(close_by(k, f, fh, 2), -EIO);
        fake_free(k);
}
END_TEST

START_TEST(a_downgrade_in_the_new_history_is_no_loss) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 0, 9), 0);
        CLEANUP(enc_done) struct enc rest = saved_locks(k);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        k->mode = FAKE_BY_HAND;
        lock_go(k, &a, f, fh, 1, F_RDLCK, 0, 9, false);
        fake_other_history(k, 1, UINT64_MAX, &rest);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), 0);
        fake_all(k);
        fake_free(k);
}
END_TEST

START_TEST(another_range_does_not_grant_a_lost_wait) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(remote(k, OP_LOCK, f, 50, LOCK_EXCLUSIVE, 10, 19).error, 0);
        CLEANUP(enc_done) struct enc rest = saved_locks(k);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 10, 19, true);
        fake_other_history(k, 1, UINT64_MAX, &rest);
        fs_locks_stable(k->fs, 1000);
        ck_assert_int_eq(a.kind, ANSWER_NONE);
        ck_assert_uint_eq(usage(k).waits, 1);
        remote_unlock(k, f);
        fs_locks_stable(k->fs, 1000);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        fake_free(k);
}
END_TEST

START_TEST(an_unlock_in_a_lost_history_is_repeated) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(flocked(k, f, fh, 2, F_WRLCK), 0);
        CLEANUP(enc_done) struct enc rest = saved_locks(k);
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, 9), 0);
        fake_other_history(k, 1, UINT64_MAX, &rest);
        ck_assert(!is_free(k, f, 0, 9));
        fs_locks_stable(k->fs, 1000);
        ck_assert(is_free(k, f, 0, 9));
        ck_assert_int_eq(flocked(k, f, fh, 3, F_WRLCK), -EAGAIN);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

static void member_gone(struct fake *k) {
        struct op op = {.kind = OP_MEMBER_GONE};
        op.member_gone.node = 1;
        op.member_gone.incarnation = 1;
        op.member_gone.epoch = 1;
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}

static void lose_to_another_node(struct fake *k, uint64_t ino) {
        member_gone(k);
        remote_lock(k, ino);
        remote_unlock(k, ino);
        ck_assert_int_eq(remote(k, OP_LOCK, ino, 50, LOCK_EXCLUSIVE | LOCK_WHOLE, 0, UINT64_MAX).error, 0);
        ck_assert_int_eq(remote(k, OP_UNLOCK, ino, 50, LOCK_WHOLE, 0, UINT64_MAX).error, 0);
}

/* Others thought that this node was gone. Nobody writes under a lock that he does not have any more, until he knows. */
START_TEST(lost_locks) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), other = do_open(k, f, O_RDWR);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(lock(k, f, other, 2, F_WRLCK, 10, 19), 0);
        ck_assert_int_eq(lock(k, f, other, 2, F_UNLCK, 10, 19), 0); /* has none when it happens */
        lose_to_another_node(k, f);
        ck_assert_uint_eq(usage(k).ranges, 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), -EIO);
        ck_assert_int_eq(do_text(k, f, other, 0, "x"), -EIO); /* the same process */
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 0, TO_EOF), 0); /* now he does */
        ck_assert_int_eq(do_text(k, f, other, 0, "x"), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(flocked(k, f, other, 3, F_WRLCK), 0);
        lose_to_another_node(k, f);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), -EIO);
        ck_assert_int_eq(do_text(k, f, other, 0, "x"), -EIO);
        ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 0, 0), 0);
        ck_assert_int_eq(flocked(k, f, other, 3, F_RDLCK), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), -EIO); /* bytes 1 to 9 are still lost */
        ck_assert_int_eq(lock(k, f, fh, 1, F_RDLCK, 1, 9), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), 0);
        ck_assert_int_eq(do_text(k, f, other, 0, "x"), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_WRLCK, 0, 9), 0);
        ck_assert_int_eq(lock(k, f, fh, 1, F_UNLCK, 5, 9), 0); /* the rest can still be lost */
        lose_to_another_node(k, f);
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), -EIO);
        do_release(k, f, fh);
        do_release(k, f, other);
        fake_free(k);
}
END_TEST

/* A wait that went with it is a wish all the same: it is sent again. */
START_TEST(lost_waits) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, true);
        lock_go(k, &b, f, fh, 2, F_RDLCK, 20, 29, true);
        fs_interrupt(k->fs, b.reply.unique);
        member_gone(k);
        ck_assert_uint_eq(usage(k).waits, 0);
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_uint_eq(usage(k).waits, 2);
        ck_assert_uint_eq(k->kinds[OP_LOCK], 4);
        fake_advance(k, 1000);
        ck_assert_int_eq(b.error, -EINTR);
        ck_assert_uint_eq(usage(k).waits, 1);
        remote_unlock(k, f);
        fs_locks_stable(k->fs, fake_seq(k));
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

/* Granted before its own request was answered, and lost in the history that was taken over meanwhile: nobody is told that he has it. */
START_TEST(granted_on_its_way_in_a_lost_history) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
        remote_lock(k, f);
        k->mode = FAKE_BY_HAND;
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, true);
        fake_apply(k);       /* waits in the line */
        remote_unlock(k, f); /* granted, and not yet known to be stable */
        ck_assert_uint_eq(usage(k).waits, 0);
        fake_other_history(k, 1, UINT64_MAX, NULL);
        fake_answer(k);
        fs_locks_stable(k->fs, 1000);
        ck_assert_int_eq(a.kind, ANSWER_NONE);
        ck_assert_uint_eq(k->kinds[OP_LOCK], 2); /* the wish is sent again */
        fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert_uint_eq(usage(k).ranges, 1);
        fake_free(k);
}
END_TEST

/* Lost with this node in a history that is lost itself, before that could be settled: in the other it still stands in the line, and is not
 * sent again. */
START_TEST(lost_in_a_lost_history) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a;
        uint64_t fh, f = do_create(k, INO_ROOT, "0", 0600, &fh);
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, true);
        CLEANUP(enc_done) struct enc rest = {0};
        enc_init(&rest, STATE_REST_MAX);
        const struct state *s = shared_state_read(k->state);
        ck_assert_int_eq(state_rest_encode(s, &rest), 0);
        shared_state_done_read(k->state);
        member_gone(k);
        ck_assert_uint_eq(usage(k).waits, 0);
        fake_other_history(k, 1, UINT64_MAX, &rest);
        fs_locks_stable(k->fs, 1000);
        ck_assert_uint_eq(k->kinds[OP_LOCK], 1);
        ck_assert_uint_eq(usage(k).waits, 1);
        remote_unlock(k, f);
        fs_locks_stable(k->fs, 1000);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert_uint_eq(usage(k).ranges, 1);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(the_end_interrupts) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        remote_lock(k, f);
        lock_go(k, &a, f, fh, 1, F_WRLCK, 0, 9, true);
        lock_go(k, &b, f, fh, 2, F_WRLCK, 0, 9, true);
        fake_free(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, -EINTR);
        ck_assert_int_eq(b.kind, ANSWER_ERR);
        ck_assert_int_eq(b.error, -EINTR);
}
END_TEST

static Suite *suite_locks(void) {
        const TTest *const tests[] = {granted_or_refused,
                                      ranges_split_and_merge,
                                      waits_until_the_grant_is_stable,
                                      interrupted_it_leaves_nothing,
                                      a_grant_that_was_faster,
                                      interrupted_on_its_way,
                                      closing_ends_what_its_owner_has,
                                      flock_is_converted,
                                      deadlocks_are_answered,
                                      what_was_written_comes_before_the_unlock,
                                      behind_its_own_unlock,
                                      without_a_cluster,
                                      strays_go,
                                      a_refused_unlock_takes_effect_while_the_file_is_open,
                                      a_stray_that_is_locked_again_stays,
                                      a_stray_under_a_waiting_request_is_released_once,
                                      a_grant_ahead_of_a_strays_release_is_repeated,
                                      a_lock_that_grew_in_a_lost_history_is_lost,
                                      a_write_under_a_lost_upgrade_is_not_sent,
                                      a_downgrade_in_the_new_history_is_no_loss,
                                      another_range_does_not_grant_a_lost_wait,
                                      an_unlock_in_a_lost_history_is_repeated,
                                      lost_locks,
                                      lost_waits,
                                      granted_on_its_way_in_a_lost_history,
                                      lost_in_a_lost_history,
                                      the_end_interrupts};
        return suite_of("locks", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_locks)
