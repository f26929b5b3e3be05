/* The stream on a tape: /dev/null, with this program's ioctl(2) in place of the driver. */
#include "unit.h"

#include "repo/stream.h"

#include <fcntl.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <sys/mtio.h>
#include <sys/syscall.h>
#include <unistd.h>

static int tape = -1, file_marks, last_count;

int ioctl(int fd, unsigned long request, ...) { /* NOLINT: libc's parameter names are reserved */
        va_list ap;
        va_start(ap, request);
        const struct mtop *op = va_arg(ap, void *);
        va_end(ap);
        if (fd != tape)
                return (int)syscall(SYS_ioctl, fd, request, op);
        if (request == MTIOCTOP && op->mt_op == MTWEOF) {
                last_count = op->mt_count;
                file_marks += last_count;
        }
        return 0;
}

START_TEST(only_the_last_commit_writes_a_file_mark) {
        cleanup_fd int fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
        CLEANUP(stream_writer_freep) struct stream_writer *w = stream_writer_new(fd, 1, NULL);
        const struct stream_record record = {STREAM_CHUNK, {{0}}, (const uint8_t *)"x", 1};
        tape = fd;
        ck_assert_int_eq(stream_write(w, &record), 0);
        ck_assert_uint_eq(stream_writer_counts(w).commits, 1);
        ck_assert_int_eq(file_marks, 0);
        ck_assert_int_eq(stream_finish(w), 0);
        tape = -1;
        ck_assert_int_eq(file_marks, 1);
        ck_assert_int_eq(last_count, 1);
}
END_TEST

static Suite *suite_tape(void) {
        const TTest *const tests[] = {only_the_last_commit_writes_a_file_mark};
        return suite_of("tape", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_tape)
