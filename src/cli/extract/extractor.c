/* extractor.c: see extractor.h.
 *
 * A member whose name is taken is built under a temporary name and renamed once it is complete.
 * libarchive's own extraction cannot be used: it also installs files that it wrote only in part.
 * Directories get their attributes last. Until then a new one has INODE_UNFINISHED, by which the
 * next run knows to finish it.
 *
 * In the daemon's tree, most members are deferred to a transaction (extract_batch.h). If that is
 * refused, they are written one by one after all. */
#include "extractor.h"

#include "base/env.h"
#include "base/io.h"
#include "common/interrupt.h"
#include "extract_batch.h"
#include "extract_walk.h"
#include "mounted/mounted.h"
#include "repo/inode_writer.h"
#include "txn/submit.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* A member as the review has shaped it. It owns all that it points to, apart from `read`'s ctx. */
struct extract_item {
        struct extract_member member;
        bool is_buffered; /* its data has been read into member.node.content */
        uint64_t data_bytes;
        struct inode_id id;
        bool is_new; /* a directory that this run has made */
};

struct extractor {
        const struct cli *cli;
        struct review *review;
        const char *below;
        enum extract_kind kind;
        struct extract_walk walk;
        int lock;                    /* each running extraction holds a shared flock on the top */
        struct extract_batch *batch; /* may be NULL */
        GPtrArray *deferred;         /* struct extract_item: the members in the batch, in order */
        GTree *directories;          /* path -> struct extract_item to finish, children first */
        GHashTable *failed;          /* set of the paths that were not extracted */
        GHashTable *made;            /* set of the directories that this run has made */
        GHashTable *swept;           /* set of those that were searched for temporary names */
        struct extract_counts counts;
        errint_t failure;
        char *failure_name;
        char temporary[32];
};

static void item_free(void *item) {
        struct extract_member *m = &((struct extract_item *)item)->member;

        g_free((void *)(uintptr_t)m->path);
        g_free((void *)(uintptr_t)m->name);
        g_free((void *)(uintptr_t)m->link_to);
        g_free((void *)(uintptr_t)m->target);
        g_free((void *)(uintptr_t)m->node.xattrs);
        blob_unref(m->node.content);
        free(item);
}

static void item_freep(struct extract_item **item) {
        if (*item)
                item_free(*item);
}

static void set_node(struct extract_item *item, struct txn_node node) {
        node.xattrs = g_memdup2(node.xattrs, node.xattrs_len);
        g_free((void *)(uintptr_t)item->member.node.xattrs);
        item->member.node = node;
}

static struct extract_item *item_new(const struct extract_member *m) {
        struct extract_item *item = NEW(struct extract_item);

        item->member = *m;
        item->member.path = g_strdup(m->path);
        item->member.name = g_strdup(m->name);
        item->member.link_to = g_strdup(m->link_to);
        item->member.target = g_strdup(m->target);
        item->member.node.xattrs = g_memdup2(m->node.xattrs, m->node.xattrs_len);
        return item;
}

static int children_first(const void *a, const void *b, void *) {
        return strcmp(b, a);
}

static GHashTable *new_set(void) {
        return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
}

struct extractor *extractor_new(struct review *review, const char *below, enum extract_kind kind) {
        struct extractor *x = NEW(struct extractor);

        *x = (struct extractor){.cli = review_cli(review),
                                .review = review,
                                .below = below,
                                .kind = kind,
                                .walk = extract_walk_new(),
                                .lock = -1,
                                .deferred = g_ptr_array_new(),
                                .directories =
                                        g_tree_new_full(children_first, nullptr, g_free, item_free),
                                .failed = new_set(),
                                .made = new_set(),
                                .swept = new_set()};
        (void)snprintf(x->temporary, sizeof(x->temporary), ".%s-%016" PRIx64,
                       kind == EXTRACT_ARCHIVE ? "load" : "restoring", env_random64(env_system()));
        return x;
}

