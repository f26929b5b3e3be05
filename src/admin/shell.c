/* shell.c: see admin/shell.h. */
#include "admin/shell.h"

#include "admin/caller.h"
#include "base/altstack.h"
#include "base/io.h"

#include <glib.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define READ_TIMEOUT_US G_USEC_PER_SEC
#define READERS_MAX     16u

/* Shared by the caller and the thread that reads for it. */
struct query {
        int32_t pid;
        GAsyncQueue *answer;
};

static atomic_uint readers;

static bool is_shell_name(const char *name) {
        static const char *const shells[] = {"sh",  "ash",  "bash", "dash", "ksh",
                                             "zsh", "mksh", "yash", "tcsh", NULL};
        return g_strv_contains(shells, name);
}

static void *read_interpreter(void *arg) {
        struct query *q = arg;
        char path[48];
        char command[256] = "";

        altstack_set();
        (void)snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)q->pid);
        (void)io_read_text(AT_FDCWD, path, command, sizeof(command) - 1); /* else it is empty */
        const char *slash = strrchr(command, '/');
        const char *name = slash ? slash + 1 : command;
        if (strcmp(name, "busybox") == 0) /* the applet is the next argument */
                name += strlen(name) + 1;
        g_async_queue_push(q->answer, g_strdup(name));
        g_async_queue_unref(q->answer);
        free(q);
        (void)atomic_fetch_sub(&readers, 1);
        return NULL;
}

/* A script has its own name in comm, and the shell's in argv[0]. That is read from the memory of
 * the process, which can block for as long as the process likes, so a thread of its own does it. */
static bool interpreter_is_shell(int32_t pid) {
        pthread_t thread;
        GAsyncQueue *answer = g_async_queue_new_full(g_free);
        struct query *q = NEW(struct query);

        *q = (struct query){.pid = pid, .answer = g_async_queue_ref(answer)};
        char *name = NULL;
        if (atomic_fetch_add(&readers, 1) < READERS_MAX &&
            pthread_create(&thread, NULL, read_interpreter, q) == 0) {
                (void)pthread_detach(thread);
                name = g_async_queue_timeout_pop(answer, READ_TIMEOUT_US);
        } else {
                (void)atomic_fetch_sub(&readers, 1);
                g_async_queue_unref(answer);
                free(q);
        }
        bool shell = name && is_shell_name(name);
        g_free(name);
        g_async_queue_unref(answer);
        return shell;
}

bool process_is_shell(int32_t pid) {
        char program[LIMIT_PROGRAM + 1] = "";

        caller_program(pid, program);
        return program[0] != '\0' && (is_shell_name(program) || interpreter_is_shell(pid));
}
