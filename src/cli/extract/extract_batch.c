/* extract_batch.c: see extract_batch.h. */
#include "extract_batch.h"

#include "base/io.h"
#include "exposure/rights.h"
#include "mounted/mounted.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Other writers wait while a transaction travels, and a refused one is repeated file by file. */
#define BATCH_PATHS 4096
#define BATCH_BYTES (8 * MIB)

#define STATUS_MAX     (4 * MIB)
#define SET_ATTRIBUTES (TXN_SET_MODE | TXN_SET_UID | TXN_SET_GID | TXN_SET_MTIME)

struct extract_batch {
        const struct cli *cli;
        extract_open_fn open_path;
        void *ctx;
        char *top; /* the tree's path of the directory; "" for the root */
        uint64_t mount_id;
        mode_t umask;
        struct rule_shaper *rules;
        GTree *entries; /* path -> struct txn_entry */
        GString *way;   /* a directory that is listed, and passed with all above it; or "" */
        uint64_t bytes;
};

static bool stat_fd(int fd, struct statx *ret) {
        return statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_MNT_ID, ret) == 0;
}

static bool only_root_writes(mode_t mode, uid_t uid) {
        return S_ISDIR(mode) && uid == 0 && !(mode & (S_IWGRP | S_IWOTH));
}

static bool only_root_writes_above(int root, const char *top) {
        for (const char *end = top; end; end = strchr(end + 1, '/')) {
                g_autofree char *above = g_strdup_printf(".%.*s", (int)(end - top), top);
                struct stat st;
                if (fstatat(root, above, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
                    !only_root_writes(st.st_mode, st.st_uid))
                        return false;
        }
        return true;
}

/* In this mount namespace, the daemon's mount point could show another tree. */
static bool is_served_by(int root, const json_t *status) {
        cleanup_free char *text = NULL;
        size_t len = 0;

        if (io_read_file(root, ".coterie/status", STATUS_MAX, &text, &len) < 0)
                return false;
        json_auto_t *shown = json_loadb(text, len, 0, NULL);
        return json_equal(json_object_get(shown, "pid"), json_object_get(status, "pid")) &&
               json_equal(json_object_get(shown, "database"), json_object_get(status, "database"));
}

struct extract_batch *extract_batch_new(const struct review *review, int directory,
                                        extract_open_fn open_path, void *ctx) {
        const struct cli *cli = review_cli(review);
        g_autofree char *here = tree_mount_path(directory);
        cleanup_free char *mountpoint = NULL;
        cleanup_fd int root = -1;
        struct statx st;

        if (!here[0] || geteuid() != 0 || !tree_mount_holds(here) || access(here, W_OK) < 0)
                return NULL;
        json_auto_t *status =
                cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});
        if (!status || !tree_mount_open(cli_text(status, "mountpoint"), &mountpoint, &root))
                return NULL;
        const char *top = resolve_below(mountpoint, here);
        if (!top || !only_root_writes_above(root, top) || !stat_fd(root, &st) ||
            !is_served_by(root, status))
                return NULL;
        struct extract_batch *b = NEW(struct extract_batch);
        *b = (struct extract_batch){.cli = cli,
                                    .open_path = open_path,
                                    .ctx = ctx,
                                    .top = xstrdup(strcmp(top, "/") == 0 ? "" : top),
                                    .mount_id = st.stx_mnt_id,
                                    .umask = umask(0),
                                    .rules = review_rules(review),
                                    .way = g_string_new(""),
                                    .entries = g_tree_new_full(path_compare, NULL, g_free, g_free)};
        (void)umask(b->umask);
        return b;
}

void extract_batch_free(struct extract_batch *b) {
        if (!b)
                return;
        g_tree_unref(b->entries);
        (void)g_string_free(b->way, true);
        free(b->top);
        free(b);
}

static char *path_in_tree(const struct extract_batch *b, const char *path) {
        if (b->top[0] && !path[1])
                return g_strdup(b->top);
        return g_strconcat(b->top, path, NULL);
}

