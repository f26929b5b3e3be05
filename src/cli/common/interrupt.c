/* interrupt.c: see interrupt.h. */
#include "interrupt.h"

#include "ctl/client.h"
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

static atomic_bool seen; /* the one thing that a signal handler may touch */

static void on_signal(int number) {
        (void)number;
        atomic_store(&seen, true);
}

static void handle_by(void (*handler)(int number), int flags) {
        static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
        struct sigaction before, ours = {.sa_handler = handler, .sa_flags = flags};

        for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
                if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
                        (void)sigaction(numbers[i], &ours, NULL); /* cannot fail for these */
}

void interrupt_catch(void) {
        ctl_gives_up = interrupted;
        handle_by(on_signal, SA_RESTART);
}

void interrupt_breaks_calls(void) {
        handle_by(on_signal, 0);
}

bool interrupted(void) {
        return atomic_load(&seen);
}

static const char *_Atomic unfinished;
static atomic_int unfinished_dir;

static void remove_and_end(int number) {
        const char *path = atomic_load(&unfinished);

        if (path)
                (void)unlinkat(atomic_load(&unfinished_dir), path, 0);
        (void)signal(number, SIG_DFL);
        (void)raise(number); /* as soon as this handler returns */
}

void interrupt_removes_at(int dir, const char *path) {
        atomic_store(&unfinished_dir, dir);
        atomic_store(&unfinished, path);
        if (path)
                handle_by(remove_and_end, SA_RESTART);
}
