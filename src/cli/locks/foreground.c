/* foreground.c: see foreground.h. */
#include "foreground.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* False if a third group has the terminal. If it has hung up, the command learns that itself. */
static bool pass_terminal(pid_t from, pid_t to) {
        cleanup_fd int fd = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        const pid_t holder = fd >= 0 ? tcgetpgrp(fd) : -1;

        if (holder != from)
                return holder < 0 || holder == to;
        sigset_t ttou, before;
        (void)sigemptyset(&ttou);
        (void)sigaddset(&ttou, SIGTTOU); /* or the call would stop us */
        (void)sigprocmask(SIG_BLOCK, &ttou, &before);
        const bool passed = tcsetpgrp(fd, to) == 0;
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        return passed;
}

/* The shell does not see Ctrl-Z while the command has the terminal, so nobody could resume it. */
void foreground_note_stop(struct foreground *f, int signal) {
        f->wanted = signal == SIGTTIN || signal == SIGTTOU || (f->lent && signal == SIGTSTP);
}

void foreground_lend(struct foreground *f, pid_t command) {
        if (!f->wanted || !pass_terminal(f->owner, command))
                return;
        f->wanted = false;
        f->lent = true;
        (void)kill(-command, SIGCONT);
}

void foreground_take_back(const struct foreground *f, pid_t command) {
        if (f->lent)
                (void)pass_terminal(command, f->owner);
}
