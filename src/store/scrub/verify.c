/* verify.c: finds out whether the next start would get back what the running store has written.
 *
 * The files are loaded and replayed by the code of a start, into a second state. That shares the
 * contents of the first, so it costs only the memory of the metadata. Operations are appended
 * meanwhile, which does no harm: replay has to reach those that were written at the beginning. A
 * write to the database voids the result, as it frees log and extents for reuse. */
#include "base/failpoint.h"
#include "base/hold.h"
#include "content/content_move.h"
#include "file_watch.h"
#include "history/repair/history_probe.h"
#include "history/repair/history_scan.h"
#include "home/home_move.h"
#include "home/home_spare.h"
#include "oplog/oplog_move.h"
#include "scrub_disk.h"
#include "store/files.h"
#include "store_private.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void store_enable_repair(struct store *base, const struct store_memory_access *memory, bool watch) {
        struct sqlite_store *s = STORE_OF(base);

        PRE(!s->scrub && !s->read_only);
        s->scrub = NEW(struct scrub_state);
        (void)pthread_mutex_init(&s->scrub->checking, NULL);
        (void)pthread_mutex_init(&s->scrub->erasing, NULL);
        s->scrub->memory = *memory;
        s->scrub->watch = watch ? file_watch_new(s->path) : NULL;
}

void scrub_state_free(struct scrub_state *x) {
        if (!x)
                return;
        erasure_draft_free(x->draft);
        file_watch_free(x->watch);
        (void)pthread_mutex_destroy(&x->checking);
        (void)pthread_mutex_destroy(&x->erasing);
        free(x);
}

void store_set_damaged(struct sqlite_store *s, const char *format, ...) {
        va_list args;

        HOLD(&s->lock);
        va_start(args, format);
        if (!s->scrub->damage[0])
                (void)vsnprintf(s->scrub->damage, STORE_DAMAGE_MAX, format, args); /* may be cut */
        va_end(args);
        if (s->trouble == 0)
                s->trouble = -ESTALE;
}

bool store_is_damaged(struct store *base, char ret_damage[STORE_DAMAGE_MAX]) {
        struct sqlite_store *s = STORE_OF(base);

        HOLD(&s->lock);
        if (ret_damage)
                memcpy(ret_damage, s->scrub->damage, STORE_DAMAGE_MAX);
        return s->scrub->damage[0] != '\0';
}

/* --- names and sizes */

/* Returns true if a file is shorter than it should be. The store may be shrinking it just now. */
static bool check_names(struct sqlite_store *s) {
        struct file_watch *w = s->scrub->watch;
        const uint64_t least[WATCH_FILES] = {[WATCH_DATABASE] = home_known_size(s->home),
                                             [WATCH_LOG] = s->log_size + OPLOG_PAGE,
                                             [WATCH_CONTENT] = content_file_size(s->content) -
                                                               CONTENT_UNIT + 1};
        bool shorter = false;

        for (enum watched_file file = 0; w && file < WATCH_FILES; file++) {
                uint64_t size = UINT64_MAX;
                errint_t r = file_watch_check(w, file, &size);
                if (r < 0 && r != -ENOMEM)
                        store_set_damaged(s, "%s: %s", file_watch_path(w, file),
                                          r == -ENOENT   ? "was removed or renamed"
                                          : r == -ESTALE ? "was replaced by another file"
                                                         : strerror(-r));
                shorter = shorter || size < least[file];
        }
        return shorter;
}

void store_watch_journal(struct sqlite_store *s, bool on) {
        if (s->scrub && s->scrub->watch)
                file_watch_journal(s->scrub->watch, on);
}

errint_t store_check_files(struct sqlite_store *s) {
        struct scrub_findings findings;

        if (!s->scrub || s->scrub->repairing)
                return 0;
        HOLD(&s->scrub->checking); /* a suspicion that one thread has taken concerns both */
        bool suspect = check_names(s);
        if (s->scrub->watch && file_watch_take_closed(s->scrub->watch))
                suspect = true;
        if (suspect) {
                errint_t r = store_verify(&s->base,
                                          &(struct scrub_request){.exclusive = true, .quick = true},
                                          &findings);
                if (r < 0)
                        store_set_damaged(s, "%s: was changed, and cannot be verified: %s", s->path,
                                          strerror(-r));
        }
        return store_is_damaged(&s->base, NULL) ? -ESTALE : 0;
}

bool store_files_changed(struct store *base) {
        struct file_watch *w = STORE_OF(base)->scrub->watch;

        return w && file_watch_changed(w);
}

