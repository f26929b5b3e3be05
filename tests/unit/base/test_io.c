/* test_io.c: complete reads and writes, and replacing a file. The program is linked with wrappers
 * that make system calls fail or come up short. */
#include "base/io.h"
#include "unit.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PLAIN     ((struct io_options){0})
#define EXCLUSIVE ((struct io_options){.exclusive = true})

static struct faults {
        int renameat2, linkat, fchmod, fchown, write; /* the errno of each call, or 0 */
        unsigned failing_flush;                       /* counted from 1 */
        bool stutter;                                 /* EINTR and single bytes in turn */
} faults;
static unsigned flushes;
static char *top;

/* NOLINTBEGIN: the linker prescribes these names. */
#define WRAP(type, name, error, parameters, arguments)                                             \
        type __real_##name parameters;                                                             \
        type __wrap_##name parameters;                                                             \
        type __wrap_##name parameters {                                                            \
                int e = (error);                                                                   \
                return e ? (errno = e, -1) : __real_##name arguments;                              \
        }
static int stutter(void) {
        static unsigned calls;
        return faults.stutter && calls++ % 2 ? EINTR : 0;
}
WRAP(int, renameat2, faults.renameat2, (int a, const char *b, int c, const char *d, unsigned f),
     (a, b, c, d, f))
WRAP(int, linkat, faults.linkat, (int a, const char *b, int c, const char *d, int f),
     (a, b, c, d, f))
WRAP(int, fchmod, faults.fchmod, (int fd, mode_t mode), (fd, mode))
WRAP(int, fchown, faults.fchown, (int fd, uid_t uid, gid_t gid), (fd, uid, gid))
WRAP(int, fsync, ++flushes == faults.failing_flush ? EIO : 0, (int fd), (fd))
WRAP(ssize_t, write, faults.write ? faults.write : stutter(), (int fd, const void *p, size_t n),
     (fd, p, faults.stutter ? 1 : n))
WRAP(ssize_t, read, stutter(), (int fd, void *p, size_t n), (fd, p, faults.stutter ? 1 : n))
/* NOLINTEND */

static void begin(void) {
        top = g_dir_make_tmp("coterie-io-XXXXXX", NULL);
        ck_assert_int_eq(chdir(top), 0);
}

/* Removes the directory, which must hold these names and no others. */
static void end(const char *names) {
        g_auto(GStrv) list = g_strsplit(names, " ", 0);

        for (size_t i = 0; list[i]; i++)
                ck_assert_int_eq(remove(list[i]), 0);
        ck_assert_int_eq(rmdir(top), 0);
        g_free(top);
        faults = (struct faults){0};
}

static errint_t put(const char *path, const char *text, struct io_options options) {
        flushes = 0;
        return io_replace(AT_FDCWD, path, text, strlen(text), options);
}

static void holds(const char *path, const char *text, mode_t mode) {
        char found[64];
        struct stat st;

        ck_assert_int_eq(io_read_text(AT_FDCWD, path, found, sizeof(found)), 0);
        ck_assert_str_eq(found, text);
        ck_assert_int_eq(lstat(path, &st), 0);
        ck_assert_uint_eq(st.st_mode, S_IFREG | mode);
}

START_TEST(short_counts_and_signals) {
        char buf[16] = "";
        size_t n = 0;

        begin();
        faults.stutter = true;
        ck_assert_int_eq(put("f", "0123456789", PLAIN), 0);
        holds("f", "0123456789", 0600);
        cleanup_fd int fd = open("f", O_RDWR | O_CLOEXEC);
        ck_assert_int_eq(io_pwrite_all(fd, "ab", 2, 9), 0);
        ck_assert_int_eq(io_pread_all(fd, buf, sizeof(buf), 7, &n), 0);
        ck_assert_uint_eq(n, 4);
        ck_assert_str_eq(buf, "78ab");
        ck_assert_int_eq(io_read_all(fd, buf, 11, NULL), 0);
        ck_assert_int_eq(io_read_all(fd, buf, 1, NULL), -EBADMSG);
        ck_assert_int_eq(io_read_text(AT_FDCWD, "f", buf, 4), 0);
        ck_assert_str_eq(buf, "012");
        ck_assert_int_eq(io_read_text(AT_FDCWD, "missing", buf, 4), -ENOENT);
        ck_assert_str_eq(buf, "");
        end("f");
}
END_TEST

START_TEST(whole_files_have_a_cap) {
        static const size_t sizes[] = {1, 4095, 4096, 4097, 8193, 20000};

        begin();
        for (size_t i = 0; i < 4 * ARRAY_LEN(sizes); i++) {
                size_t size = sizes[i / 4];
                size_t max = size - i % 2;
                g_autofree char *text = g_strnfill(size, 'x');
                cleanup_free char *found = NULL;
                size_t len = 0;
                int ends[2];
                ck_assert_int_eq(put("f", text, (struct io_options){.no_flush = true}), 0);
                ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
                ck_assert_int_eq(io_write_all(ends[1], text, size), 0);
                (void)close(ends[1]);
                errint_t r = i & 2 ? io_read_fd(ends[0], max, &found, &len)
                                   : io_read_file(AT_FDCWD, "f", max, &found, &len);
                (void)close(ends[0]);
                ck_assert_int_eq(r, max < size ? -EFBIG : 0);
                ck_assert(r < 0 ? !found : len == size && strcmp(found, text) == 0);
        }
        end("f");
}
END_TEST

