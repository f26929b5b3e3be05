/* target_state.c: see target_state.h.
 *
 * A turn writes one record, with the new listing and what it replaces. The record is `prepared.2`
 * until it and the contents are flushed, `pending.2` while the targets change and the service is
 * tested, and `installed.2` after that. The first rename is not flushed, so an intact `prepared.2`
 * counts as pending, and only a damaged one shows that nothing has happened yet.
 *
 * Freeing an inode adds a dozen blocks to a journal commit. So a small turn leaves the former
 * contents, and the former record under a second name, to the next turn, which changes those blocks
 * anyway. The empty file `sweep` makes one turn remove them at once.
 *
 * A long listing is stored among the contents, and the record holds what differs from it.
 *
 * Version 1, which 0.4.0 wrote, has other names. Its records are removed when a turn migrates them.
 * Any that exist are therefore the newer ones. */
#include "target_state.h"

#include "base/io.h"
#include "rollout/target.h"
#include "rollout/target_disk.h"
#include "rollout/target_memory.h"
#include "target_contents.h"

#include <sys/file.h>
#include <unistd.h>

#define INSTALLED "installed.2"
#define PENDING   "pending.2"
#define PREPARED  "prepared.2"
#define PREVIOUS  "previous.2"
#define TURN_LOCK "turn.lock"
#define SWEEP     "sweep"

#define POLL_MS    50UL
#define SMALL_TURN 8 /* entries of `found` */

enum { OLD_PENDING, OLD_INSTALLED, OLD_GOOD, OLD_RECORDS }; /* in the order of their removal */
static const char *const old_names[OLD_RECORDS] = {"pending", "installed", "good"};

/* A POSIX lock, because children must not inherit it. Closing any descriptor of the file would
 * release it, so this process does not open the file again. */
static int turn_fd = -1;
static char *turn_directory;
static char *supposed_forgotten; /* a directory of records */

char *target_state_directory(const char *service) {
        const char *custom = getenv("COTERIE_SERVICES_DIR");
        g_autofree char *path =
                custom && custom[0]
                        ? g_build_filename(custom, ".state", g_get_host_name(), service, NULL)
                        : g_build_filename("/var/lib/coterie-service", service, NULL);
        cleanup_free char *resolved = NULL;
        char why[RESOLVE_WHY];

        (void)resolve_path(path, (struct resolve_options){.missing = true}, &resolved, why);
        return g_canonicalize_filename(resolved ?: path, NULL); /* its use reports an error */
}

static char *state_file_path(const struct target_state *s, const char *name) {
        return g_build_filename(s->directory, name, NULL);
}

static void forget_turn(struct target_state *s) {
        g_clear_pointer(&s->pending, g_tree_unref);
        g_clear_pointer(&s->found, g_tree_unref);
        s->lost_turn = s->is_running = false;
        s->turn_name = NULL;
}

static void forget(struct target_state *s) {
        forget_turn(s);
        g_clear_pointer(&s->installed, g_tree_unref);
        g_clear_pointer(&s->damage, g_free);
        s->is_version_1 = false;
}

void target_state_done(struct target_state *s) {
        forget(s);
        g_clear_pointer(&s->unflushed, g_ptr_array_unref);
        cleanup_fdp_(&s->lock);
        g_free(s->directory);
        g_free(s->contents);
}

/* --- locks */

static bool is_in_turn(const struct target_state *s) {
        g_autofree char *path = state_file_path(s, TURN_LOCK);
        struct flock probe = {.l_type = F_WRLCK};

        if (g_strcmp0(turn_directory, s->directory) == 0)
                return true;
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);
        return fd >= 0 && fcntl(fd, F_GETLK, &probe) == 0 && probe.l_type != F_UNLCK;
}

void target_state_leave_turn(void) {
        if (turn_fd >= 0)
                (void)close(steal_fd(&turn_fd)); /* nothing was written */
        g_clear_pointer(&turn_directory, g_free);
}

errint_t target_state_enter_turn(const char *directory) {
        g_autofree char *path = g_build_filename(directory, TURN_LOCK, NULL);

        if (g_strcmp0(turn_directory, directory) == 0 || !disk_stat(directory).stx_mode)
                return 0;
        target_state_leave_turn();
        cleanup_fd int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (fd < 0 || fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) < 0)
                return -errno;
        turn_fd = steal_fd(&fd);
        turn_directory = g_strdup(directory);
        return 0;
}