void extractor_free(struct extractor *x) {
        if (!x)
                return;
        extract_batch_free(x->batch);
        g_ptr_array_set_free_func(x->deferred, item_free);
        g_ptr_array_unref(x->deferred);
        g_tree_unref(x->directories);
        g_hash_table_unref(x->failed);
        g_hash_table_unref(x->made);
        g_hash_table_unref(x->swept);
        g_free(x->failure_name);
        cleanup_fdp_(&x->lock);
        extract_walk_done(&x->walk);
        free(x);
}

const struct extract_counts *extractor_counts(const struct extractor *x) {
        return &x->counts;
}

void extract_count(struct extract_counts *c, const struct extract_member *m, uint64_t data_bytes) {
        const uint32_t mode = m->node.mode;

        if (m->link_to) {
                c->links++;
                c->file_links += S_ISREG(mode);
        } else if (S_ISREG(mode)) {
                c->files++;
                c->bytes += m->size;
                c->data_bytes += data_bytes;
        } else if (S_ISDIR(mode)) {
                c->directories++;
        } else if (S_ISLNK(mode)) {
                c->symlinks++;
        } else {
                c->others++;
        }
}

/* --- problems */

errint_t extractor_failure(const struct extractor *x, const char **ret_name) {
        *ret_name = x->failure_name;
        return x->failure;
}

void extractor_report(struct extractor *x, const char *name, const char *why) {
        x->counts.problems++;
        (void)submit_fail_path(x->cli, CTL_FAILED, name, why); /* the count decides */
}

static void end_with(struct extractor *x, const struct extract_member *m, errint_t error) {
        if (x->failure < 0)
                return;
        x->failure = error;
        x->failure_name = g_strdup(m->name);
}

