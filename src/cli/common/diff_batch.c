/* diff_batch.c: see diff_batch.h.
 *
 * diff(1) compares many files only if they lie in two directories. The contents may be private,
 * and temporary files would outlast a SIGKILL. So the directories are /proc/TID/fd of two threads.
 * Each has a descriptor table of its own, which holds nothing but one side's contents, as files in
 * memory. The name of such a file is its descriptor, which is the index of its pair. Only this
 * user and root can open them, and they end with the thread. */
#include "diff_batch.h"

#include "base/child.h"
#include "base/thread.h"
#include "repo/inode_writer.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

constexpr size_t PAIRS_MAX = 1000;

struct diff_holder {
        const struct diff_pair *pairs;
        size_t n;
        unsigned side;
        char directory[64]; /* with a final slash; "" if it could not be filled */
        pthread_t thread;
        pthread_barrier_t
                meeting; /* with the main thread: when filled, and when no longer needed */
};

size_t diff_batch_max(void) {
        struct rlimit files = {};

        (void)getrlimit(RLIMIT_NOFILE, &files); /* cannot fail */
        return CLAMP((size_t)files.rlim_cur, 1, PAIRS_MAX);
}

/* --- the two directories */

static void fill(struct diff_holder *h) {
        char self[48] = ""; /* "PID/task/TID", also if /proc is of another PID namespace */

        if (close_range(0, ~0U, CLOSE_RANGE_UNSHARE) < 0 ||
            readlink("/proc/thread-self", self, sizeof(self) - 1) < 0 || !strchr(self, '/'))
                return;
        for (size_t i = 0; i < h->n; i++)
                if (memfd_create("diff", 0) != (int)i ||
                    inode_fill_from_blob(h->pairs[i].contents[h->side], (int)i) < 0)
                        return;
        (void)snprintf(h->directory, sizeof(h->directory), "/proc%s/fd/", strrchr(self, '/'));
}

static void *holder_main(void *holder) {
        struct diff_holder *h = holder;

        fill(h);
        (void)pthread_barrier_wait(&h->meeting);
        (void)pthread_barrier_wait(&h->meeting);
        return nullptr;
}

static void holder_start(struct diff_holder *h) {
        (void)pthread_barrier_init(&h->meeting, nullptr, 2);
        if (thread_start("diff-files", holder_main, h, &h->thread) == 0)
                (void)pthread_barrier_wait(&h->meeting);
        else
                h->pairs = nullptr;
}

static void holder_end(struct diff_holder *h) {
        if (h->pairs) {
                (void)pthread_barrier_wait(&h->meeting);
                (void)pthread_join(h->thread, nullptr);
        }
        (void)pthread_barrier_destroy(&h->meeting);
}

/* --- the output. For each pair, it has a line "diff -u OLD NEW", two headers, and the hunks. A
 * binary pair gets only one line, in the user's language, which names both files. */

static const char *next_line(const char *p, const char *end) {
        const char *newline = memchr(p, '\n', (size_t)(end - p));

        return newline ? newline + 1 : end;
}

/* Replaces the names of the files. A label could itself look like one, so this takes one pass. */
static GString *with_labels(const char *line, const struct diff_holder *sides,
                            const struct diff_pair *pair) {
        GString *text = g_string_new(nullptr);

        while (*line) {
                const unsigned side = g_str_has_prefix(line, sides[1].directory);
                if (!g_str_has_prefix(line, sides[side].directory)) {
                        g_string_append_c(text, *line++);
                        continue;
                }
                line += strlen(sides[side].directory);
                line += strspn(line, "0123456789");
                g_string_append(text, pair->labels[side]);
        }
        return text;
}

static void split_output(const char *p, const char *end, const struct diff_holder *sides,
                         struct diff_pair *pairs) {
        while (p < end) {
                const char *hunks = next_line(p, end);
                g_autofree char *line = g_strndup(p, (size_t)(hunks - p));
                const char *name = strstr(line, sides[0].directory);
                const size_t i =
                        name ? strtoul(name + strlen(sides[0].directory), nullptr, 10) : SIZE_MAX;
                if (i >= sides[0].n || pairs[i].text)
                        return;
                if (!g_str_has_prefix(line, "diff -u ")) {
                        pairs[i].text = with_labels(line, sides, &pairs[i]);
                        p = hunks;
                        continue;
                }
                hunks = next_line(next_line(hunks, end), end);
                for (p = hunks; p < end && strchr("@ +-\\", *p);)
                        p = next_line(p, end);
                pairs[i].text = g_string_new(nullptr);
                g_string_printf(pairs[i].text, "--- %s\n+++ %s\n", pairs[i].labels[0],
                                pairs[i].labels[1]);
                g_string_append_len(pairs[i].text, hunks, p - hunks);
        }
}

static void compare(const struct diff_holder *sides, struct diff_pair *pairs) {
        cleanup_fd int output = memfd_create("diff", MFD_CLOEXEC);
        const struct child diff = {
                .argv = CHILD_ARGV("diff", "-u", sides[0].directory, sides[1].directory),
                .fds = {0, output, CHILD_NULL}};
        int status = 0;

        if (output <= 0 || child_run(&diff, &status) < 0 || !WIFEXITED(status) ||
            WEXITSTATUS(status) != 1)
                return;
        g_autoptr(GMappedFile) mapped = g_mapped_file_new_from_fd(output, false, nullptr);
        const char *text = mapped ? g_mapped_file_get_contents(mapped) : nullptr;
        if (text)
                split_output(text, text + g_mapped_file_get_length(mapped), sides, pairs);
}

void diff_batch_run(struct diff_pair *pairs, size_t n) {
        struct diff_holder sides[] = {{.pairs = pairs, .n = n, .side = 0},
                                      {.pairs = pairs, .n = n, .side = 1}};

        holder_start(&sides[0]);
        holder_start(&sides[1]);
        if (sides[0].directory[0] && sides[1].directory[0])
                compare(sides, pairs);
        holder_end(&sides[0]);
        holder_end(&sides[1]);
}