void store_ignore_close(struct sqlite_store *s) {
        if (s->scrub && s->scrub->watch)
                (void)file_watch_take_closed(s->scrub->watch); /* that was the store's own */
}

/* --- contents */

struct scrub_verification {
        struct disk *disk;
        const char *path;
        struct scrub_expectation expected; /* the digest counts only without a store */
        struct sqlite_store *store;        /* that runs on the files, or NULL */
        const struct scrub_request *request;
        struct scrub_findings findings;
        /* What the store knew at the beginning: */
        uint64_t home_writes;
        struct home_meta meta;
        bool meta_known;
        uint64_t written_seq, promised, adopted;
        bool is_backup; /* a copy of the database alone should have this many frames: */
        unsigned frames;
};

/* Under home_lock, this changes with every transaction. */
static uint64_t home_writes(const struct sqlite_store *s) {
        return metric_get(s->metrics, METRIC_HOME_BYTES);
}

static errint_t after_read(void *ctx, uint64_t bytes) {
        struct scrub_verification *v = ctx;

        v->findings.bytes += bytes;
        if (!v->store)
                return 0;
        if (v->request->pace && !v->request->pace(v->request->ctx, bytes))
                return -ECANCELED;
        return home_writes(v->store) == v->home_writes ? 0 : -EAGAIN;
}

static void share_content(void *ctx, uint64_t ino, struct blob **content) {
        const struct store_memory_access *memory = ctx;
        struct tree_inode_state live;
        const struct state *state = memory->hold(memory->ctx);
        struct blob *blob = tree_inode_state(state->tree, ino, &live) == 0 ? live.content : NULL;

        (void)blob_ref(blob);
        memory->release(memory->ctx);
        bool same = blob && blob_equal(blob, *content);
        blob_unref(same ? *content : blob);
        if (same)
                *content = blob;
}

__attribute__((format(printf, 2, 3))) static void found(struct scrub_verification *v,
                                                        const char *format, ...) {
        va_list args;

        va_start(args, format);
        if (!v->findings.damage[0])
                (void)vsnprintf(v->findings.damage, STORE_DAMAGE_MAX, format,
                                args); /* may be cut */
        va_end(args);
}

static void found_by_sqlite(void *ctx, const char *line) {
        struct scrub_verification *v = ctx;
        g_autofree char *flat = g_strdelimit(g_strdup(line), "\n", ' ');

        found(v, "%s: %s", v->path, flat);
}

/* The files are sound by themselves. Are they those that the store has written? */
static void compare(struct scrub_verification *v, const struct sqlite_store *copy, uint64_t seq) {
        const struct sqlite_store *s = v->store;

        if (v->meta_known && !home_meta_equal(&copy->meta, &v->meta))
                found(v, "%s: was overwritten by another copy", s->path);
        if (v->is_backup && !tail_has_frames(copy->home, &copy->meta, v->frames))
                found(v, "%s: its newest changes are damaged or were overwritten", s->path);
        if (v->is_backup && !home_spares_are_sound(copy->home))
                found(v, "%s: its copy of a large file is damaged", s->path);
        if (content_was_truncated(s->content))
                found(v, "%s: was truncated", s->content_path);
        if (seq < v->written_seq)
                found(v, "%s: operations up to %ju were written, but replay ends after %ju",
                      s->log_path, (uintmax_t)v->written_seq, (uintmax_t)seq);
        if (copy->promised < v->promised || copy->adopted < v->adopted)
                found(v, "%s: the record of an epoch is unreadable", s->log_path);
}

/* A repair mends rows, but no old content. */
static errint_t verify_history(struct scrub_verification *v, const struct sqlite_store *copy) {
        struct history_faults faults = {0};

        failpoint_pause("history.scrub");
        errint_t r = history_verify(copy->home, copy->content, copy->meta.pos,
                                    &(struct history_scan_ops){0}, &faults);

        v->findings.damaged_versions = faults.contents;
        if (faults.rows > 0)
                found(v, "%s: rows of the history are damaged", v->path);
        return r == -ENOTSUP ? 0 : r; /* of a newer program; they are void once this one writes */
}

static errint_t verify_tables(struct scrub_verification *v, const struct sqlite_store *copy) {
        struct history_meta meta;
        uint64_t faults = 0;

        v->findings.partial = v->request && v->request->quick &&
                              history_db_get_meta(copy->home, &meta) == 0 &&
                              !history_is_small(&meta);
        if (v->findings.partial)
                return home_integrity_of_tree(copy->home, found_by_sqlite, v);
        errint_t r = home_integrity(copy->home, found_by_sqlite, v, NULL, &faults);
        if (r == 0 && !v->findings.damage[0])
                r = verify_history(v, copy);
        return r;
}