/* It polls, since each attempt calls the function of target_on_progress. */
char *target_state_await_turn(const char *service) {
        g_autofree char *directory = target_state_directory(service);
        errint_t r = 0;

        while ((r = target_state_enter_turn(directory)) == -EAGAIN)
                g_usleep(POLL_MS * 1000);
        return disk_problem(directory, r);
}

bool target_state_is_being_written(const struct target_state *s) {
        g_autofree char *path = state_file_path(s, "../.lock");
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);

        return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) < 0;
}

/* --- reading */

static errint_t read_base(const struct target_state *s, const struct target_digest *digest,
                          GTree **ret) {
        CLEANUP(blob_unrefp) struct blob *stored = NULL;
        TARGET_RECORD(base);

        if (target_digest_equal(digest, &(struct target_digest){0})) {
                *ret = target_files_new();
                return 0;
        }
        errint_t r = contents_read(s->contents, digest, &stored);
        if (r < 0)
                return r;
        const size_t n = (size_t)blob_size(stored);
        g_autofree char *bytes = g_malloc(n);
        r = target_record_decode(bytes, blob_read(stored, 0, bytes, n), &base);
        if (r == 0)
                *ret = g_steal_pointer(&base.files);
        return r;
}

static errint_t read_record(const struct target_state *s, const char *name,
                            struct target_record *ret) {
        g_autofree char *path = state_file_path(s, name);
        cleanup_free char *bytes = NULL;
        GTree *files = NULL;
        size_t n = 0;
        cleanup_fd int fd = mounted_open_quietly(path);
        errint_t r = fd < 0 ? fd : io_read_fd(fd, TARGET_BYTES_MAX, &bytes, &n);

        r = r ?: target_record_decode(bytes, n, ret);
        r = r ?: read_base(s, &ret->base, &files);
        if (r < 0) {
                target_record_done(ret);
                return r == -EIO ? -EBADMSG : r;
        }
        target_record_apply(files, ret->files);
        g_tree_unref(ret->files);
        ret->files = files;
        return 0;
}

/* Returns whether the record exists. Damage is noted, and other errors are problems. */
static bool load_record(struct target_state *s, const char *name, struct target_record *ret,
                        char **problem) {
        g_autofree char *path = state_file_path(s, name);
        const errint_t r = read_record(s, name, ret);

        if (r == -EBADMSG && !s->damage && strcmp(name, PREPARED) != 0)
                s->damage = disk_refusal(path,
                                         "it is damaged; the next successful rollout replaces it");
        else if (r == -ENOTSUP && !*problem)
                *problem = disk_refusal(path, "a newer Coterie wrote it; upgrade, or remove it");
        else if (r == -EACCES && s->lock < 0 && !s->damage) /* a user's check goes on without */
                s->damage = disk_problem(path, r);
        else if (r != -ENOENT && r != -EBADMSG && (r != -EACCES || s->lock >= 0) && !*problem)
                *problem = disk_problem(path, r);
        return r != -ENOENT && r != -EACCES;
}

/* In version 1, `good` also has the local files that `later` has replaced; they have no source. */
static void add_old_turn(struct target_state *s, GTree *good, GTree *later) {
        FOR_FILES (f, later) {
                const struct target_file *was = g_tree_lookup(good, f->path);
                const bool same = target_file_same(was, f);
                if (same && g_tree_lookup(s->pending, f->path))
                        continue;
                (void)target_files_put(s->pending, f);
                if (!same)
                        target_files_put(s->found, was ?: &(struct target_file){.path = f->path})
                                ->found = TARGET_REPLACED;
        }
        FOR_FILES (f, s->installed)
                if (!g_tree_lookup(later, f->path))
                        target_files_put(s->found, f)->found = TARGET_REPLACED;
}

