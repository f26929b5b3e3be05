/* tar_reader.c: see tar_reader.h. libarchive parses the decompressed stream. The header bytes that
 * it is fed are kept for pax.c. */
#include "tar_reader.h"

#include "pax.h"
#include "tar.h"
#include "tar_stream.h"
#include <archive.h>
#include <glib.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

#define HEADERS_MAX ((size_t)64 << 20) /* of one member */
#define GLOBALS_MAX ((size_t)1 << 20)
#define XATTR_KEY   "SCHILY.xattr."
#define TOO_LARGE   "it is larger than the tree may be"
#define MUST_BE     "it must be a tar archive, " TAR_STREAM_FORMS

struct tar_reader {
        struct tar_stream *stream;
        struct tar_quota *quota;
        struct archive *tar;
        GByteArray *window; /* the decompressed bytes from window_at on */
        int64_t window_at;
        bool in_data, numeric_owner, paused;
        mode_t input_type;
        GHashTable *globals; /* the global records in force: GString by key */
        size_t globals_len;  /* of their keys and values */
        struct tar_member member;
        char fault[TAR_FAULT_SIZE];
};

/* Keeps the first reason: later ones follow from it. */
static errint_t fail(struct tar_reader *r, struct archive *a, const char *why) {
        if (!r->fault[0] && a)
                tar_fault(a, why, r->fault, sizeof(r->fault));
        else if (!r->fault[0])
                (void)snprintf(r->fault, sizeof(r->fault), "%s", why);
        return -EBADMSG;
}

static la_ssize_t feed(struct archive *tar, void *ctx, const void **ret) {
        struct tar_reader *r = ctx;
        ssize_t len = tar_stream_read(r->stream, ret);

        if (len <= 0)
                return len < 0 ? fail(r, NULL, tar_stream_fault(r->stream)) : 0;
        if (r->window->len > 0) {
                int64_t keep = r->in_data ? archive_filter_bytes(tar, 0)
                                          : archive_read_header_position(tar);
                g_byte_array_remove_range(r->window, 0, (guint)(keep - r->window_at));
                r->window_at = keep;
        }
        if (r->window->len + (size_t)len > HEADERS_MAX)
                return fail(r, NULL, "a member has more than 64 MiB of headers");
        g_byte_array_append(r->window, *ret, (guint)len);
        return len;
}

static void free_string(void *string) {
        (void)g_string_free(string, TRUE);
}

struct tar_reader *tar_reader_new(int fd, int copy, struct tar_quota *quota, bool numeric_owner) {
        struct tar_reader *r = NEW(struct tar_reader);
        struct stat st;

        r->input_type = fstat(fd, &st) == 0 ? st.st_mode & S_IFMT : 0;
        r->stream = tar_stream_new(fd, copy, quota);
        r->quota = quota;
        r->numeric_owner = numeric_owner;
        r->globals = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free_string);
        r->tar = archive_read_new();
        r->window = g_byte_array_new();
        POST(r->tar);
        (void)archive_read_support_format_tar(r->tar);
        /* The first tar_reader_next returns this error. */
        if (archive_read_open(r->tar, r, NULL, feed, NULL) != ARCHIVE_OK) {
                (void)fail(r, r->tar, "it cannot be read");
                (void)g_strlcat(r->fault, "; " MUST_BE, sizeof(r->fault));
        }
        return r;
}

void tar_reader_free(struct tar_reader *r) {
        if (!r)
                return;
        (void)archive_read_free(r->tar); /* nothing was written */
        tar_stream_free(r->stream);
        g_byte_array_unref(r->window);
        g_hash_table_unref(r->globals);
        free(r);
}

const char *tar_reader_fault(const struct tar_reader *r) {
        return r->fault;
}

bool tar_reader_paused(const struct tar_reader *r) {
        return r->paused;
}

errint_t tar_reader_copy_error(const struct tar_reader *r) {
        return tar_stream_copy_error(r->stream);
}

char *tar_normalise(const char *path) {
        GString *out = g_string_sized_new(strlen(path) + 1);

        for (const char *name = path, *end; *name; name = end + (*end == '/')) {
                end = strchrnul(name, '/');
                const gssize len = end - name;
                if (len == 2 && name[0] == '.' && name[1] == '.')
                        return g_string_free(out, true);
                if (len == 0 || (len == 1 && name[0] == '.'))
                        continue;
                g_string_append_c(out, '/');
                g_string_append_len(out, name, len);
        }
        if (out->len == 0)
                g_string_append_c(out, '/');
        return g_string_free(out, false);
}