/* Gives the node its forced owner and mode. False: it cannot be there, or would be a lock. */
static bool apply_rules(const struct extract_batch *b, const char *path, struct txn_node *n) {
        g_autofree char *full = path_in_tree(b, path);

        return txn_path_check(full) == 0 && rule_shape(b->rules, full, n) == 0 &&
               rule_shaper_allows_type(b->rules, full, n->mode) &&
               !(S_ISDIR(n->mode) && rule_shaper_is_lock(b->rules, full));
}

static bool put_directory(const struct extract_batch *b, const char *path, mode_t mode,
                          struct txn_entry *e) {
        struct txn_node n = {.mode = S_IFDIR | mode, .gid = getegid()};

        if (!apply_rules(b, path, &n))
                return false;
        e->action = TXN_PUT;
        e->node = n;
        return true;
}

static struct txn_entry *insert(struct extract_batch *b, const char *path, struct txn_entry e) {
        struct txn_entry *copy = g_memdup2(&e, sizeof(e));

        g_tree_replace(b->entries, g_strdup(path), copy);
        return copy;
}

/* Lists a path under the condition that it is as the mount shows it now. NULL: it is a mount point,
 * has xattrs (such as a default ACL) or further names, or cannot be opened. */
static struct txn_entry *observe(struct extract_batch *b, const char *path) {
        cleanup_fd int fd = b->open_path(b->ctx, path);
        struct statx st;
        char link[32];

        if (fd == -ENOENT)
                return insert(b, path, (struct txn_entry){.condition = TXN_IF_ABSENT});
        if (fd < 0 || !stat_fd(fd, &st) || st.stx_mnt_id != b->mount_id ||
            (!S_ISDIR(st.stx_mode) && st.stx_nlink != 1) ||
            listxattr(fd_path(fd, link), NULL, 0) != 0)
                return NULL;
        struct txn_entry e = {.condition = S_ISDIR(st.stx_mode) ? TXN_IF_STATE : TXN_IF_ANY,
                              .node = {.mode = st.stx_mode, .uid = st.stx_uid, .gid = st.stx_gid}};
        e.state = txn_node_state(&e.node);
        return insert(b, path, e);
}

static struct txn_entry *find_or_observe(struct extract_batch *b, const char *path,
                                         bool is_absent) {
        struct txn_entry *e = g_tree_lookup(b->entries, path);

        if (e)
                return e;
        if (is_absent)
                return insert(b, path, (struct txn_entry){.condition = TXN_IF_ABSENT});
        return observe(b, path);
}

static bool way_is_absent(const struct extract_batch *b) {
        const struct txn_entry *e = g_tree_lookup(b->entries, b->way->str);

        return e && e->condition == TXN_IF_ABSENT;
}

/* Extends the way by a directory, which will be created if it is missing. */
static bool pass(struct extract_batch *b, const char *directory) {
        struct txn_entry *e = find_or_observe(b, directory, way_is_absent(b));

        if (!e || (e->node.mode == 0 && !put_directory(b, directory, 0775 & ~b->umask, e)) ||
            !only_root_writes(e->node.mode, e->node.uid))
                return false;
        g_string_assign(b->way, directory);
        return true;
}

/* Lists the path and the directories above it. The way then ends above the path, so the caller may
 * change the entry. */
static struct txn_entry *entry_at(struct extract_batch *b, const char *path) {
        while (b->way->len > 0 && !path_is_below(path, b->way->str))
                g_string_truncate(b->way, path_go_up(b->way->str) ? strlen(b->way->str) : 0);
        if (b->way->len == 0 && path[1] && !pass(b, "/"))
                return NULL;
        for (const char *slash; (slash = strchr(path + b->way->len + 1, '/'));) {
                g_autofree char *directory = g_strndup(path, (size_t)(slash - path));
                if (!pass(b, directory))
                        return NULL;
        }
        return find_or_observe(b, path, way_is_absent(b));
}

/* The kernel has to check xattrs, and a transaction has neither holes nor hard links. */
static bool is_plain(const struct extract_member *m) {
        const uint32_t mode = m->node.mode;

        return (S_ISREG(mode) || S_ISDIR(mode) || (S_ISLNK(mode) && m->target)) && !m->link_to &&
               m->node.xattrs_len == 0 && !m->is_sparse && m->node.mtime.nsec != UTIME_OMIT &&
               m->size <= EXTRACT_BATCH_FILE_BYTES;
}

