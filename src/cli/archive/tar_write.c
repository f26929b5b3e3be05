/* tar_write.c: a tree as a tar stream (pax): hard links, holes, extended attributes, POSIX ACLs, nanoseconds. Sockets are left out, as tar
 * has none; so are the inode numbers and times of change, which only a backup keeps. */
#include "pax.h"
#include "common/progress.h"
#include "tar.h"
#include "lent_files.h"
#include "losses.h"

#include "base/acl.h"
#include "repo/owners.h"
#include <archive.h>
#include <archive_entry.h>
#include <glib.h>
#include <locale.h>
#include <string.h>
#include <sys/stat.h>

#define PIECE (1u << 20)

void tar_locale(void) {
        (void)setlocale(LC_CTYPE, "C.UTF-8"); /* where it is missing, names that are not ASCII are told as problems */
}

void tar_fault(struct archive *a, const char *otherwise, char *buf, size_t size) {
        const char *why = archive_error_string(a) ? archive_error_string(a) : otherwise;
        /* EILSEQ is the library's own, for a format that it does not know. */
        const char *error = archive_errno(a) > 0 && archive_errno(a) != EILSEQ ? strerror(archive_errno(a)) : "";
        bool told = strstr(why, error) != NULL;

        (void)snprintf(buf, size, "%s%s%s", why, told ? "" : ": ", told ? "" : error);
}

struct name {
        uint64_t parent;
        size_t len;
        char text[LIMIT_NAME + 1];
};
struct writer {
        const struct tree *tree;
        struct lent_files *lent; /* NULL: the tree has the content */
        const struct losses *damage;
        struct owners *owners; /* NULL: ids only */
        int fd;
        struct archive *a;             /* the one in use, of: */
        struct archive *text, *binary; /* both write to fd, unbuffered; see choose_writer */
        struct tar_counts counts;
        uint64_t inodes; /* so far; those with further names again */
        char *path;      /* of what is written now, "./a/b" */
        size_t path_len, path_cap;
        GHashTable *first; /* of inodes with several names: number -> path of the first one */
        errint_t err;
        char *fault;
        size_t fault_size;
};

static bool failed(struct writer *w, int code) {
        if (code >= ARCHIVE_WARN || w->err < 0)
                return w->err < 0;
        w->err = -EIO;
        tar_fault(w->a, "the archive cannot be written", w->fault, w->fault_size);
        return true;
}

/* --- attributes */
static void add_acl(struct archive_entry *entry, int type, const uint8_t *value, size_t len) {
        static const int tags[] = {[ACL_OWNER] = ARCHIVE_ENTRY_ACL_USER_OBJ,      [ACL_USER] = ARCHIVE_ENTRY_ACL_USER,
                                   [ACL_OWN_GROUP] = ARCHIVE_ENTRY_ACL_GROUP_OBJ, [ACL_GROUP] = ARCHIVE_ENTRY_ACL_GROUP,
                                   [ACL_MASK] = ARCHIVE_ENTRY_ACL_MASK,           [ACL_OTHER] = ARCHIVE_ENTRY_ACL_OTHER};
        struct acl_entry e;

        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                int tag = e.tag < ARRAY_LEN(tags) ? tags[e.tag] : 0;
                int bits = (int)(e.perm & 7); /* read, write, execute, as libarchive numbers them */
                bool named = tag == ARCHIVE_ENTRY_ACL_USER || tag == ARCHIVE_ENTRY_ACL_GROUP;
                char number[16]; /* passed as a name, because libarchive's ids end at INT_MAX */
                (void)snprintf(number, sizeof(number), "%u", e.id);
                if (tag != 0)
                        (void)archive_entry_acl_add_entry(entry, type, bits, tag, -1, named ? number : NULL);
        }
}

static bool add_xattr(void *ctx, const char *name, size_t len, const uint8_t *value, size_t value_len) {
        struct archive_entry *entry = ctx;
        char text[LIMIT_XATTR_NAME + 1];

        memcpy(text, name, len);
        text[len] = '\0';
        if (strcmp(text, ACL_ACCESS) == 0)
                add_acl(entry, ARCHIVE_ENTRY_ACL_TYPE_ACCESS, value, value_len);
        else if (strcmp(text, ACL_DEFAULT) == 0)
                add_acl(entry, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT, value, value_len);
        else
                archive_entry_xattr_add_entry(entry, text, value, value_len);
        return true;
}

static void add_holes(struct archive_entry *entry, const struct blob *content) {
        uint64_t size = blob_size(content), allocated = blob_allocated(content);
        int64_t at = 0;

        if (allocated >= size)
                return;
        while ((at = blob_next(content, (uint64_t)at, true)) >= 0) {
                int64_t end = blob_next(content, (uint64_t)at, false);
                archive_entry_sparse_add_entry(entry, at, (end < 0 ? (int64_t)size : end) - at);
                if (end < 0)
                        return;
                at = end;
        }
        if (allocated == 0)
                archive_entry_sparse_add_entry(entry, (int64_t)size, 0); /* nothing but a hole */
}

