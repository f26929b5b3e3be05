/* tar_source.c: see tar_source.h. */
#include "tar_source.h"

#include "base/acl.h"

#include <string.h>
#include <sys/stat.h>

static void forget_member(struct tar_source *s) {
        g_clear_pointer(&s->path, g_free);
        g_clear_pointer(&s->link_to, g_free);
        enc_done(&s->xattrs);
        enc_init(&s->xattrs, SSIZE_MAX);
}

void tar_source_done(struct tar_source *s) {
        forget_member(s);
        g_clear_pointer(&s->reader, tar_reader_free);
}

static void report(const struct tar_source *s, const char *why) {
        if (s->reports)
                extractor_report(s->extractor, s->member.name, why);
}

static void reject(struct tar_source *s, const char *why) {
        report(s, why);
        s->member.is_unusable = true;
}

static errint_t read_data(void *source, extract_data_fn fn, void *ctx) {
        const struct tar_source *s = source;
        const uint64_t size = s->member.size;
        struct tar_block b;
        int more = 0;

        while ((more = tar_reader_data(s->reader, &b)) > 0) {
                if (b.offset < 0 || (uint64_t)b.offset > size ||
                    b.len > size - (uint64_t)b.offset) {
                        report(s, "not loaded: its sparse map is damaged");
                        return -ECANCELED;
                }
                const errint_t r = fn(ctx, (uint64_t)b.offset, b.data, b.len);
                if (r < 0)
                        return r;
        }
        if (more == 0)
                return 0;
        report(s, "not loaded: its content is incomplete");
        return -ECANCELED;
}

/* An access ACL decides the permission bits, as it does when it is set. */
static void take_xattrs(struct tar_source *s, struct archive_entry *e, struct txn_node *node) {
        const char *key = nullptr;
        const void *value = nullptr;
        size_t len = 0;

        (void)archive_entry_xattr_reset(e); /* returns their number */
        while (archive_entry_xattr_next(e, &key, &value, &len) == 0) {
                uint32_t permissions = 0;
                if (strcmp(key, ACL_ACCESS) == 0 &&
                    acl_permissions(value, len, &permissions, &(bool){false}))
                        node->mode = (node->mode & ~(uint32_t)ACCESSPERMS) | permissions;
                enc_text(&s->xattrs, key);
                enc_bytes(&s->xattrs, value, len);
        }
        if (s->xattrs.err < 0)
                reject(s, "not loaded: there is no memory for its extended attributes");
        node->xattrs = s->xattrs.data;
        node->xattrs_len = s->xattrs.len;
}

static struct txn_node node_of(struct archive_entry *e) {
        struct txn_node node = {
                .mode = archive_entry_mode(e),
                .uid = (uid_t)archive_entry_uid(e),
                .gid = (gid_t)archive_entry_gid(e),
                .rdev = (uint32_t)archive_entry_rdev(e),
                .atime = {archive_entry_atime(e), (uint32_t)archive_entry_atime_nsec(e)},
                .mtime = {archive_entry_mtime(e), (uint32_t)archive_entry_mtime_nsec(e)}};

        if (!archive_entry_atime_is_set(e))
                node.atime.nsec = UTIME_OMIT;
        if (!archive_entry_mtime_is_set(e))
                node.mtime.nsec = UTIME_OMIT;
        if (S_ISLNK(node.mode))
                node.mode = S_IFLNK | ACCESSPERMS;
        return node;
}

static void take_member(struct tar_source *s, const struct tar_member *from) {
        struct archive_entry *e = from->entry;
        struct extract_member *m = &s->member;

        m->path = s->path;
        m->node = node_of(e);
        m->size = (uint64_t)archive_entry_size(e);
        m->is_sparse = archive_entry_sparse_count(e) > 0;
        m->is_unusable = from->unusable;
        m->target = archive_entry_symlink(e);
        if (from->problem[0])
                report(s, from->problem);
        take_xattrs(s, e, &m->node);
        if (archive_entry_hardlink(e))
                m->link_to = s->link_to = tar_normalise(archive_entry_hardlink(e));
        if (m->is_unusable)
                return;
        if (archive_entry_hardlink(e) && !m->link_to)
                reject(s, "its link target contains '..'");
        else if (archive_entry_rdev(e) > UINT32_MAX)
                reject(s, "cannot be created: Invalid argument");
        else if (S_ISSOCK(m->node.mode))
                reject(s, "its file type is unknown");
}

int tar_source_next(struct tar_source *s) {
        const struct tar_member *from = nullptr;
        int more = 0;

        while ((more = tar_reader_next(s->reader, &from)) > 0) {
                const char *name = archive_entry_pathname(from->entry);
                forget_member(s);
                s->has_members = true;
                s->member = (struct extract_member){.name = name, .read = read_data, .ctx = s};
                s->path = tar_normalise(name);
                if (s->path) {
                        take_member(s, from);
                        break;
                }
                report(s, "its path contains '..'");
        }
        return more;
}
