/* unpack.c: see unpack.h. */
#include "unpack.h"

#include "archive/tar_stream.h"
#include "repl/backup.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define HEAD_BYTES   (64 * KIB) /* comments before a dump must end within these */
#define TAR_MAGIC_AT 257u
#define UTF8_BOM     "\xef\xbb\xbf"
#define MUST_BE      "it must be a config.db or an SQL dump of one, " TAR_STREAM_FORMS

/* In the header of a database. SQLite has no WAL mode in memory. */
enum { HEADER_WRITE_VERSION = 18, HEADER_READ_VERSION = 19, VERSION_WITHOUT_WAL = 1 };

/* The bytes so far, with a NUL behind them. SQLite's allocator fails instead of aborting. */
struct unpacked {
        uint8_t *bytes;
        size_t len, size;
        bool ended;
};

static void unpacked_done(struct unpacked *u) {
        sqlite3_free(u->bytes);
}

static errint_t fail(errint_t error, const char *cause, char fault[SQL_FAULT_MAX]) {
        (void)g_strlcpy(fault, cause, SQL_FAULT_MAX);
        return error;
}

static errint_t read_block(struct tar_stream *in, struct unpacked *u, char fault[SQL_FAULT_MAX]) {
        const void *block = "";
        const ssize_t got = tar_stream_read(in, &block);

        if (got < 0)
                return fail(-EBADMSG, tar_stream_fault(in), fault);
        const size_t len = u->len + (size_t)got;
        if (len > UNPACKED_MAX)
                return fail(-EFBIG, UNPACKED_TOO_LARGE, fault);
        if (len >= u->size) {
                uint8_t *larger = sqlite3_realloc64(u->bytes, len + len / 4 + 1);
                if (!larger)
                        return fail(-ENOMEM, "it is too large for the available memory", fault);
                u->bytes = larger;
                u->size = len + len / 4 + 1;
        }
        memcpy(u->bytes + u->len, got > 0 ? block : "", (size_t)got);
        u->bytes[len] = '\0';
        u->len = len;
        u->ended = got == 0;
        return 0;
}

static bool has_at(const struct unpacked *u, size_t at, const char *magic) {
        return u->len >= at + strlen(magic) && memcmp(u->bytes + at, magic, strlen(magic)) == 0;
}

static const char *skip_comments(const char *text) {
        for (;;) {
                text += strspn(text, " \t\r\n");
                const char *end = g_str_has_prefix(text, "--")   ? "\n"
                                  : g_str_has_prefix(text, "/*") ? "*/"
                                                                 : NULL;
                const char *found = end ? strstr(text + strlen("--"), end) : NULL;
                if (!found)
                        return text;
                text = found + strlen(end);
        }
}

static bool begins_a_dump(const struct unpacked *u) {
        static const char *const keywords[] = {"PRAGMA", "BEGIN", "CREATE"};
        const char *text = (const char *)u->bytes;

        text = skip_comments(has_at(u, 0, UTF8_BOM) ? text + strlen(UTF8_BOM) : text);
        for (size_t i = 0; i < ARRAY_LEN(keywords); i++)
                if (g_ascii_strncasecmp(text, keywords[i], strlen(keywords[i])) == 0)
                        return !has_at(u, TAR_MAGIC_AT, "ustar");
        return false;
}

static const char *describe_other(const struct unpacked *u) {
        if (has_at(u, TAR_MAGIC_AT, "ustar"))
                return "it is a tar archive, so extract the file first; " MUST_BE;
        if (has_at(u, 0, "\xff\xfe") || has_at(u, 0, "\xfe\xff"))
                return "it is UTF-16, so convert it with iconv -f UTF-16 -t UTF-8; " MUST_BE;
        if (has_at(u, 0, BACKUP_MAGIC))
                return "it is a Coterie backup, which `coterie restore` reads if it is not "
                       "compressed; " MUST_BE;
        return "it has no header that is known here; " MUST_BE;
}

errint_t unpack_bytes(uint8_t *bytes, size_t len, sqlite3 **ret, char ret_fault[SQL_FAULT_MAX]) {
        CLEANUP(sql_closep) sqlite3 *memory = NULL;

        if (!bytes || sqlite3_open(":memory:", &memory) != SQLITE_OK) {
                sqlite3_free(bytes);
                return fail(-ENOMEM, strerror(ENOMEM), ret_fault);
        }
        if (len > HEADER_READ_VERSION)
                bytes[HEADER_WRITE_VERSION] = bytes[HEADER_READ_VERSION] = VERSION_WITHOUT_WAL;
        if (sqlite3_deserialize(memory, "main", bytes, (sqlite3_int64)len, (sqlite3_int64)len,
                                SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_READONLY) !=
            SQLITE_OK)
                return fail(-EBADMSG, sqlite3_errmsg(memory), ret_fault);
        *ret = steal_pointer(&memory);
        return 0;
}

errint_t unpack_database(int fd, sqlite3 **ret, char ret_fault[SQL_FAULT_MAX]) {
        CLEANUP(tar_stream_freep) struct tar_stream *in = tar_stream_new(fd, -1, nullptr);
        CLEANUP(unpacked_done) struct unpacked u = {0};
        struct stat st;
        const bool is_regular = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
        errint_t r = 0;

        if (is_regular && st.st_size == 0)
                return fail(-ENOMSG, "it is empty; " MUST_BE, ret_fault);
        while (r == 0 && !u.ended && u.len < HEAD_BYTES)
                r = read_block(in, &u, ret_fault);
        if (r < 0) {
                (void)g_strlcat(ret_fault, "; " MUST_BE, SQL_FAULT_MAX);
                return r;
        }
        const bool is_database = has_at(&u, 0, SQLITE_MAGIC);
        if (!is_database && !begins_a_dump(&u))
                return fail(-ENOMSG, describe_other(&u), ret_fault);
        if (is_regular && (uint64_t)st.st_size > UNPACKED_MAX)
                return fail(-EFBIG, UNPACKED_TOO_LARGE, ret_fault);
        while (r == 0 && !u.ended)
                r = read_block(in, &u, ret_fault);
        if (r < 0)
                return r;
        if (is_database)
                return unpack_bytes(steal_pointer(&u.bytes), u.len, ret, ret_fault);
        return sql_dump_load((const char *)u.bytes, u.len, ret, ret_fault);
}