static void reject(struct tar_member *m, const char *why) {
        (void)snprintf(m->problem, sizeof(m->problem), "%s", why);
        m->unusable = true;
}

static int64_t id_of(bool group, const char *name, int64_t fallback) {
        if (!name || !name[0])
                return fallback;
        if (group) {
                const struct group *g = getgrnam(name);
                return g ? g->gr_gid : fallback;
        }
        const struct passwd *p = getpwnam(name);
        return p ? p->pw_uid : fallback;
}

static int64_t acl_id_of(void *ctx, bool group, const char *name, int64_t fallback) {
        struct tar_reader *r = ctx;
        struct tar_member *m = &r->member;
        int64_t id = r->numeric_owner && fallback >= 0 ? fallback : id_of(group, name, fallback);
        char quoted[256];

        if (id < 0 && !m->problem[0])
                (void)snprintf(m->problem, sizeof(m->problem),
                               "unknown %s %s left out of the ACL; create it and load again",
                               group ? "group" : "user",
                               log_quote(name, strlen(name), quoted, sizeof(quoted)));
        return id;
}

/* Without a pax record, libarchive may still have an ACL from a Solaris header. */
static void add_acl(struct tar_reader *r, int type, const char *name, const char *record) {
        struct tar_member *m = &r->member;
        cleanup_free char *other = NULL;
        CLEANUP(enc_done) struct enc value = {0};

        if (!record && archive_entry_acl_count(m->entry, type) > 0)
                other = archive_entry_acl_to_text(m->entry, NULL,
                                                  type | ARCHIVE_ENTRY_ACL_STYLE_EXTRA_ID);
        const char *text = record ? record : other;
        if (!text || !text[0])
                return;
        enc_init(&value, LIMIT_XATTR_VALUE);
        if (pax_encode_acl(text, acl_id_of, r, &value) < 0)
                reject(m, "its ACL is malformed");
        else
                archive_entry_xattr_add_entry(m->entry, name, value.data, value.len);
}

struct records {
        struct tar_member *member;
        bool has_xattrs;
        bool path_first;   /* path precedes GNU.sparse.name */
        GHashTable *texts; /* all other records, by key */
        GHashTable *own;   /* the keys that the member has itself */
};

static void take_record(void *ctx, const char *key, const char *value, size_t len) {
        struct records *records = ctx;
        struct archive_entry *entry = records->member->entry;

        if (strcmp(key, "GNU.sparse.name") == 0)
                records->path_first = g_hash_table_contains(records->texts, "path");
        if (!g_str_has_prefix(key, XATTR_KEY)) {
                if (strlen(value) < len &&
                    (g_str_has_suffix(key, "path") || g_str_has_suffix(key, ".name")))
                        reject(records->member, "its name or link target contains a NUL byte");
                if (len > 0)
                        g_hash_table_insert(records->texts, g_strdup(key), g_strdup(value));
                return;
        }
        cleanup_free char *name = xstrdup(key + strlen(XATTR_KEY));
        if (!records->has_xattrs)
                archive_entry_xattr_clear(entry);
        records->has_xattrs = true;
        pax_decode_name(name);
        archive_entry_xattr_add_entry(entry, name, value, len);
}

static void take_own(void *ctx, const char *key, const char *value, size_t len) {
        (void)g_hash_table_add(((struct records *)ctx)->own, g_strdup(key));
        take_record(ctx, key, value, len);
}

/* An empty value withdraws the record. */
static void keep_global(void *ctx, const char *key, const char *value, size_t len) {
        struct tar_reader *r = ctx;
        const GString *old = g_hash_table_lookup(r->globals, key);

        r->globals_len -= old ? strlen(key) + old->len : 0;
        r->globals_len += len > 0 ? strlen(key) + len : 0;
        if (len > 0)
                g_hash_table_insert(r->globals, g_strdup(key),
                                    g_string_new_len(value, (gssize)len));
        else
                g_hash_table_remove(r->globals, key);
}

/* Sets what libarchive takes from a member's own records, but not from global ones. */
static bool set_field(struct archive_entry *entry, const char *key, const char *value) {
        struct timespec time;
        gint64 id;

        if (strcmp(key, "uname") == 0)
                archive_entry_copy_uname(entry, value);
        if (strcmp(key, "gname") == 0)
                archive_entry_copy_gname(entry, value);
        if (strcmp(key, "uid") == 0 || strcmp(key, "gid") == 0) {
                if (!g_ascii_string_to_signed(value, 10, 0, INT64_MAX, &id, NULL))
                        return false;
                (key[0] == 'u' ? archive_entry_set_uid : archive_entry_set_gid)(entry, id);
        }
        if (strcmp(key, "mtime") == 0 || strcmp(key, "atime") == 0) {
                if (pax_parse_time(value, &time) < 0)
                        return false;
                (key[0] == 'm' ? archive_entry_set_mtime
                               : archive_entry_set_atime)(entry, time.tv_sec, time.tv_nsec);
        }
        return true;
}