/* If `good` or `installed` is damaged, the other one serves for it. */
static void convert_old(struct target_state *s, const struct target_record old[OLD_RECORDS],
                        bool interrupted) {
        GTree *good = old[OLD_GOOD].files ?: old[OLD_INSTALLED].files;

        if (!good)
                return;
        FOR_FILES (f, good)
                if (f->source[0])
                        (void)target_files_put(s->installed, f);
        s->pending = target_files_new();
        s->found = target_files_new();
        for (int i = OLD_INSTALLED; i >= OLD_PENDING; i--)
                if (old[i].files)
                        add_old_turn(s, good, old[i].files);
        if (!interrupted && g_tree_nnodes(s->found) == 0) {
                forget_turn(s);
                return;
        }
        FOR_FILES (f, good)
                if (S_ISDIR(f->node.mode) && !g_tree_lookup(s->found, f->path))
                        target_files_put(s->found, f)->found = TARGET_ABOVE;
        s->is_running = !interrupted; /* version 1 does not say whether its turn has ended */
}

static char *load_old(struct target_state *s) {
        struct target_record old[OLD_RECORDS] = {0};
        bool exists[OLD_RECORDS];
        char *problem = NULL;

        for (int i = 0; i < OLD_RECORDS; i++)
                s->is_version_1 |= exists[i] = load_record(s, old_names[i], &old[i], &problem);
        convert_old(s, old, exists[OLD_PENDING]);
        for (int i = 0; i < OLD_RECORDS; i++)
                target_record_done(&old[i]);
        return problem;
}

static char *load(struct target_state *s) {
        TARGET_RECORD(installed);
        TARGET_RECORD(turn);

        forget(s);
        s->base = (struct target_digest){0};
        s->installed = target_files_new();
        if (g_strcmp0(supposed_forgotten, s->directory) == 0)
                return NULL;
        char *problem = load_old(s);
        if (s->is_version_1)
                return problem;
        /* In the order of the renames, so that a reader without the lock misses no record. */
        if (load_record(s, PREPARED, &turn, &problem))
                s->turn_name = PREPARED;
        else if (load_record(s, PENDING, &turn, &problem))
                s->turn_name = PENDING;
        s->is_running = s->turn_name && is_in_turn(s);
        s->lost_turn = g_strcmp0(s->turn_name, PENDING) == 0 && !turn.files;
        s->pending = g_steal_pointer(&turn.files);
        s->found = g_steal_pointer(&turn.found);
        s->pending_base = turn.base;
        (void)load_record(s, INSTALLED, &installed, &problem);
        if (installed.files) {
                g_tree_unref(s->installed);
                s->installed = g_steal_pointer(&installed.files);
                s->base = installed.base;
        }
        return problem;
}

static void name_state(struct target_state *s, const char *service) {
        s->directory = target_state_directory(service);
        s->contents = contents_directory(service);
        s->unflushed = g_ptr_array_new_with_free_func(g_free);
}

char *target_state_read(struct target_state *s, const char *service) {
        name_state(s, service);
        char *problem = load(s);

        /* A writer may just have ended its turn, or replaced a base. */
        if (!problem && (s->damage || (s->turn_name && !s->is_running)))
                problem = load(s);
        return problem;
}

char *target_state_lock(struct target_state *s, const char *service) {
        name_state(s, service);
        g_autofree char *lock = state_file_path(s, "../.lock");

        if (((s->lock = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0 ||
             TEMP_FAILURE_RETRY(flock(s->lock, LOCK_EX)) < 0) &&
            errno != ENOENT)
                return disk_problem(s->directory, -errno);
        return load(s);
}

GTree *target_state_current(const struct target_state *s) {
        return s->pending && s->is_running ? s->pending : s->installed;
}

bool target_state_is_up_to_date(const struct target_state *s, GTree *files) {
        g_autoptr(GTree) difference = target_record_difference(s->installed, files);

        FOR_FILES (f, files)
                if (target_file_has_bytes(f) && f->node.content)
                        return false;
        return g_tree_nnodes(difference) == 0 && !s->damage && !s->is_version_1;
}

/* --- writing */

static errint_t remove_record(const struct target_state *s, const char *name) {
        g_autofree char *path = state_file_path(s, name);

        return disk_remove(path);
}

static errint_t rename_record(const struct target_state *s, const char *from, const char *to) {
        g_autofree char *a = state_file_path(s, from), *b = state_file_path(s, to);

        return disk_rename(a, b, 0);
}

static errint_t encode(const struct target_record *record, struct blob **ret) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, LIMIT_FILE_SIZE_MAX);
        target_record_encode(record, &e);
        return e.err ? -EFBIG : blob_from_bytes(e.data, e.len, ret);
}

