/* target.c: the records of target.h, and the order in which they change.
 *
 * A service's directory has up to three, each a whole state with its contents. `good` is the last
 * good copy, with the local files that were replaced since. `installed` is what the targets should
 * hold. `pending` is flushed before a target is touched, and becomes `installed` once the targets
 * are flushed. Whoever finds it therefore knows of an interruption, and goes back to `good`. */
#include "rollout/target.h"

#include "base/io.h"
#include "base/text.h"
#include "rollout/preview.h"
#include "rollout/target_disk.h"
#include "target_write.h"

#include <sys/file.h>
#include <unistd.h>

enum record { GOOD, INSTALLED, PENDING, RECORDS };
static const char *const names[RECORDS] = {"good", "installed", "pending"};

struct records {
        char *directory, *saved;
        int lock, fd;
        GTree *files[RECORDS]; /* empty after an error */
        errint_t error[RECORDS];
        unsigned n_saved;
        char **note;
};
#define RECORDS_OF(name, ret_note)                                                                 \
        CLEANUP(records_done) struct records name = {.lock = -1, .fd = -1, .note = (ret_note)}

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

static void records_done(struct records *r) {
        if (r->n_saved > 0) {
                cleanup_free char *shown = text_shown(r->saved);
                *r->note = g_strdup_printf("saved %s in %s",
                                           counted(r->n_saved, "local file", "local files").text,
                                           shown);
        }
        for (enum record i = 0; i < RECORDS; i++)
                g_clear_pointer(&r->files[i], g_tree_unref);
        cleanup_fdp_(&r->lock);
        cleanup_fdp_(&r->fd);
        g_free(r->directory);
        g_free(r->saved);
}

static char *record_problem(const struct records *r, enum record i, errint_t error) {
        g_autofree char *path = g_build_filename(r->directory, names[i], NULL);

        if (error == -EBADMSG)
                return disk_refusal(path, "it is damaged; the next successful rollout replaces it");
        if (error == -ENOTSUP)
                return disk_refusal(path, "a newer Coterie wrote it; upgrade, or remove it");
        return disk_problem(path, error);
}

/* Leaves out the replaced local files, except those whose place Coterie still holds in `r`. */
static GTree *without_local(GTree *files, const struct records *r) {
        GTree *kept = target_files_new();

        FOR_FILES (f, files)
                if (f->source[0] || (r && (g_tree_lookup(r->files[INSTALLED], f->path) ||
                                           g_tree_lookup(r->files[PENDING], f->path))))
                        target_files_add(kept, f->path, &f->node, f);
        return kept;
}

/* If `good` or `installed` is damaged, the other one serves for it. */
static char *load(struct records *r) {
        GTree *read[RECORDS] = {0};
        char *problem = NULL;

        for (enum record i = 0; i < RECORDS; i++) {
                g_autofree char *path = g_build_filename(r->directory, names[i], NULL);
                cleanup_free char *bytes = NULL;
                size_t n = 0;
                errint_t e = io_read_file(AT_FDCWD, path, TARGET_BYTES_MAX, &bytes, &n);
                e = e ?: target_files_decode(bytes, n, &read[i]);
                r->error[i] = e = e == -EIO ? -EBADMSG : e;
                read[i] = read[i] ?: target_files_new();
                g_clear_pointer(&r->files[i], g_tree_unref);
                if (!problem && e != -ENOENT && e != -EBADMSG && (e != -EACCES || r->note))
                        problem = record_problem(r, i, e);
        }
        r->files[PENDING] = without_local(read[PENDING], NULL);
        r->files[INSTALLED] = without_local(read[r->error[INSTALLED] ? GOOD : INSTALLED], NULL);
        r->files[GOOD] = without_local(read[r->error[GOOD] ? INSTALLED : GOOD], r);
        for (enum record i = 0; i < RECORDS; i++)
                g_tree_unref(read[i]);
        return problem;
}

