/* source.c: see source.h. */
#include "source.h"

#include "unpack.h"
#include "wal.h"

#include "base/io.h"
#include "base/resolve.h"
#include "core/limits.h"
#include "store/files.h"

#include <fcntl.h>
#include <glib.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define WAL_HEADER    32u
#define COPY_ATTEMPTS 10

static const char *const suffixes[] = {"", "-wal", "-journal", "-shm"};
#define SUFFIXES_COPIED 3u /* the last file is an index that SQLite rebuilds */

static errint_t fail(errint_t error, const char *what, const char *cause,
                     char fault[SQL_FAULT_MAX]) {
        (void)snprintf(fault, SQL_FAULT_MAX, "%s%s", what, cause ? cause : strerror(-error));
        return error;
}

/* --- a database, which pmxcfs may be writing */

/* A copy of the database and then of the log is consistent if the log was not started anew in
 * between, which changes its header. Without a log, the database must not have changed. */
struct version {
        uint8_t wal_header[WAL_HEADER];
        struct timespec changed;
};

static struct version version_of(const char *path) {
        g_autofree char *wal = g_strconcat(path, "-wal", NULL);
        cleanup_fd int fd = open(wal, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        struct version v = {0};
        struct stat st;

        if ((fd < 0 || read(fd, v.wal_header, WAL_HEADER) != WAL_HEADER) && stat(path, &st) == 0)
                v.changed = st.st_ctim;
        return v;
}

static errint_t copy_file(const char *from, const char *to, char why[RESOLVE_WHY]) {
        cleanup_fd int in = -1;
        cleanup_fd int out = -1;
        char buffer[64 * KIB];
        errint_t r = resolve_open(from, O_RDONLY | O_NONBLOCK, 0, &in, why);

        if (r == 0)
                r = resolve_open(to, O_WRONLY | O_CREAT | O_EXCL, 0600, &out, why);
        for (size_t n = 1; r == 0 && n > 0;)
                if ((r = io_read_all(in, buffer, sizeof(buffer), &n)) == 0)
                        r = io_write_all(out, buffer, n);
        return r;
}

static void remove_copy(const char *copy) {
        for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
                g_autofree char *path = g_strconcat(copy, suffixes[i], NULL);
                (void)unlink(path); /* those that exist */
        }
}

static errint_t copy_database(const char *path, const char *copy, char fault[SQL_FAULT_MAX]) {
        for (int attempt = 0; attempt < COPY_ATTEMPTS; attempt++) {
                struct version before = version_of(path);
                remove_copy(copy);
                for (size_t i = 0; i < SUFFIXES_COPIED; i++) {
                        g_autofree char *from = g_strconcat(path, suffixes[i], NULL);
                        g_autofree char *to = g_strconcat(copy, suffixes[i], NULL);
                        char why[RESOLVE_WHY];
                        errint_t r = copy_file(from, to, why);
                        if (r == 0 || (r == -ENOENT && i > 0))
                                continue;
                        g_autofree char *what = g_strdup_printf("cannot copy %s to %s: ", from, to);
                        return fail(r, what, why[0] ? why : NULL, fault);
                }
                struct version after = version_of(path);
                if (memcmp(&before, &after, sizeof(before)) == 0)
                        return 0;
        }
        return fail(-EBUSY, "", "it keeps changing; stop pmxcfs first", fault);
}

static errint_t load_copy(const char *copy, sqlite3 **ret, char fault[SQL_FAULT_MAX]) {
        CLEANUP(sql_closep) sqlite3 *file = NULL;
        sqlite3_int64 size = 0;

        if (sqlite3_open_v2(copy, &file, SQLITE_OPEN_READWRITE, NULL) != SQLITE_OK ||
            sqlite3_exec(file,
                         "PRAGMA trusted_schema = OFF; PRAGMA locking_mode = EXCLUSIVE;"
                         "PRAGMA synchronous = OFF; PRAGMA journal_mode = DELETE",
                         NULL, NULL, NULL) != SQLITE_OK)
                return fail(sqlite3_errcode(file) == SQLITE_FULL ? -ENOSPC : -EBADMSG,
                            "the database is damaged or truncated: ", sqlite3_errmsg(file), fault);
        uint8_t *bytes = sqlite3_serialize(file, "main", &size, 0);
        return unpack_bytes(bytes, (size_t)size, ret, fault);
}