static void take_global(void *key, void *string, void *ctx) {
        struct records *records = ctx;
        const GString *value = string;

        if (g_hash_table_contains(records->own, key))
                return;
        take_record(records, key, value->str, value->len);
        if (!set_field(records->member->entry, key, value->str))
                reject(records->member, "a global pax header has a malformed id or time");
}

/* Replaces what libarchive made of the pax records with what they say. */
static void apply_records(struct tar_reader *r, const uint8_t *headers, size_t len) {
        struct tar_member *m = &r->member;
        g_autoptr(GHashTable) own = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        g_autoptr(GHashTable) texts =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        struct records records = {.member = m, .texts = texts, .own = own};
        int type = pax_each_record(headers, len, take_own, &records);
        g_hash_table_foreach(r->globals, take_global, &records);
        const char *path = g_hash_table_lookup(texts, "path");
        const char *sparse_name = g_hash_table_lookup(texts, "GNU.sparse.name");
        const char *target = g_hash_table_lookup(texts, "linkpath");
        const char *label = g_hash_table_lookup(texts, "RHT.security.selinux");

        /* The path of a sparse member is usually a placeholder. libarchive writes the real one,
         * ahead of a sparse name that its version 3.6 truncates. */
        if (sparse_name && (!path || !records.path_first || strstr(path, "GNUSparseFile.")))
                path = sparse_name;
        if (path)
                archive_entry_copy_pathname(m->entry, path);
        if (target && type == '1')
                archive_entry_copy_hardlink(m->entry, target);
        if (target && type == '2')
                archive_entry_copy_symlink(m->entry, target);
        if (label && records.has_xattrs)
                archive_entry_xattr_add_entry(m->entry, "security.selinux", label, strlen(label));
        add_acl(r, ARCHIVE_ENTRY_ACL_TYPE_ACCESS, ACL_ACCESS,
                g_hash_table_lookup(texts, "SCHILY.acl.access"));
        add_acl(r, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT, ACL_DEFAULT,
                g_hash_table_lookup(texts, "SCHILY.acl.default"));
        if (type < 0)
                reject(m, "its pax header is malformed");
        if (type == 'M')
                reject(m, "it continues a file from another volume; extract it with tar -M");
}

static void resolve_owner(struct tar_member *m, bool numeric) {
        int64_t uid = id_of(false, numeric ? NULL : archive_entry_uname(m->entry),
                            archive_entry_uid(m->entry));
        int64_t gid = id_of(true, numeric ? NULL : archive_entry_gname(m->entry),
                            archive_entry_gid(m->entry));

        if ((uint64_t)uid >= UINT32_MAX || (uint64_t)gid >= UINT32_MAX)
                reject(m, "its user or group id is out of range");
        archive_entry_set_uid(m->entry, uid);
        archive_entry_set_gid(m->entry, gid);
}

/* A dump puts a dot before each path, and a slash behind that of a directory. */
static bool is_too_long(const char *path) {
        return path && strlen(path) > LIMIT_PATH + strlen("./");
}

/* Whether the warning is about something that apply_records replaces. */
static bool is_harmless(const char *warning) {
        return warning &&
               (strstr(warning, "can't be converted from") ||
                strstr(warning, "SCHILY.acl.access") || strstr(warning, "SCHILY.acl.default"));
}

/* A zeroed header looks like the end marker, so what follows is searched: a file to its end, and a
 * pipe, which may be endless, up to a limit. A pipe may stay open only if its bytes are a complete
 * archive: zeros fill the marker's record and no more or, less conclusively, nothing follows the
 * marker. A device may hold an older archive behind this one. Returns the fault, or NULL. */