/* --- one name */
static void set_target(struct archive_entry *entry, struct blob *content) {
        char target[LIMIT_PATH + 1];
        size_t n = blob_read(content, 0, target, sizeof(target) - 1);
        target[n] = '\0';
        archive_entry_set_symlink(entry, target);
}

/* libarchive (3.6.2, 3.7.4) cuts the name of a sparse member to fit ustar's name and prefix fields. */
static bool may_be_sparse(const struct writer *w) {
        const char *name = strrchr(w->path, '/') + 1;

        return strlen(name) <= 95 && name - w->path <= 150;
}

static void fill(struct writer *w, struct archive_entry *entry, const struct tree_inode_state *s) {
        const struct attr *a = &s->attr;

        archive_entry_set_pathname(entry, w->path);
        archive_entry_set_mode(entry, a->mode);
        archive_entry_set_uid(entry, a->uid);
        archive_entry_set_gid(entry, a->gid);
        if (w->owners) {
                archive_entry_set_uname(entry, owners_learn(w->owners, false, a->uid));
                archive_entry_set_gname(entry, owners_learn(w->owners, true, a->gid));
        }
        archive_entry_set_mtime(entry, a->mtime.sec, (long)a->mtime.nsec);
        archive_entry_set_atime(entry, a->atime.sec, (long)a->atime.nsec);
        archive_entry_set_size(entry, S_ISREG(a->mode) ? (int64_t)blob_size(s->content) : 0);
        if (S_ISLNK(a->mode))
                set_target(entry, s->content);
        if (S_ISCHR(a->mode) || S_ISBLK(a->mode))
                archive_entry_set_rdev(entry, a->rdev);
        (void)tree_xattr_each(w->tree, a->ino, add_xattr, entry); /* the inode is there */
}

static void count(struct writer *w, const struct tree_inode_state *s) {
        if (S_ISREG(s->attr.mode)) {
                w->counts.files++;
                w->counts.bytes += blob_size(s->content);
        } else if (S_ISDIR(s->attr.mode)) {
                w->counts.directories++;
        } else if (S_ISLNK(s->attr.mode)) {
                w->counts.symlinks++;
        } else {
                w->counts.others++;
        }
}

static void write_content(struct writer *w, const struct blob *content) {
        cleanup_free uint8_t *buffer = xmalloc(PIECE);
        size_t n;

        for (uint64_t at = 0; (n = blob_read(content, at, buffer, PIECE)) > 0; at += n)
                if (archive_write_data(w->a, buffer, n) < 0) {
                        (void)failed(w, ARCHIVE_FATAL);
                        return;
                }
}

/* After a failed write, libarchive frees its buffer only if the archive is closed explicitly. */
static void free_archive(struct archive *a) {
        if (a)
                (void)archive_write_close(a);
        (void)archive_write_free(a);
}

static struct archive *open_archive(int fd, bool binary) {
        struct archive *a = archive_write_new();

        if (a && archive_write_set_format_pax(a) == ARCHIVE_OK &&
            archive_write_set_format_option(a, "pax", "xattrheader", "SCHILY") == ARCHIVE_OK && /* as GNU tar reads them */
            (!binary || archive_write_set_format_option(a, "pax", "hdrcharset", "BINARY") == ARCHIVE_OK) &&
            archive_write_set_bytes_per_block(a, 0) == ARCHIVE_OK && archive_write_open_fd(a, fd) == ARCHIVE_OK)
                return a;
        (void)archive_write_free(a); /* nothing was written */
        return NULL;
}

static bool is_text(const char *name) {
        return !name || g_utf8_validate(name, -1, NULL);
}

/* libarchive rewrites some invalid UTF-8 (surrogate pairs) unless hdrcharset is BINARY. That option holds for a whole writer and makes
 * GNU tar warn, so a second writer takes only the members that need it. */
static bool choose_writer(struct writer *w, struct archive_entry *entry) {
        bool text = is_text(w->path) && is_text(archive_entry_symlink(entry)) && is_text(archive_entry_hardlink(entry));
        struct archive **a = text ? &w->text : &w->binary;

        if (!*a)
                *a = open_archive(w->fd, !text);
        w->a = *a;
        if (!w->a)
                w->err = -ENOMEM;
        return w->a != NULL;
}

