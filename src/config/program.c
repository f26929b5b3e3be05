/* program.c: see program.h. */
#include "config/program.h"

#include "base/io.h"

#include <glib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

char *program_find(const char *name) {
        static const char *const directories[] = {"/usr/local/sbin", "/usr/sbin", "/sbin"};
        char *path = g_find_program_in_path(name);

        for (size_t i = 0; !path && i < ARRAY_LEN(directories); i++) {
                g_autofree char *candidate = g_build_filename(directories[i], name, NULL);
                path = g_find_program_in_path(candidate);
        }
        return path;
}

static char *read_output(int fd, const char *program) {
        char text[4096];
        ssize_t n = pread(fd, text, sizeof(text) - 1, 0);

        text[MAX_OF(n, 0)] = '\0';
        return n > 0 ? g_utf8_make_valid(text, -1) : g_strdup_printf("%s has failed", program);
}

char *program_run(const char *const *argv, const char *input) {
        g_autofree char *path = program_find(argv[0]);
        g_auto(GStrv) words = g_strdupv((char **)(uintptr_t)argv);
        g_autoptr(GError) error = NULL;
        cleanup_fd int in = memfd_create("input", MFD_CLOEXEC);
        cleanup_fd int out = memfd_create("output", MFD_CLOEXEC);
        GPid pid = 0;
        int status = 0;

        if (!path)
                return g_strdup_printf("%s is not installed", argv[0]);
        if (in < 0 || out < 0 || (input && io_pwrite_all(in, input, strlen(input), 0) < 0))
                return g_strdup_printf("cannot run %s: %s", argv[0], strerror(errno));
        g_free(words[0]);
        words[0] = steal_pointer(&path);
        if (!g_spawn_async_with_fds(NULL, words, NULL, G_SPAWN_DO_NOT_REAP_CHILD, NULL, NULL, &pid,
                                    in, out, out, &error))
                return g_strdup(error->message);
        if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid && status == 0)
                return NULL;
        return read_output(out, argv[0]);
}

char *program_one_line(char *output) {
        for (char *p = g_strstrip(output); *p; p++)
                if (g_ascii_iscntrl(*p))
                        *p = ' ';
        return output;
}