static const char *check_rest(struct tar_reader *r, int64_t marker) {
        enum { BLOCK = 512, RECORD = 20 * BLOCK, MAGIC_AT = 257 };
        enum { MARKER = 2 * BLOCK, PADDED_MS = 1000, UNPADDED_MS = 20000 };
        static const uint8_t zeros[BLOCK];
        size_t at = (size_t)(marker - r->window_at);
        const void *more = NULL;
        uint64_t searched = 0;
        bool blank = true;

        while (!S_ISBLK(r->input_type) && !S_ISCHR(r->input_type)) {
                for (; at + BLOCK <= r->window->len; at += BLOCK, searched += BLOCK) {
                        if (memcmp(r->window->data + at + MAGIC_AT, "ustar", 5) == 0)
                                return "members follow its end marker: it is damaged or several "
                                       "archives, which `tar --ignore-zeros` can read";
                        blank = blank && memcmp(r->window->data + at, zeros, BLOCK) == 0;
                }
                if (marker == 0 && !blank)
                        return "it begins with zeros, as a disk image does; " MUST_BE;
                if (!S_ISREG(r->input_type) && searched > (blank ? 64 : 1024) * MIB)
                        break;
                const bool padded =
                        searched < MARKER + RECORD && ((uint64_t)marker + searched) % RECORD == 0;
                r->paused = blank && at == r->window->len && (padded || searched == MARKER) &&
                            tar_stream_is_idle(r->stream, padded ? PADDED_MS : UNPADDED_MS);
                if (r->paused)
                        break;
                ssize_t len = tar_stream_read(r->stream, &more);
                if (len <= 0)
                        break;
                g_byte_array_remove_range(r->window, 0, (guint)at);
                g_byte_array_append(r->window, more, (guint)len);
                at = 0;
        }
        return NULL;
}

static int finish(struct tar_reader *r, int64_t marker) {
        const char *fault = check_rest(r, marker);

        if (fault)
                return fail(r, NULL, fault);
        return tar_stream_finish(r->stream) < 0 ? fail(r, NULL, tar_stream_fault(r->stream)) : 0;
}

/* The quota also counts the data that nobody has asked for. */
static bool skip_data(struct tar_reader *r) {
        int more = r->quota != nullptr;

        while (more > 0)
                more = tar_reader_data(r, &(struct tar_block){});
        return more == 0 && archive_read_data_skip(r->tar) == ARCHIVE_OK;
}

int tar_reader_next(struct tar_reader *r, const struct tar_member **ret) {
        struct tar_member *m = &r->member;

        if (r->fault[0] || (r->in_data && !skip_data(r)))
                return fail(r, r->tar, "it cannot be read");
        *m = (struct tar_member){0};
        r->in_data = false;
        int code = archive_read_next_header(r->tar, &m->entry);
        int64_t start = archive_read_header_position(r->tar);

        if (code == ARCHIVE_EOF && archive_filter_bytes(r->tar, 0) > start)
                return finish(r, start);
        if (code == ARCHIVE_EOF)
                return fail(r, NULL, "it is truncated: the end marker is missing");
        if (code != ARCHIVE_OK && code != ARCHIVE_WARN)
                return fail(r, r->tar, "it cannot be read");
        r->in_data = true;
        if (code == ARCHIVE_WARN && !is_harmless(archive_error_string(r->tar))) {
                tar_fault(r->tar, "its header is damaged", m->problem, sizeof(m->problem));
                m->unusable = true; /* its name or size may be wrong */
        }
        size_t at = (size_t)(start - r->window_at);
        POST(at <= r->window->len);
        if (pax_each_global(r->window->data + at, r->window->len - at, keep_global, r) < 0)
                return fail(r, NULL, "a pax header is malformed");
        if (r->globals_len > GLOBALS_MAX)
                return fail(r, NULL, "it has more than 1 MiB of global pax records");
        apply_records(r, r->window->data + at, r->window->len - at);
        resolve_owner(m, r->numeric_owner);
        if (!archive_entry_pathname(m->entry))
                archive_entry_copy_pathname(m->entry, "");
        if (!archive_entry_pathname(m->entry)[0])
                reject(m, "it has no name");
        if (is_too_long(archive_entry_pathname(m->entry)) ||
            is_too_long(archive_entry_hardlink(m->entry)))
                reject(m, "its path is longer than the limit of 4096 bytes");
        if (!tar_quota_add_member(r->quota, archive_entry_pathname(m->entry),
                                  archive_entry_hardlink(m->entry)))
                return fail(r, nullptr, TOO_LARGE);
        *ret = m;
        return 1;
}

int tar_reader_data(struct tar_reader *r, struct tar_block *ret) {
        struct tar_block block;
        int code = archive_read_data_block(r->tar, &block.data, &block.len, &block.offset);

        if (code == ARCHIVE_EOF)
                return 0;
        if (code != ARCHIVE_OK)
                return fail(r, r->tar, "it cannot be read");
        if (!tar_quota_add_data(r->quota, block.data, block.len))
                return fail(r, nullptr, TOO_LARGE);
        *ret = block;
        return 1;
}