static void write_inode(struct writer *w, uint64_t ino) {
        struct tree_inode_state s;
        struct archive_entry *entry;
        const char *first = NULL;
        CLEANUP(blob_unrefp) struct blob *fetched = NULL;
        errint_t fetch_error = 0;

        w->err = tree_inode_state(w->tree, ino, &s);
        if (w->err < 0)
                return;
        if (losses_leaves_out(w->damage, ino, w->path + 1))
                return;
        if (S_ISSOCK(s.attr.mode)) {
                w->counts.left_out++;
                return;
        }
        entry = archive_entry_new();
        fill(w, entry, &s);
        if (!S_ISDIR(s.attr.mode) && s.attr.nlink > 1)
                first = g_hash_table_lookup(w->first, &ino);
        if (first) {
                archive_entry_set_hardlink(entry, first);
                archive_entry_unset_size(entry);
                w->counts.links++;
        } else {
                count(w, &s);
        }
        bool has_data = S_ISREG(s.attr.mode) && !first;
        if (has_data && w->lent && blob_size(s.content) > 0) {
                fetch_error = lent_files_read(w->lent, ino, s.content, &fetched);
                s.content = fetched;
        }
        if (has_data && may_be_sparse(w))
                add_holes(entry, s.content);
        if (choose_writer(w, entry) && !failed(w, archive_write_header(w->a, entry)) && has_data)
                write_content(w, s.content);
        if (fetch_error < 0)
                w->err = fetch_error;
        if (w->err == 0)
                (void)failed(w, archive_write_finish_entry(w->a));
        if (!first && !S_ISDIR(s.attr.mode) && s.attr.nlink > 1)
                (void)g_hash_table_insert(w->first, g_memdup2(&ino, sizeof(ino)), g_strdup(w->path));
        archive_entry_free(entry);
        progress_done(++w->inodes);
}

/* --- all names */
static void path_set(struct writer *w, size_t at, const char *name, size_t len) {
        if (at + len + 2 > w->path_cap) {
                w->path_cap = 2 * (at + len + 2);
                w->path = xrealloc(w->path, w->path_cap);
        }
        w->path[at] = '/';
        memcpy(w->path + at + 1, name, len);
        w->path_len = at + 1 + len;
        w->path[w->path_len] = '\0';
}

struct level { /* of the walk: directories may be nested deeper than a stack should be */
        uint64_t dir, after;
        size_t path_len;
};
struct next_entry {
        bool found;
        uint64_t cookie, ino;
        uint32_t mode;
        size_t len;
        char name[LIMIT_NAME];
};
static bool take_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct next_entry *n = ctx;
        *n = (struct next_entry){.found = true, .cookie = cookie, .ino = ino, .mode = mode, .len = len};
        memcpy(n->name, name, len);
        return false;
}

static void plan_inode(struct writer *w, uint64_t ino) {
        struct tree_inode_state s;

        w->err = tree_inode_state(w->tree, ino, &s);
        if (w->err == 0 && S_ISREG(s.attr.mode) && blob_size(s.content) > 0 &&
            (s.attr.nlink == 1 || g_hash_table_insert(w->first, g_memdup2(&ino, sizeof(ino)), NULL)))
                lent_files_plan(w->lent, ino);
}

static void walk(struct writer *w, void (*visit)(struct writer *w, uint64_t ino)) {
        struct level *stack = NEW(struct level);
        size_t depth = 1;

        w->path_len = 1;
        w->path[1] = '\0';
        g_hash_table_remove_all(w->first);
        visit(w, 1);
        stack[0] = (struct level){.dir = 1, .after = 2 /* behind "." and ".." */, .path_len = w->path_len};
        while (depth > 0 && w->err == 0) {
                struct level *top = &stack[depth - 1];
                struct next_entry n = {0};
                w->err = tree_readdir(w->tree, top->dir, top->after, take_entry, &n);
                if (w->err < 0 || !n.found) {
                        depth--;
                        continue;
                }
                top->after = n.cookie;
                path_set(w, top->path_len, n.name, n.len);
                visit(w, n.ino);
                if (S_ISDIR(n.mode)) {
                        if ((depth & (depth - 1)) == 0)
                                stack = xrealloc(stack, 2 * depth * sizeof(*stack));
                        stack[depth++] = (struct level){.dir = n.ino, .after = 2, .path_len = w->path_len};
                }
        }
        free(stack);
}

/* Closing the archive would fill the member with zeros and add an end mark. */
static void abandon(struct archive *a) {
        if (a)
                (void)archive_write_fail(a);
}

errint_t tar_write(const struct tree *t, struct lent_files *lent, const struct losses *damage, bool owner_names, int fd, struct tar_counts *ret, char *fault, size_t fault_size) {
        CLEANUP(owners_freep) struct owners *owners = owner_names ? owners_new() : NULL;
        struct writer w = {.tree = t, .lent = lent, .owners = owners, .damage = damage, .fd = fd, .fault = fault, .fault_size = fault_size};

        w.first = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
        (void)snprintf(fault, fault_size, "the tree cannot be read");
        w.path = xstrdup(".");
        w.path_cap = 2;
        if (lent)
                walk(&w, plan_inode);
        if (w.err == 0)
                walk(&w, write_inode);
        if (w.err == -ECANCELED) {
                abandon(w.text);
                abandon(w.binary);
        }
        if (w.err == 0)
                (void)failed(&w, archive_write_close(w.a));
        free_archive(w.text); /* the one that is still open adds a second end mark, which readers ignore */
        free_archive(w.binary);
        g_hash_table_destroy(w.first);
        free(w.path);
        *ret = w.counts;
        return w.err;
}
