/* program.c: see program.h. */
#include "base/program.h"

#include "base/child.h"
#include "base/io.h"

#include <glib.h>
#include <string.h>
#include <sys/mman.h>

char *program_find(const char *name) {
        static const char *const directories[] = {"/usr/local/sbin", "/usr/sbin", "/sbin"};
        char *path = g_find_program_in_path(name);

        for (size_t i = 0; !path && i < ARRAY_LEN(directories); i++) {
                g_autofree char *candidate = g_build_filename(directories[i], name, NULL);
                path = g_find_program_in_path(candidate);
        }
        return path;
}

char *program_run(const char *const *argv, const char *input) {
        g_autofree char *path = program_find(argv[0]);
        g_auto(GStrv) words = g_strdupv((char **)(uintptr_t)argv);
        cleanup_fd int in = memfd_create("input", MFD_CLOEXEC);
        char text[4096];
        int status = -1;

        if (!path)
                return g_strdup_printf("%s is not installed", argv[0]);
        errint_t r = in < 0 ? -errno : input ? io_pwrite_all(in, input, strlen(input), 0) : 0;
        g_free(words[0]);
        words[0] = steal_pointer(&path);
        const struct child c = {.argv = (const char *const *)words,
                                .fds = {in},
                                .isolated = true,
                                .output = text,
                                .output_size = sizeof(text)};
        if (r < 0 || (r = child_run(&c, &status)) < 0)
                return g_strdup_printf("cannot run %s: %s", argv[0], strerror(-r));
        if (status == 0)
                return NULL;
        return text[0] ? g_utf8_make_valid(text, -1) : g_strdup_printf("%s has failed", argv[0]);
}

char *program_one_line(char *output) {
        for (char *p = g_strstrip(output); *p; p++)
                if (g_ascii_iscntrl(*p))
                        *p = ' ';
        return output;
}