START_TEST(file_and_directory_are_flushed) {
        begin();
        ck_assert_int_eq(put("f", "old", (struct io_options){.no_flush = true}), 0);
        ck_assert_uint_eq(flushes, 0);
        ck_assert_int_eq(put("f", "new", (struct io_options){.mode = 0664}), 0);
        ck_assert_uint_eq(flushes, 2);
        holds("f", "new", 0664);
        end("f");
}
END_TEST

START_TEST(failure_keeps_the_old_file) {
        static const struct faults cases[] = {
                {.write = EIO}, {.failing_flush = 1}, {.fchmod = EIO}, {.fchown = EIO}};
        const struct stat like = {.st_uid = getuid(), .st_gid = getgid(), .st_mode = 0644};

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                begin();
                ck_assert_int_eq(put("f", "old", PLAIN), 0);
                faults = cases[i];
                errint_t r = put("f", "new", (struct io_options){.like = &like});
                faults = (struct faults){0};
                ck_assert_int_eq(r, -EIO);
                holds("f", "old", 0600);
                end("f");
        }
}
END_TEST

START_TEST(filesystems_that_refuse) {
        static const struct faults cases[] = {
                {.renameat2 = EINVAL, .fchown = EPERM},
                {.renameat2 = EINVAL, .linkat = EPERM, .fchmod = EPERM},
                {.renameat2 = ENOSYS, .linkat = ENOSYS, .fchmod = ENOSYS, .fchown = EOPNOTSUPP}};
        const struct stat like = {.st_uid = getuid(), .st_gid = getgid(), .st_mode = 0640};

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                struct io_options options = {.exclusive = true, .no_flush = true, .like = &like};
                begin();
                faults = cases[i];
                ck_assert_int_eq(put("f", "first", options), 0);
                ck_assert_uint_eq(flushes, faults.linkat != 0);
                ck_assert_int_eq(put("f", "second", options), -EEXIST);
                holds("f", "first", faults.fchmod ? 0600 : 0640);
                end("f");
        }
}
END_TEST

START_TEST(nothing_is_written_through_a_link) {
        begin();
        ck_assert_int_eq(put("other", "kept", PLAIN), 0);
        ck_assert_int_eq(symlink("other", "f"), 0);
        ck_assert_int_eq(symlink("other", "f.coterie-partial"), 0);
        ck_assert_int_eq(put("f", "1", EXCLUSIVE), -EEXIST);
        ck_assert_int_eq(link("other", "f.coterie-partial"), 0);
        ck_assert_int_eq(put("f", "2", PLAIN), 0);
        ck_assert_int_eq(mkfifo("f.coterie-partial", 0600), 0);
        ck_assert_int_eq(put("f", "3", PLAIN), 0);
        holds("f", "3", 0600);
        holds("other", "kept", 0600);
        end("f other");
}
END_TEST

START_TEST(one_writer_at_a_time) {
        struct io_file first = {0};
        struct io_file second = {0};

        begin();
        ck_assert_int_eq(io_file_begin(&first, AT_FDCWD, "f", PLAIN), 0);
        ck_assert_int_eq(put("f", "refused", PLAIN), -EBUSY);
        ck_assert_int_eq(unlink("f.coterie-partial"), 0); /* as where locks do not work */
        ck_assert_int_eq(io_file_begin(&second, AT_FDCWD, "f", PLAIN), 0);
        ck_assert_int_eq(io_file_commit(&first), -EBUSY);
        io_file_done(&first);
        ck_assert_int_eq(io_write_all(second.fd, "second", 6), 0);
        ck_assert_int_eq(io_file_commit(&second), 0);
        io_file_done(&second);
        holds("f", "second", 0600);
        end("f");
}
END_TEST

START_TEST(odd_names) {
        g_autofree char *stem = g_strnfill(NAME_MAX - strlen(IO_PARTIAL), 'n');
        g_autofree char *longest = g_strconcat(stem, IO_PARTIAL, NULL);
        g_autofree char *too_long = g_strconcat(longest, "n", NULL);

        begin();
        ck_assert_int_eq(put(longest, "first", EXCLUSIVE), 0);
        ck_assert_int_eq(put(longest, "second", EXCLUSIVE), -EEXIST);
        holds(longest, "first", 0600);
        ck_assert_int_eq(put(too_long, "", PLAIN), -ENAMETOOLONG);
        ck_assert_int_eq(put("./", "", PLAIN), -EISDIR);
        ck_assert_int_eq(put("", "", PLAIN), -ENOENT);
        ck_assert_int_eq(put("missing/f", "", PLAIN), -ENOENT);
        end(longest);
}
END_TEST

static Suite *suite_io(void) {
        const TTest *const tests[] = {
                short_counts_and_signals,       whole_files_have_a_cap,
                file_and_directory_are_flushed, failure_keeps_the_old_file,
                filesystems_that_refuse,        nothing_is_written_through_a_link,
                one_writer_at_a_time,           odd_names};
        return suite_of("io", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_io)
