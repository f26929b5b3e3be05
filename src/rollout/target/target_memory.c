/* target_memory.c: see target_memory.h. */
#include "rollout/target_memory.h"

#include "base/io.h"
#include "rollout/target_disk.h"
#include "target_local.h"
#include "target_state.h"

#define ADOPTION  "adoption.2"
#define PUBLISHED "published.2"
#define LEFT      "left.2"
#define RETIRED   "retired.2"

static GTree *supposed_unwanted;

static char *service_file_path(const char *service, const char *name) {
        g_autofree char *directory = target_state_directory(service);

        return g_build_filename(directory, name, NULL);
}

static bool exists(const char *service, const char *name) {
        g_autofree char *path = service_file_path(service, name);

        return disk_stat(path).stx_mode != 0;
}

static GTree *load(const char *service, const char *name) {
        g_autofree char *path = service_file_path(service, name);
        cleanup_fd int fd = mounted_open_quietly(path);
        cleanup_free char *bytes = NULL;
        TARGET_RECORD(record);
        size_t n = 0;

        if (fd < 0 || io_read_fd(fd, TARGET_BYTES_MAX, &bytes, &n) < 0 ||
            target_record_decode(bytes, n, &record) < 0)
                return target_files_new();
        return g_steal_pointer(&record.files);
}

/* NULL removes the record. */
static char *store(const char *service, const char *name, GTree *files) {
        g_autofree char *path = service_file_path(service, name);
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, TARGET_BYTES_MAX);
        if (!files)
                return exists(service, name)
                               ? disk_problem(path, disk_remove(path) ?: disk_flush_parent(path))
                               : NULL;
        target_record_encode(&(struct target_record){.files = files}, &e);
        const errint_t r = e.err ?: disk_create_parents(path, 0700);
        return disk_problem(path,
                            r ?: io_replace(AT_FDCWD, path, e.data, e.len, (struct io_options){0}));
}

/* --- adoption */

void target_retire_undefined(const GPtrArray *definitions) {
        g_autofree char *directory = target_state_directory("");
        g_autoptr(GTree) empty = target_files_new();
        g_autoptr(GPtrArray) names = NULL;

        (void)disk_list(directory, &names); /* a turn reports what is wrong with the directory */
        for (guint i = 0; i < names->len; i++) {
                const char *name = names->pdata[i];
                const bool retired = name[0] != '.' && !definitions_find(definitions, name);
                if (retired != target_is_retired(name))
                        g_free(store(name, RETIRED, retired ? empty : NULL));
        }
}

bool target_is_retired(const char *service) {
        return exists(service, RETIRED);
}

char *target_forget(const char *service) {
        char *problem = target_state_await_turn(service) ?: target_state_remove(service);

        target_state_leave_turn();
        problem = problem ?: store(service, PUBLISHED, NULL) ?: store(service, LEFT, NULL);
        return problem ?: store(service, RETIRED, NULL);
}

/* A turn that is under way would take the request for done. */
char *target_request_turn(const char *service, GTree *unwanted) {
        char *problem = target_state_await_turn(service) ?: store(service, ADOPTION, unwanted);

        target_state_leave_turn();
        return problem;
}

bool target_awaits_turn(const char *service) {
        return exists(service, ADOPTION);
}

void target_suppose_unwanted(GTree *unwanted) {
        supposed_unwanted = g_tree_ref(unwanted);
}

/* --- publications */

static bool is_in(GTree *files, const struct target_file *published) {
        return target_file_same(published->node.mode ? published : NULL,
                                g_tree_lookup(files, published->path));
}

char *target_remember_published(const char *service, GTree *files) {
        TARGET_STATE(s);
        char *problem = target_state_lock(&s, service);
        g_autoptr(GTree) all = load(service, PUBLISHED);

        FOR_FILES (f, files)
                (void)target_files_put(all, f);
        return problem ?: store(service, PUBLISHED, all);
}

GTree *target_published_ahead(const char *service, GTree *wanted) {
        g_autoptr(GTree) all = load(service, PUBLISHED), installed = target_installed(service);
        GTree *ahead = target_files_new();

        FOR_FILES (f, all)
                if (is_in(wanted, f) && !is_in(installed, f))
                        (void)target_files_put(ahead, g_tree_lookup(wanted, f->path) ?: f);
        return ahead;
}

/* --- for the installation */

GTree *target_with_own_work(const char *service, GTree *installed, GTree *wanted) {
        g_autoptr(GTree) published = load(service, PUBLISHED);
        g_autoptr(GTree) unwanted =
                supposed_unwanted ? g_tree_ref(supposed_unwanted) : load(service, ADOPTION);
        GTree *all = target_files_new();

        FOR_FILES (f, unwanted)
                if (!g_tree_lookup(wanted, f->path))
                        target_files_put(all, f)->is_own_work = true;
        FOR_FILES (f, installed) {
                const struct target_file *own = g_tree_lookup(published, f->path);
                target_files_put(all, f)->is_own_work =
                        target_file_same(f, own) && !is_in(wanted, f);
        }
        return all;
}

GTree *target_left_directories(const char *service) {
        return load(service, LEFT);
}

/* After a failure, the next turn tries again. */
static void update(const char *service, const char *name, GTree *was, GTree *now) {
        g_autoptr(GTree) difference = target_record_difference(was, now);

        if (g_tree_nnodes(difference) > 0)
                g_free(store(service, name, now));
}

static void add_left(GTree *left, GTree *before, GTree *installed) {
        FOR_FILES (f, before)
                if (S_ISDIR(f->node.mode) && !g_tree_lookup(installed, f->path) &&
                    S_ISDIR(disk_stat(f->path).stx_mode))
                        (void)target_files_put(left, f);
}

/* A publication is remembered while it is installed or the target has it. */
void target_memory_update(const char *service, GTree *before, GTree *installed) {
        g_autoptr(GTree) published = load(service, PUBLISHED), kept = target_files_new();
        g_autoptr(GTree) was_left = load(service, LEFT), left = target_files_new();
        g_autoptr(GTree) local = target_files_new();

        FOR_FILES (f, published)
                if (is_in(installed, f) ? f->node.mode != 0
                                        : local_add(local, f->path, true) < 0 || is_in(local, f))
                        (void)target_files_put(kept, f);
        update(service, PUBLISHED, published, kept);
        add_left(left, was_left, installed);
        add_left(left, before, installed);
        update(service, LEFT, was_left, left);
        g_free(store(service, ADOPTION, NULL));
}