static char *write_base(struct target_state *s, GTree *files, struct target_digest *ret) {
        CLEANUP(blob_unrefp) struct blob *bytes = NULL;
        const errint_t r = encode(&(struct target_record){.files = files}, &bytes);

        *ret = target_digest_of(bytes);
        return disk_problem(s->directory, r) ?: contents_add(s->contents, ret, bytes, s->unflushed);
}

/* Each turn writes the difference again, so the sum is least if that grows to about the square root
 * of twice the whole. A short record fits into one block anyway. */
static bool needs_new_base(GTree *difference, GTree *files) {
        const int64_t n = g_tree_nnodes(difference);

        return n > 32 && n * n > 2 * (int64_t)g_tree_nnodes(files);
}

static char *write_prepared(struct target_state *s, GTree *files, GTree *found) {
        struct txn_node node = {.mode = S_IFREG | 0600, .uid = geteuid(), .gid = getegid()};
        g_autoptr(GTree) base = NULL;
        TARGET_RECORD(record);
        char *problem = disk_problem(s->contents, read_base(s, &s->base, &base));

        FOR_FILES (f, files)
                problem = problem
                                  ?: contents_add(s->contents, &f->digest, f->node.content,
                                                  s->unflushed);
        if (problem)
                return problem;
        record = (struct target_record){.base = s->base,
                                        .files = target_record_difference(base, files),
                                        .found = found ? g_tree_ref(found) : NULL};
        if (needs_new_base(record.files, files)) {
                g_tree_remove_all(record.files);
                problem = write_base(s, files, &record.base);
        }
        s->pending_base = record.base;
        char *path = state_file_path(s, PREPARED);
        g_ptr_array_add(s->unflushed, path);
        problem = problem
                          ?: disk_problem(path, encode(&record, &node.content)
                                                        ?: disk_remove(path)
                                                           ?: disk_write(path, &node));
        blob_unref(node.content);
        return problem;
}

static char *flush(struct target_state *s) {
        const errint_t r = disk_flush_all(s->unflushed);

        g_ptr_array_set_size(s->unflushed, 0);
        return disk_problem(s->directory, r ?: disk_flush(s->contents) ?: disk_flush(s->directory));
}

static char *migrate(struct target_state *s) {
        char *problem = write_prepared(s, s->installed, NULL) ?: flush(s);

        if (problem)
                return problem;
        errint_t r = remove_record(s, PENDING) ?: rename_record(s, PREPARED, INSTALLED);
        r = r ?: disk_flush(s->directory);
        for (int i = 0; r == 0 && i < OLD_RECORDS; i++)
                r = remove_record(s, old_names[i]);
        return disk_problem(s->directory, r ?: disk_flush(s->directory)) ?: load(s);
}

/* The entry gets the digest of what is read, since the file may have changed after the listing. */
static char *store_found(struct target_state *s, struct target_file *f) {
        DISK_STATE(local);

        if (!target_file_has_bytes(f) || contents_have(s->contents, &f->digest))
                return NULL;
        const errint_t r = disk_read(f->path, &local);
        if ((local.node.mode ^ f->node.mode) & S_IFMT)
                return disk_problem(f->path, r ?: INODE_REPLACED);
        f->digest = target_digest_of(local.node.content);
        return contents_add(s->contents, &f->digest, local.node.content, s->unflushed);
}

/* Both steps only save writes, so a failure does not matter. */
static void keep_previous(const struct target_state *s) {
        g_autofree char *installed = state_file_path(s, INSTALLED),
                        *previous = state_file_path(s, PREVIOUS);

        (void)(disk_remove(previous) ?: disk_link(installed, previous));
}

/* An open turn has removed all that it does not need. */
char *target_state_sweep(struct target_state *s) {
        const struct txn_node empty = {.mode = S_IFREG | 0600, .uid = geteuid(), .gid = getegid()};
        g_autofree char *marker = state_file_path(s, SWEEP);
        errint_t r = 0;

        if (!disk_stat(s->contents).stx_mode)
                return NULL;
        if (!s->turn_name && !s->is_version_1)
                r = contents_keep(s->contents, s->installed, &s->base)
                            ?: remove_record(s, PREVIOUS) ?: disk_flush(s->contents);
        if (r == 0 && !disk_stat(marker).stx_mode)
                r = disk_write(marker, &empty) ?: disk_flush(s->directory);
        return disk_problem(s->directory, r);
}