static errint_t load_and_compare(struct scrub_verification *v) {
        struct store_loaded loaded = {0};
        struct scrub_disk disk;
        struct state state;

        scrub_disk_init(&disk, v->disk, after_read, v);
        const struct store_config config = {.path = v->path,
                                            .level = LEVEL_FILESYSTEM,
                                            .read_only = true,
                                            .for_scrub = true,
                                            .disk = &disk.base};
        CLEANUP(sqlite_store_freep) struct sqlite_store *copy = sqlite_store_new(&config);
        if (v->expected.memory)
                copy->share = (struct content_sharing){share_content, v->expected.memory};
        state_init(&state);
        errint_t r = store_load_quietly(copy, &config, &state, &loaded);
        free(loaded.damaged);
        if (loaded.reason[0])
                found(v, "%s", loaded.reason);
        if (r == 0 && !v->findings.damage[0]) {
                if (v->store)
                        compare(v, copy, state.pos.seq);
                else if (!hash128_equal(state_digest(&state), v->expected.digest))
                        found(v, "%s: holds another state than was written", v->path);
        }
        state_done(&state);
        if (r == 0 && !v->findings.damage[0])
                r = verify_tables(v, copy);
        if (disk.error < 0 || r == -ENOMEM)
                return disk.error < 0 ? disk.error : r;
        if (r < 0)
                found(v, "%s: %s", v->path, strerror(-r));
        return 0;
}

errint_t store_read_back(struct disk *disk, const char *path,
                         const struct scrub_expectation *expected, struct scrub_findings *ret) {
        struct scrub_verification v = {.disk = disk, .path = path, .expected = *expected};
        errint_t r = load_and_compare(&v);

        if (r == 0)
                *ret = v.findings;
        return r;
}

/* Under home_lock. */
static void begin(struct scrub_verification *v) {
        struct sqlite_store *s = v->store;

        (void)check_names(s); /* the sizes are compared later */
        v->home_writes = home_writes(s);
        v->meta = s->meta;
        v->meta_known = !s->home_doubtful;
        HOLD(&s->lock);
        v->written_seq = MIN_OF(MAX_OF(oplog_written_seq(s->log), s->opened_seq), s->pos.seq);
        v->is_backup = s->copy.wanted && s->copy.phase == COPY_APPENDS && v->meta_known;
        v->frames = s->tail.written.frames;
        v->promised = s->replacing ? 0 : s->promised;
        v->adopted = s->replacing ? 0 : s->adopted;
}

/* The ballast has no content to verify. The next reservation makes it again. */
void store_check_ballast(struct sqlite_store *s) {
        g_autofree char *path = g_strconcat(s->path, BALLAST_SUFFIX, NULL);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint64_t size = 0;
        errint_t r = disk_open(s->disk, path, DISK_READ_ONLY, &f);

        if (r == 0)
                r = f->ops->size(f, &size);
        if (r == -ENOENT || (r == 0 && size < s->log_size && ballast_is_held(s->ballast)))
                ballast_lost(s->ballast);
}

errint_t store_verify(struct store *base, const struct scrub_request *request,
                      struct scrub_findings *ret) {
        struct sqlite_store *s = STORE_OF(base);
        struct scrub_verification v = {.disk = s->disk,
                                       .path = s->path,
                                       .expected.memory = &s->scrub->memory,
                                       .store = s,
                                       .request = request};
        errint_t r = 0;

        (void)pthread_mutex_lock(&s->scrub->erasing); /* its new files are not at their names */
        HOLD(&s->home_lock);
        (void)pthread_mutex_unlock(&s->scrub->erasing);
        if (!store_is_damaged(base, NULL))
                begin(&v);
        if (!store_is_damaged(base, NULL)) {
                if (!request->exclusive)
                        (void)pthread_mutex_unlock(&s->home_lock);
                r = load_and_compare(&v);
                if (!request->exclusive)
                        (void)pthread_mutex_lock(&s->home_lock);
                if (r == 0 && home_writes(s) != v.home_writes)
                        r = -EAGAIN;
        }
        if (r < 0)
                return r;
        if (v.findings.damage[0])
                store_set_damaged(s, "%s", v.findings.damage);
        store_check_ballast(s);
        (void)store_is_damaged(base, v.findings.damage);
        *ret = v.findings;
        return 0;
}