static errint_t open_database(const char *path, const char *scratch_dir, sqlite3 **ret,
                              const char **ret_wal_damage, char fault[SQL_FAULT_MAX]) {
        cleanup_free char *real = NULL; /* the log is beside the file, not a link */
        char why[RESOLVE_WHY];
        errint_t r = resolve_path(path, (struct resolve_options){0}, &real, why);
        g_autofree char *absolute = g_canonicalize_filename(scratch_dir, NULL);
        g_autofree char *dir = g_build_filename(absolute, ".coterie-import-XXXXXX", NULL);

        if (r < 0)
                return fail(r, "", why, fault);
        cleanup_fd int scratch = -1;
        if ((r = resolve_open(scratch_dir, O_PATH | O_DIRECTORY, 0, &scratch, why)) < 0 ||
            !mkdtemp(dir)) {
                errint_t error = r < 0 ? r : -errno;
                g_autofree char *what = g_strdup_printf("cannot copy it to %s: ", scratch_dir);
                return fail(error, what, r < 0 ? why : NULL, fault);
        }
        /* SQLite goes by the path. With a random name, a swapped directory has no such file. */
        g_autofree char *name = g_uuid_string_random();
        g_autofree char *copy = g_build_filename(dir, name, NULL);
        r = copy_database(real, copy, fault);
        if (r == 0) {
                g_autofree char *wal = g_strconcat(copy, "-wal", NULL);
                *ret_wal_damage = wal_damage(wal);
                r = load_copy(copy, ret, fault);
        }
        remove_copy(copy);
        (void)rmdir(dir);
        return r;
}

static bool is_plain_database(int fd) {
        char magic[sizeof(SQLITE_MAGIC)] = "";

        return pread(fd, magic, sizeof(magic), 0) == sizeof(magic) &&
               memcmp(magic, SQLITE_MAGIC, sizeof(magic)) == 0;
}

errint_t source_open(const char *path, const char *scratch_dir, sqlite3 **ret,
                     const char **ret_wal_damage, char ret_fault[SQL_FAULT_MAX]) {
        cleanup_fd int fd = -1;
        char why[RESOLVE_WHY];
        errint_t r = resolve_open(path, O_RDONLY, 0, &fd, why);
        struct stat st;
        sigset_t all, before;

        if (r < 0)
                return fail(r, "", why, ret_fault);
        if (!is_plain_database(fd))
                return unpack_database(fd, ret, ret_fault);
        if (fstat(fd, &st) == 0 && (uint64_t)st.st_size > UNPACKED_MAX)
                return fail(-EFBIG, "", UNPACKED_TOO_LARGE, ret_fault);
        (void)sigfillset(&all); /* the copy holds secrets, so ^C must not leave it behind */
        (void)pthread_sigmask(SIG_BLOCK, &all, &before);
        r = open_database(path, scratch_dir, ret, ret_wal_damage, ret_fault);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        return r;
}

bool source_needs_unpacking(const char *path) {
        g_autofree char *log = g_strconcat(path, OPLOG_SUFFIX, NULL);
        cleanup_fd int fd = -1;
        struct stat st;

        if (resolve_open(path, O_RDONLY | O_NONBLOCK, 0, &fd, (char[RESOLVE_WHY]){0}) < 0 ||
            fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
                return false;
        return !is_plain_database(fd) && access(log, F_OK) < 0;
}

errint_t source_unpack(const char *path, int *ret_fd, char ret_fault[SQL_FAULT_MAX]) {
        CLEANUP(sql_closep) sqlite3 *db = NULL;
        const char *wal_damage = NULL;
        sqlite3_int64 size = 0;
        errint_t r = source_open(path, g_get_tmp_dir(), &db, &wal_damage, ret_fault);

        if (r < 0)
                return r;
        cleanup_fd int fd = memfd_create("database", MFD_CLOEXEC);
        if (fd < 0)
                return fail(-errno, "", NULL, ret_fault);
        /* Only a dump's database has to be copied. The other may be too damaged for that. */
        const uint8_t *bytes = sqlite3_serialize(db, "main", &size, SQLITE_SERIALIZE_NOCOPY);
        uint8_t *copy = bytes ? NULL : sqlite3_serialize(db, "main", &size, 0);
        r = bytes || copy ? io_write_all(fd, bytes ?: copy, (size_t)size) : -ENOMEM;
        sqlite3_free(copy);
        if (r < 0)
                return fail(r, "", NULL, ret_fault);
        *ret_fd = steal_fd(&fd);
        return 0;
}