char *target_state_prepare(struct target_state *s, GTree *files, GTree *found) {
        /* This includes what a killed process has left, which may not be flushed. */
        (void)contents_keep(s->contents, s->installed, &s->base); /* else the next time */
        char *problem = s->is_version_1 ? migrate(s) : NULL;

        FOR_FILES (f, found)
                problem = problem ?: store_found(s, g_tree_lookup(found, f->path));
        keep_previous(s);
        s->turn_name = PREPARED;
        problem = problem ?: write_prepared(s, files, found);
        if (!problem) {
                s->pending = g_tree_ref(files);
                s->found = g_tree_ref(found);
        }
        return problem;
}

char *target_state_begin(struct target_state *s) {
        char *problem = flush(s) ?: disk_problem(s->directory, rename_record(s, PREPARED, PENDING));

        if (!problem)
                s->turn_name = PENDING;
        return problem;
}

/* What cannot be removed is left to the next turn. */
static void remove_replaced(const struct target_state *s) {
        g_autofree char *marker = state_file_path(s, SWEEP);

        if (disk_stat(marker).stx_mode)
                (void)(contents_keep(s->contents, s->pending, &s->pending_base)
                               ?: remove_record(s, PREVIOUS)
                                  ?: disk_flush(s->contents) ?: disk_remove(marker));
        else if (g_tree_nnodes(s->found) > SMALL_TURN)
                (void)contents_keep(s->contents, s->pending, &s->pending_base);
}

char *target_state_confirm(struct target_state *s) {
        if (!s->turn_name)
                return NULL;
        if (!s->pending)
                return g_strdup(s->damage ?: "the record of the turn is damaged");
        errint_t r = rename_record(s, s->turn_name, INSTALLED);
        if (r == 0 && (r = disk_flush(s->directory)) == 0)
                remove_replaced(s);
        return disk_problem(s->directory, r);
}

int64_t target_confirmed_us(const char *service) {
        g_autofree char *directory = target_state_directory(service);
        g_autofree char *record = g_build_filename(directory, INSTALLED, NULL);

        return disk_ctime_us(record);
}

int64_t target_turn_ended_us(const char *service) {
        g_autofree char *directory = target_state_directory(service);
        g_autofree char *lock = g_build_filename(directory, TURN_LOCK, NULL);

        return disk_ctime_us(lock);
}

void target_note_turn_end(const char *service) {
        g_autofree char *directory = target_state_directory(service);
        g_autofree char *lock = g_build_filename(directory, TURN_LOCK, NULL);

        (void)utimensat(AT_FDCWD, lock, NULL, 0); /* a service without targets has none */
}

/* Without `installed`, version 1 takes `good` for it. */
static errint_t abandon_old(const struct target_state *s) {
        TARGET_RECORD(good);
        const errint_t r = read_record(s, old_names[OLD_GOOD], &good) == 0
                                   ? remove_record(s, old_names[OLD_INSTALLED])
                                   : 0;

        return r ?: remove_record(s, old_names[OLD_PENDING]);
}

char *target_state_abandon(struct target_state *s) {
        if (!s->turn_name && !s->pending)
                return NULL;
        errint_t r = s->is_version_1 ? abandon_old(s) : remove_record(s, s->turn_name);
        char *problem = disk_problem(s->directory, r ?: disk_flush(s->directory)) ?: load(s);
        g_ptr_array_set_size(s->unflushed, 0);
        if (!problem)
                (void)contents_keep(s->contents, s->installed, &s->base); /* likewise */
        return problem;
}

char *target_state_remove(const char *service) {
        TARGET_STATE(s);

        g_free(target_state_lock(&s, service)); /* they need not be readable */
        errint_t r = remove_record(&s, PREPARED) ?: remove_record(&s, PENDING);
        for (int i = 0; r == 0 && i < OLD_RECORDS; i++)
                r = remove_record(&s, old_names[i]);
        return disk_problem(s.directory, r ?: remove_record(&s, INSTALLED) ?: disk_flush(s.directory));
}

void target_suppose_forgotten(const char *service) {
        supposed_forgotten = target_state_directory(service);
}