/* All services have one lock, because they may share a target. Readers take none. */
static char *records_open(struct records *r, const char *service) {
        g_autoptr(GDateTime) now = g_date_time_new_now_utc();
        g_autofree char *time = g_date_time_format(now, "%Y%m%dT%H%M%S.%fZ");

        r->directory = target_state_directory(service);
        r->saved = g_build_filename(r->directory, "saved", time, NULL);
        if (r->note &&
            ((r->fd = open(r->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0 ||
             (r->lock = openat(r->fd, "../.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0 ||
             TEMP_FAILURE_RETRY(flock(r->lock, LOCK_EX)) < 0) &&
            errno != ENOENT)
                return disk_problem(r->directory, -errno);
        return load(r);
}

static char *store(const struct records *r, enum record i, GTree *files) {
        CLEANUP(enc_done) struct enc e;
        cleanup_free char *old = NULL;
        struct stat st;
        size_t n = 0;

        enc_init(&e, TARGET_BYTES_MAX);
        target_files_encode(files, &e);
        if (e.err == 0 && fstatat(r->fd, names[i], &st, 0) == 0 && st.st_nlink == 1 &&
            io_read_file(r->fd, names[i], e.len, &old, &n) == 0 && n == e.len &&
            memcmp(old, e.data, n) == 0)
                return NULL;
        return record_problem(
                r, i, e.err ?: io_replace(r->fd, names[i], e.data, e.len, (struct io_options){0}));
}

/* `result` is that of a system call in the directory. */
static char *flushed(const struct records *r, int result) {
        return disk_problem(r->directory, result < 0 || fsync(r->fd) < 0 ? -errno : 0);
}

/* A hard link needs no space, so going back works on a full disk. */
static char *copy_record(const struct records *r, enum record from, enum record to) {
        (void)unlinkat(r->fd, "link", 0); /* a leftover */
        return flushed(r, linkat(r->fd, names[from], r->fd, "link", 0)
                                  ?: renameat(r->fd, "link", r->fd, names[to]));
}

static struct target_write write_of(const struct records *r, GTree *wanted) {
        return (struct target_write){.wanted = wanted,
                                     .installed = r->files[INSTALLED],
                                     .pending = r->files[PENDING],
                                     .saved = r->saved};
}

static char *write_targets(struct records *r, GTree *wanted, const char *only) {
        struct target_write w = write_of(r, wanted);

        w.only = only;
        char *problem = target_write(&w);
        r->n_saved += w.n_saved;
        return problem;
}

static char *return_to(struct records *r, enum record i, const char *only) {
        char *problem = record_problem(r, i, r->error[i]);

        if (!problem && r->error[PENDING] == -ENOENT)
                problem = copy_record(r, i, PENDING);
        problem = problem ?: write_targets(r, r->files[i], only);
        if (!problem && i != INSTALLED)
                problem = copy_record(r, i, INSTALLED);
        return problem ?: flushed(r, unlinkat(r->fd, names[PENDING], 0)) ?: load(r);
}

/* Each record has passed the check, so the first one that is intact will do. */
static char *recover(struct records *r) {
        for (enum record i = 0; r->error[PENDING] != -ENOENT && i < RECORDS; i++)
                if (r->error[i] == 0)
                        return return_to(r, i, NULL);
        return NULL;
}

/* A target that has left the definition keeps its files, which are local from then on. */
static void forget_other_targets(struct records *r, GTree *wanted) {
        g_autoptr(GPtrArray) roots = target_write_roots(
                &(struct target_write){.wanted = wanted, .installed = wanted, .pending = wanted});

        for (enum record i = 0; i < RECORDS; i++) {
                g_autoptr(GTree) all = r->files[i];
                r->files[i] = target_files_new();
                FOR_FILES (f, all)
                        for (guint k = 0; k < roots->len; k++)
                                if (resolve_below(roots->pdata[k], f->path))
                                        target_files_add(r->files[i], f->path, &f->node, f);
        }
}

static char *plan(struct records *r, GTree *wanted, GTree **ret_changes) {
        forget_other_targets(r, wanted);
        const struct target_write w = write_of(r, wanted);
        return target_write_plan(&w, ret_changes);
}

/* A local chown stays in force, and so does a directory's mode. A file's owner does not count if
 * that user may have replaced the file in order to receive its content. */
static void keep_local_attributes(struct target_file *f) {
        g_autofree char *directory = g_path_get_dirname(f->path);
        const struct statx st = disk_stat(f->path), parent = disk_stat(directory);

        if ((st.stx_mode & S_IFMT) != (f->node.mode & S_IFMT) ||
            (!(f->node.mode & S_IROTH) && (parent.stx_uid != geteuid() || parent.stx_mode & 022)))
                return;
        f->node.uid = st.stx_uid;
        f->node.gid = st.stx_gid;
        if (S_ISDIR(st.stx_mode))
                f->node.mode = st.stx_mode;
}

/* Going back must bring back the local files that are about to be replaced, and local owners. */
static char *extend_good(struct records *r, const char *path) {
        struct target_file *good = g_tree_lookup(r->files[GOOD], path);
        const struct target_file *installed = g_tree_lookup(r->files[INSTALLED], path);
        DISK_STATE(local);
        errint_t e = disk_read(path, &local);

        if (local.node.mode && !good && !installed)
                target_files_add(r->files[GOOD], path, &local.node, NULL);
        if (good && installed && mounted_same(&good->node, &installed->node))
                keep_local_attributes(good);
        return disk_problem(path, e);
}

char *target_install(const char *service, GTree *files, char **ret_note) {
        g_autofree char *directory = target_state_directory(service);
        g_autofree char *record = g_build_filename(directory, names[GOOD], NULL);
        g_autoptr(GTree) changes = NULL;
        RECORDS_OF(r, ret_note);

        if (g_tree_nnodes(files) == 0 && !disk_stat(record).stx_mode)
                return NULL;
        char *problem = disk_problem(directory, disk_create_parents(record, 0700));
        problem = problem ?: records_open(&r, service);
        problem = problem ?: recover(&r) ?: plan(&r, files, &changes);
        FOR_FILES (f, files)
                problem = problem ?: extend_good(&r, f->path);
        /* In this order, going back never removes a target that was only forgotten. */
        problem = problem ?: store(&r, INSTALLED, r.files[INSTALLED]);
        problem = problem ?: store(&r, GOOD, r.files[GOOD]);
        if (problem || g_tree_nnodes(changes) == 0)
                return problem ?: store(&r, INSTALLED, files);
        problem = store(&r, PENDING, files) ?: write_targets(&r, files, NULL);
        problem = problem ?: flushed(&r, renameat(r.fd, names[PENDING], r.fd, names[INSTALLED]));
        if (problem) /* the first one counts; if this fails too, `pending` stays */
                g_free(load(&r) ?: recover(&r));
        return problem;
}

char *target_confirm(const char *service) {
        g_autofree char *note = NULL;
        RECORDS_OF(r, &note);
        char *problem = records_open(&r, service);

        if (problem || r.error[INSTALLED] == -ENOENT)
                return problem;
        if (r.error[INSTALLED])
                return record_problem(&r, INSTALLED, r.error[INSTALLED]);
        g_autofree char *no_space = store(&r, GOOD, r.files[INSTALLED]);
        return no_space ? copy_record(&r, INSTALLED, GOOD) : NULL;
}

char *target_restore(const char *service, char **ret_note) {
        RECORDS_OF(r, ret_note);
        char *problem = records_open(&r, service);

        return problem || r.error[GOOD] == -ENOENT ? problem : return_to(&r, GOOD, NULL);
}

char *target_recover(const char *service, char **ret_note) {
        RECORDS_OF(r, ret_note);

        return records_open(&r, service) ?: recover(&r);
}

char *target_discard(const char *service, const char *only, char **ret_note) {
        RECORDS_OF(r, ret_note);
        char *problem = records_open(&r, service) ?: recover(&r);

        if (problem)
                return problem;
        FOR_FILES (f, r.files[INSTALLED])
                keep_local_attributes(g_tree_lookup(r.files[INSTALLED], f->path));
        return return_to(&r, INSTALLED, only);
}

/* --- looking */

/* Covers the nearest directory that exists. A symlink that is to be replaced hides what it leads
 * to, because the preview follows none. */
static char *preview_target(const char *root, GTree *changes) {
        g_autoptr(GArray) entries = g_array_new(false, false, sizeof(struct txn_entry));
        g_autoptr(GTree) shown = target_files_new();
        g_autofree char *cover = g_strdup(root);

        for (; cover[0] && !S_ISDIR(disk_stat(cover).stx_mode); *strrchr(cover, '/') = '\0')
                if (strcmp(cover, root) != 0)
                        target_files_add(shown, cover, &(struct txn_node){.mode = S_IFDIR | 0755},
                                         NULL);
        FOR_FILES (f, changes)
                if (resolve_below(root, f->path))
                        target_files_add(shown, f->path, &f->node, NULL);
        FOR_FILES (f, shown) {
                const struct txn_entry e = {.path = resolve_below(cover, f->path),
                                            .action = f->node.mode ? TXN_PUT : TXN_DELETE,
                                            .set = TXN_SET_ALL,
                                            .node = f->node};
                g_array_append_val(entries, e);
        }
        if (entries->len == 0)
                return NULL;
        if (!cover[0])
                return disk_refusal(root, "a target must be in an existing directory other than /");
        return preview_enter_local(cover, strcmp(cover, root) != 0, (void *)entries->data,
                                   entries->len);
}

char *target_preview(const char *service, GTree *files) {
        g_autoptr(GTree) changes = NULL;
        RECORDS_OF(r, NULL);

        if (g_tree_nnodes(files) == 0)
                return NULL;
        char *problem = records_open(&r, service) ?: plan(&r, files, &changes);

        if (problem)
                return problem;
        const struct target_write w = write_of(&r, files);
        g_autoptr(GPtrArray) roots = target_write_roots(&w);
        for (guint i = 0; !problem && i < roots->len; i++)
                problem = preview_target(roots->pdata[i], changes);
        return problem;
}

GTree *target_installed(const char *service) {
        RECORDS_OF(r, NULL);

        g_free(records_open(&r, service)); /* an installation reports it */
        return g_steal_pointer(&r.files[INSTALLED]);
}

char *target_changed_files(const struct definition *d, GTree **ret) {
        RECORDS_OF(r, NULL);

        *ret = target_files_new();
        if (d->n_targets == 0)
                return NULL;
        char *problem = records_open(&r, d->name);
        for (enum record i = 0; !problem && i < RECORDS; i++)
                problem = r.error[i] == -ENOENT ? NULL : record_problem(&r, i, r.error[i]);
        if (r.error[PENDING] != -ENOENT) { /* the differences are Coterie's own */
                g_autofree char *lock = g_build_filename(r.directory, "../.lock", NULL);
                r.lock = open(lock, O_RDONLY | O_CLOEXEC);
                if (problem || r.lock < 0 || flock(r.lock, LOCK_SH | LOCK_NB) < 0)
                        return problem;
                problem = load(&r);
                return problem || r.error[PENDING] == -ENOENT
                               ? problem
                               : g_strdup("an installation was interrupted; run `coterie service "
                                          "recover`");
        }
        FOR_FILES (f, r.files[INSTALLED]) {
                DISK_STATE(local);
                errint_t e = disk_read(f->path, &local);
                problem = problem ?: disk_problem(f->path, e);
                if (e == 0 && !target_file_matches(f, &local.node))
                        target_files_add(*ret, f->path, &f->node, f);
        }
        return problem;
}
