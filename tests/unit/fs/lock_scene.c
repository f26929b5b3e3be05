/* lock_scene.c: see lock_scene.h. */
#include "lock_scene.h"

#include "core/feature.h"

const struct fs_caller child = {.pid = 111};
const struct fs_caller stranger = {.pid = 200};

static struct fs_process process(int32_t pid) {
        if (pid == 110 || pid == 111)
                return (struct fs_process){.id = 110, .parent = 100};
        return (struct fs_process){.id = pid, .parent = 1};
}

bool is_threaded;

static bool has_threads(int32_t pid) {
        (void)pid;
        return is_threaded;
}

static void with_processes(struct fs_config *c) {
        is_threaded = false;
        c->backend.has_threads = has_threads;
        c->backend.process = process;
}

int finish(struct fake *k, struct answer *a) {
        fake_all(k);
        ck_assert(answer_there(a));
        return a->kind == ANSWER_ERR ? a->error : 0;
}

uint64_t open_as(const struct scene *s, const struct fs_caller *c, uint64_t ino) {
        struct answer a;

        answer_init(s->k, &a);
        fs_open(s->k->fs, c, ino, O_RDWR, false, &a.reply);
        ck_assert_int_eq(finish(s->k, &a), 0);
        return a.open.fh;
}

int flock_as(const struct scene *s, uint64_t fh, uint32_t type) {
        struct answer a;

        answer_init(s->k, &a);
        fs_flock(s->k->fs, &root_caller, s->lock, fh, fh, type, false, &a.reply);
        return finish(s->k, &a);
}

int lock_range_as(const struct scene *s, const struct fs_caller *c, uint64_t ino, uint64_t fh,
                  uint32_t type, uint64_t start, uint64_t end) {
        struct fs_lock_range range = {.start = start, .end = end, .type = type};
        struct answer a;

        answer_init(s->k, &a);
        fs_setlk(s->k->fs, c, ino, fh, fh, &range, false, &a.reply);
        return finish(s->k, &a);
}

int lock_range(const struct scene *s, uint32_t type, uint64_t start, uint64_t end) {
        return lock_range_as(s, &root_caller, s->data, s->data_fh, type, start, end);
}

int write_as(const struct scene *s, const struct fs_caller *c, uint64_t fh, const char *text) {
        struct answer a;

        answer_init(s->k, &a);
        fs_write(s->k->fs, c, s->data, fh, 0, text, strlen(text), 0, false, false, &a.reply);
        return a.kind == ANSWER_ERR ? a.error : 0;
}

int mkdir_as(const struct scene *s, const struct fs_caller *c, const char *name) {
        struct answer a;

        answer_init(s->k, &a);
        fs_mkdir(s->k->fs, c, INO_ROOT, name, 0700, &a.reply);
        return finish(s->k, &a);
}

void exclude_node(struct fake *k) {
        struct op op = {.kind = OP_MEMBER_GONE,
                        .member_gone = {.node = 1, .incarnation = 1, .epoch = 1}};

        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}

void lock_elsewhere(struct fake *k, uint64_t ino, uint32_t flags, uint64_t start, uint64_t end) {
        struct op op = {
                .kind = OP_LOCK,
                .lock = {.ino = ino, .owner = 50, .flags = flags, .start = start, .end = end}};

        ck_assert_int_eq(fake_remote(k, &op).error, 0);
        op.kind = OP_UNLOCK;
        op.lock.flags &= LOCK_WHOLE;
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}

void contest_file(struct fake *k, uint64_t ino) {
        lock_elsewhere(k, ino, LOCK_EXCLUSIVE, 0, TO_EOF);
        lock_elsewhere(k, ino, LOCK_EXCLUSIVE | LOCK_WHOLE, 0, UINT64_MAX);
}

void lose_locks(const struct scene *s) {
        exclude_node(s->k);
        contest_file(s->k, s->lock);
        contest_file(s->k, s->data);
}

void expect_data(const struct scene *s, const char *text) {
        char in_tree[32];

        fake_content(s->k, s->data, in_tree, sizeof(in_tree));
        ck_assert_str_eq(in_tree, text);
        ck_assert_str_eq(do_read_text(s->k, s->data, s->data_fh), text);
}

static struct scene scene_with(void (*configure)(struct fs_config *c)) {
        struct scene s = {.k = fake_new(FAKE_AT_ONCE)};

        fake_fs_config(s.k, configure);
        s.lock = do_create(s.k, INO_ROOT, "lock", 0600, &s.lock_fh);
        s.data = do_create(s.k, INO_ROOT, "data", 0600, &s.data_fh);
        ck_assert_int_eq(write_as(&s, &stranger, s.data_fh, "old"), 0);
        ck_assert_int_eq(do_flush(s.k, s.data, s.data_fh), 0);
        ck_assert_int_eq(flock_as(&s, s.lock_fh, F_WRLCK), 0);
        return s;
}

struct scene scene_new(void) {
        return scene_with(with_processes);
}

static void in_cluster(struct fs_config *c) {
        with_processes(c);
        c->clustered = true;
}

struct scene scene_in_cluster(void) {
        return scene_with(in_cluster);
}