static bool can_carry(const struct extract_batch *b, const struct extract_member *m) {
        struct txn_node node = m->node;

        return is_plain(m) && !m->keeps_attributes && apply_rules(b, m->path, &node);
}

static void put(struct txn_entry *e, const struct extract_member *m, unsigned set) {
        e->action = TXN_PUT;
        e->set = set;
        e->node = m->node;
        if (m->node.atime.nsec != UTIME_OMIT)
                e->set |= TXN_SET_ATIME;
}

enum extract_admission extract_batch_admit(struct extract_batch *b,
                                           const struct extract_member *m) {
        const struct txn_node *wanted = &m->node;

        /* Extracting it may change its attributes, so it is not observed yet. */
        if (S_ISDIR(wanted->mode) && is_plain(m) && !g_tree_lookup(b->entries, m->path)) {
                cleanup_fd int fd = b->open_path(b->ctx, m->path);
                struct statx st;
                if (fd >= 0 && stat_fd(fd, &st) && S_ISDIR(st.stx_mode))
                        return EXTRACT_DIRECTORY;
        }
        const struct txn_entry *old = can_carry(b, m) ? entry_at(b, m->path) : NULL;
        if (old && old->action == TXN_PUT && S_ISDIR(old->node.mode) && S_ISDIR(wanted->mode))
                return EXTRACT_ADMITTED; /* it comes after its contents */
        if (!old || old->action != TXN_CHECK || S_ISDIR(old->node.mode))
                return EXTRACT_REFUSED;
        /* A file with the same content keeps its inode, which others may have open for writing. */
        if (old->node.mode != 0 && !rights_equal(&old->node, wanted))
                return EXTRACT_REFUSED;
        return EXTRACT_ADMITTED;
}

void extract_batch_add(struct extract_batch *b, const struct extract_member *m) {
        struct txn_entry *e = g_tree_lookup(b->entries, m->path);

        if (S_ISDIR(m->node.mode))
                (void)put_directory(b, m->path, INODE_UNFINISHED, e); /* it was admitted */
        else
                put(e, m, TXN_SET_ALL);
        b->bytes += blob_size(m->node.content);
}

bool extract_batch_update(struct extract_batch *b, const struct extract_member *m) {
        cleanup_fd int fd = b->open_path(b->ctx, m->path);
        struct txn_entry *e = fd >= 0 && can_carry(b, m) ? entry_at(b, m->path) : NULL;

        if (!e || e->condition != TXN_IF_STATE)
                return false;
        put(e, m, SET_ATTRIBUTES);
        return true;
}

bool extract_batch_is_full(const struct extract_batch *b) {
        return g_tree_nnodes(b->entries) >= BATCH_PATHS || b->bytes >= BATCH_BYTES;
}

bool extract_batch_commit(struct extract_batch *b) {
        g_autoptr(GArray) entries = g_array_new(FALSE, FALSE, sizeof(struct txn_entry));
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
        enum submit_outcome outcome = SUBMIT_APPLIED;
        bool changes = false;

        for (GTreeNode *n = g_tree_node_first(b->entries); n; n = g_tree_node_next(n)) {
                struct txn_entry e = *(struct txn_entry *)g_tree_node_value(n);
                g_ptr_array_add(paths, path_in_tree(b, g_tree_node_key(n)));
                e.path = paths->pdata[paths->len - 1];
                g_array_append_val(entries, e);
                changes |= e.action == TXN_PUT;
        }
        g_tree_remove_all(b->entries);
        g_string_truncate(b->way, 0);
        b->bytes = 0;
        if (!changes)
                return true;
        const struct cli_problem p =
                submit_entries(b->cli, (void *)entries->data, entries->len, false, &outcome);
        if (outcome != SUBMIT_UNKNOWN)
                return cli_drop(p) == 0;
        (void)cli_tell(b->cli, p);
        (void)cli_fail(b->cli, 0, "writing those files through the mount instead");
        return false;
}