/* The top itself, not only a mount below it. */
static bool is_unwritable(const struct extractor *x) {
        cleanup_fd int fd = openat(x->walk.top, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

        return fd < 0 && (errno == EROFS || errno == ENOTCONN);
}

/* Returns false. `error` may be 0. */
static bool report(struct extractor *x, const struct extract_member *m, const char *what,
                   errint_t error) {
        const char *cause = inode_strerror(error);

        if (x->kind == EXTRACT_BACKUP && (error == -ENOSPC || error == -EDQUOT || error == -EROFS))
                end_with(x, m, error);
        if (x->kind == EXTRACT_BACKUP && x->failure < 0)
                return false;
        if ((error == -EROFS || error == -ENOTCONN) && is_unwritable(x))
                end_with(x, m, error);
        if (error == -ENOTUNIQ)
                cause = "a rule makes this name unique, and another directory has it";
        g_autofree char *why = g_strconcat(what, error ? ": " : nullptr, cause, nullptr);
        extractor_report(x, m->name, why);
        if (error == -EFBIG && x->kind == EXTRACT_ARCHIVE)
                (void)cli_fail(x->cli, 0,
                               "that file was not loaded; raise the limit with `coterie set "
                               "file_size_max=SIZE`");
        return false;
}

/* --- paths */

/* A backup never replaces a directory. */
static int open_parent(struct extractor *x, const char *path, bool create) {
        if (x->kind == EXTRACT_BACKUP)
                return extract_walk_again(&x->walk, path, create);
        return extract_walk_to_parent(&x->walk, path, create);
}

static int open_path(void *extractor, const char *path) {
        struct extractor *x = extractor;
        cleanup_fd int parent = open_parent(x, path, false);

        if (parent < 0)
                return parent;
        return inode_open(parent, extract_last_name(path), O_PATH, extract_walk_id(&x->walk, path));
}

/* Removes the temporary names of killed runs from the path's directory, before its first member. */
static void remove_leftovers(struct extractor *x, const char *path) {
        if (!g_hash_table_add(x->swept, g_path_get_dirname(path)))
                return;
        cleanup_fd int dir = open_parent(x, path, false);
        g_autoptr(GDir) entries =
                dir < 0 ? nullptr : g_dir_open(fd_path(dir, (char[32]){}), 0, nullptr);
        for (const char *name; entries && (name = g_dir_read_name(entries));) {
                if (!inode_is_temporary(name))
                        continue;
                if (flock(x->lock, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
                        (void)inode_remove(dir, name);   /* it may be another user's */
                (void)flock(x->lock, LOCK_SH | LOCK_NB); /* as at the start */
        }
}

/* --- contents */

struct extract_sink {
        int fd;
        uint8_t *buffer; /* instead of the file */
        uint64_t end, bytes;
};

static errint_t take_data(void *sink, uint64_t offset, const void *p, size_t n) {
        struct extract_sink *s = sink;

        if (n == 0)
                return 0;
        s->end = offset + n;
        s->bytes += n;
        if (!s->buffer)
                return io_pwrite_all(s->fd, p, n, offset);
        memcpy(s->buffer + offset, p, n);
        return 0;
}

/* For a member of at most EXTRACT_BATCH_FILE_BYTES. */
static errint_t buffer_content(struct extract_item *item) {
        struct extract_member *m = &item->member;

        if (item->is_buffered || m->link_to)
                return 0;
        item->is_buffered = true;
        if (S_ISLNK(m->node.mode))
                return blob_from_bytes(m->target, strlen(m->target), &m->node.content);
        if (!S_ISREG(m->node.mode))
                return 0;
        cleanup_free uint8_t *buffer = xcalloc((size_t)m->size + 1, 1);
        struct extract_sink sink = {.buffer = buffer};
        const errint_t r = m->read(m->ctx, take_data, &sink);
        item->data_bytes = sink.bytes;
        return r ?: blob_from_bytes(buffer, (size_t)m->size, &m->node.content);
}

/* --- one member through the kernel */

struct extract_writing {
        struct extractor *x;
        struct extract_item *item;
        int dir;
        const char *name;    /* under which it is being made */
        const char *failure; /* what to say if inode_create fails */
};

static void remove_on_signal(const struct extract_writing *w, const char *name) {
        if (w->x->kind == EXTRACT_ARCHIVE)
                interrupt_removes_at(w->dir, name);
}

static errint_t write_content(void *writing, int fd) {
        struct extract_writing *w = writing;
        const struct extract_member *m = &w->item->member;
        struct extract_sink sink = {.fd = fd};

        remove_on_signal(w, w->name);
        w->failure = "Write failed";
        if (w->item->is_buffered)
                return inode_fill_from_blob(m->node.content, fd);
        const errint_t r = m->read(m->ctx, take_data, &sink);
        w->item->data_bytes = sink.bytes;
        if (r == 0 && sink.end < m->size && ftruncate(fd, (off_t)m->size) < 0)
                return -errno;
        return r;
}

static errint_t refused(void *writing, enum inode_step step, const char *xattr, errint_t error) {
        const struct extract_writing *w = writing;
        const struct extract_member *m = &w->item->member;
        char quoted[512];

        if (xattr) { /* ENOSPC only says that they are too large */
                g_autofree char *why =
                        g_strdup_printf("cannot set %s: %s",
                                        log_quote(xattr, strlen(xattr), quoted, sizeof(quoted)),
                                        inode_strerror(error));
                extractor_report(w->x, m->name, why);
                return 0;
        }
        if (step == INODE_OWNER && w->x->kind == EXTRACT_BACKUP && geteuid() != 0)
                return 0;
        g_autofree char *what = g_strconcat("cannot ", inode_step_text(step), nullptr);
        (void)report(w->x, m, what, error); /* the member stays, unless that ends the run */
        return w->x->failure;
}

static struct inode_spec spec_of(struct extract_writing *w) {
        const struct extract_member *m = &w->item->member;
        struct inode_spec spec = {.attr = mounted_attr(&m->node),
                                  .xattrs = m->node.xattrs,
                                  .xattrs_len = m->node.xattrs_len,
                                  .target = m->target ?: "",
                                  .fill = write_content,
                                  .sticky = true,
                                  .refused = refused,
                                  .ctx = w};

        if (w->x->kind == EXTRACT_BACKUP && !w->item->is_new)
                spec.keep_only = "security.";
        return spec;
}

static bool reuse_directory(struct extract_writing *w) {
        const struct extract_member *m = &w->item->member;
        const struct inode_spec spec = spec_of(w);
        const errint_t r =
                inode_reuse_directory(w->dir, w->name, &spec, !m->keeps_attributes, &w->item->id);

        if (r == -EPERM && m->keeps_attributes)
                end_with(w->x, m, r);
        return r == 0 || report(w->x, m, "cannot be created", r);
}

static bool make_inode(struct extract_writing *w) {
        struct extract_member *m = &w->item->member;
        const uint32_t mode = m->node.mode;

        if (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode) && !S_ISFIFO(mode) &&
            !S_ISCHR(mode) && !S_ISBLK(mode) && !S_ISSOCK(mode))
                return report(w->x, m, "its file type is unknown", 0);
        w->item->is_new = S_ISDIR(mode);
        w->failure = "cannot be created";
        const struct inode_spec spec = spec_of(w);
        const errint_t r = inode_create(w->dir, w->name, &spec, &w->item->id);
        if (r == INODE_REPLACED) /* nothing goes into what has the name now */
                w->item->id = INODE_NONE;
        if (r == 0 || r == -ECANCELED)
                return r == 0;
        return report(w->x, m, w->failure, extract_creation_error(w->dir, w->name, r));
}

static bool make_link(struct extract_writing *w) {
        struct extractor *x = w->x;
        const struct extract_member *m = &w->item->member;
        const char *name = extract_last_name(m->link_to);
        struct stat st;

        if (g_hash_table_contains(x->failed, m->link_to))
                return report(x, m, "it is a hard link to a file that was not loaded", 0);
        cleanup_fd int parent = open_parent(x, m->link_to, false);
        if (parent < 0 || fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return report(x, m, "cannot find its link target", parent < 0 ? parent : -errno);
        if (m->size > 0 && m->size != (uint64_t)st.st_size) /* pax lets it repeat the content */
                return report(x, m, "it is a hard link, but differs from its target", 0);
        w->item->id = extract_walk_id(&x->walk, m->link_to);
        const errint_t r = inode_link(parent, name, w->item->id, w->dir, w->name);
        return r == 0 ||
               report(x, m, "cannot be linked", extract_creation_error(w->dir, w->name, r));
}

static bool is_directory(const struct extract_member *m) {
        return !m->link_to && S_ISDIR(m->node.mode);
}

/* Nobody else can see into a directory that was just made. */
static bool may_show_unfinished(const struct extractor *x, const struct extract_member *m) {
        g_autofree char *parent = g_path_get_dirname(m->path);

        return x->kind == EXTRACT_ARCHIVE || is_directory(m) ||
               g_hash_table_contains(x->made, parent);
}

static bool install(struct extract_writing *w) {
        const struct extract_member *m = &w->item->member;
        const char *name = extract_last_name(m->path);
        struct stat old;
        const bool is_taken = fstatat(w->dir, name, &old, AT_SYMLINK_NOFOLLOW) == 0;
        const bool is_in_place = !is_taken && may_show_unfinished(w->x, m);

        w->name = name;
        if (is_taken && S_ISDIR(old.st_mode) && is_directory(m))
                return reuse_directory(w);
        if (!is_in_place) {
                w->name = w->x->temporary;
                remove_on_signal(w, w->name);
        }
        bool good = m->link_to ? make_link(w) : make_inode(w);
        if (good && !is_in_place) {
                const struct inode_replacement how = {.any_type = w->x->kind == EXTRACT_ARCHIVE};
                const errint_t r = inode_install(w->dir, w->name, name, how);
                const char *what =
                        is_taken ? "cannot replace the existing file" : "cannot be created";
                good = r == 0 || report(w->x, m, what, extract_creation_error(w->dir, name, r));
        }
        remove_on_signal(w, nullptr);
        return good;
}

static bool write_item(struct extractor *x, struct extract_item *item) {
        const struct extract_member *m = &item->member;
        cleanup_fd int dir = open_parent(x, m->path, x->kind == EXTRACT_ARCHIVE);

        if (dir == -ENOTDIR)
                return report(x, m, "its path leads through a symlink or a file", 0);
        if (dir < 0)
                return report(x, m, "cannot enter its directory", dir);
        return install(&(struct extract_writing){.x = x, .item = item, .dir = dir});
}

/* Takes the item, and returns `good`. */
static bool record(struct extractor *x, struct extract_item *taken, bool good) {
        CLEANUP(item_freep) struct extract_item *item = taken;
        const struct extract_member *m = &item->member;

        if (!good && x->kind == EXTRACT_BACKUP && is_directory(m))
                item->id = INODE_NONE;
        if (good || item->id.ino == INODE_NONE.ino)
                g_hash_table_insert(x->walk.ids, g_strdup(m->path),
                                    g_memdup2(&item->id, sizeof(item->id)));
        if (!good) {
                g_hash_table_add(x->failed, g_strdup(m->path));
                return false;
        }
        g_hash_table_remove(x->failed, m->path);
        extract_count(&x->counts, m, item->data_bytes);
        if (item->is_new)
                g_hash_table_add(x->made, g_strdup(m->path));
        g_tree_remove(x->directories, m->path);
        if (is_directory(m) && (item->is_new || !m->keeps_attributes))
                g_tree_insert(x->directories, g_strdup(m->path), steal_pointer(&item));
        return true;
}

static gboolean finish_directory(void *path, void *item, void *extractor) {
        struct extractor *x = extractor;
        cleanup_fd int dir = open_parent(x, path, false);
        struct extract_writing w = {.x = x, .item = item, .dir = dir};
        const struct inode_spec spec = spec_of(&w);
        const errint_t r = dir < 0 ? dir
                                   : inode_update(dir, extract_last_name(path),
                                                  extract_walk_id(&x->walk, path), &spec);

        if (r < 0)
                (void)report(x, &w.item->member, "cannot set its attributes", r);
        return x->failure < 0;
}

/* --- members that are deferred to a transaction */

/* Identifies the inode that the transaction has made for a member. */
static bool find_committed(struct extractor *x, struct extract_item *item) {
        const struct extract_member *m = &item->member;
        cleanup_fd int dir =
                extract_walk_again(&x->walk, m->path, false); /* only root can swap names here */
        struct stat st;

        if (dir < 0 || fstatat(dir, extract_last_name(m->path), &st, AT_SYMLINK_NOFOLLOW) < 0)
                return report(x, m, "cannot be created", dir < 0 ? dir : -errno);
        item->id = (struct inode_id){.ino = st.st_ino, .uid = st.st_uid};
        item->is_new = S_ISDIR(st.st_mode);
        return true;
}

static void commit_members(struct extractor *x) {
        const bool applied = x->batch && extract_batch_commit(x->batch);

        if (applied && x->kind == EXTRACT_ARCHIVE)
                cleanup_fdp_(&x->walk.latest);
        for (guint i = 0; i < x->deferred->len; i++) {
                struct extract_item *item = x->deferred->pdata[i];
                bool good = false;
                if (x->failure == 0)
                        good = applied ? find_committed(x, item) : write_item(x, item);
                (void)record(x, item, good); /* it has been reported */
        }
        g_ptr_array_set_size(x->deferred, 0);
}

/* Finishes as many directories as one transaction takes. False: none. */
static bool commit_directories(struct extractor *x) {
        g_autoptr(GSList) items = nullptr;

        for (GTreeNode *n = g_tree_node_first(x->directories);
             n && !extract_batch_is_full(x->batch); n = g_tree_node_next(n)) {
                struct extract_item *item = g_tree_node_value(n);
                if (extract_batch_update(x->batch, &item->member))
                        items = g_slist_prepend(items, item);
        }
        if (!items || !extract_batch_commit(x->batch))
                return false;
        for (const GSList *l = items; l; l = l->next) {
                const struct extract_member *m = &((struct extract_item *)l->data)->member;
                struct inode_id *id = g_hash_table_lookup(x->walk.ids, m->path);
                id->uid = m->node.uid;
                g_tree_remove(x->directories, m->path);
        }
        return true;
}

/* --- the two passes */

static char *path_in_review(const struct extractor *x, const char *path) {
        if (x->below[0] && !path[1])
                return g_strdup(x->below);
        return g_strconcat(x->below, path, nullptr);
}

static errint_t read_if_needed(const struct extractor *x, const char *path,
                               struct extract_item *item) {
        if (!review_needs_content(x->review, path) || item->member.size > EXTRACT_BATCH_FILE_BYTES)
                return 0;
        return buffer_content(item);
}

bool extractor_review(struct extractor *x, const struct extract_member *member) {
        g_autofree char *path = path_in_review(x, member->path);
        g_autofree char *link_to = member->link_to ? path_in_review(x, member->link_to) : nullptr;
        CLEANUP(item_freep) struct extract_item *item = item_new(member);
        const struct extract_member *m = &item->member;

        if (m->is_unusable || read_if_needed(x, path, item) < 0)
                return true; /* the second pass reports it */
        if (review_spares(x->review, path, &m->node))
                return false;
        if (m->target) /* the review looks at where it leads; an empty target leads nowhere */
                (void)blob_from_bytes(m->target, strlen(m->target), &item->member.node.content);
        if (m->keeps_attributes)
                review_add_origin(x->review, nullptr, path, &m->node);
        else
                (void)review_add(x->review,
                                 (struct wanted_path){.path = path,
                                                      .node = m->node,
                                                      .brings_content = m->size > 0 || link_to,
                                                      .link_to = link_to});
        return true;
}

void extractor_begin(struct extractor *x, int directory, bool is_new) {
        PRE(review_has_passed(x->review));
        x->walk.top = directory;
        x->lock = openat(directory, ".", O_RDONLY | O_CLOEXEC);
        (void)flock(x->lock, LOCK_SH | LOCK_NB); /* at worst, another run makes a member fail */
        x->batch = extract_batch_new(x->review, directory, open_path, x);
        if (is_new)
                g_hash_table_add(x->made, g_strdup("/"));
}

static bool fail_reading(struct extractor *x, struct extract_item *item, errint_t error) {
        if (error != -ECANCELED)
                (void)report(x, &item->member, "cannot be created", error);
        return record(x, item, false);
}

bool extractor_add(struct extractor *x, const struct extract_member *member) {
        g_autofree char *path = path_in_review(x, member->path);
        CLEANUP(item_freep) struct extract_item *item = item_new(member);
        const struct extract_member *m = &item->member;
        enum extract_admission admission = EXTRACT_REFUSED;
        errint_t r = m->is_unusable ? 0 : read_if_needed(x, path, item);

        if (r < 0)
                return fail_reading(x, steal_pointer(&item), r);
        if (m->is_unusable) {
                commit_members(x);
                return record(x, steal_pointer(&item), false);
        }
        if (review_spares(x->review, path, &m->node))
                return true;
        if (!m->link_to && !m->keeps_attributes)
                set_node(item, review_shape(x->review, path, &m->node));
        if (x->batch)
                admission = extract_batch_admit(x->batch, m);
        remove_leftovers(x, m->path);
        if (admission == EXTRACT_REFUSED)
                commit_members(x);
        if (admission != EXTRACT_ADMITTED) {
                const bool good = x->failure == 0 && write_item(x, item);
                return record(x, steal_pointer(&item), good);
        }
        if ((r = buffer_content(item)) < 0)
                return fail_reading(x, steal_pointer(&item), r);
        extract_batch_add(x->batch, m);
        g_ptr_array_add(x->deferred, steal_pointer(&item));
        if (extract_batch_is_full(x->batch))
                commit_members(x);
        return true;
}

void extractor_finish(struct extractor *x) {
        commit_members(x);
        while (x->batch && x->failure == 0 && commit_directories(x))
                continue;
        if (x->failure == 0)
                g_tree_foreach(x->directories, finish_directory, x);
}
