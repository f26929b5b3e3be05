/* measured FILE COMMAND...: runs the command in a session of its own, and writes its processor
 * seconds and its peak resident KiB to FILE. A child of Python would inherit that one's peak. */
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static double seconds(struct timeval t) {
        return (double)t.tv_sec + (double)t.tv_usec / 1e6;
}

int main(int argc, char **argv) {
        struct rusage usage;
        int status = 0;

        if (argc < 3)
                return 2;
        const pid_t pid = fork();
        if (pid == 0) {
                (void)setsid(); /* a new process leads no group yet */
                (void)execv(argv[2], argv + 2);
                _exit(127);
        }
        if (pid < 0 || wait4(pid, &status, 0, &usage) < 0)
                return 1;
        FILE *file = fopen(argv[1], "we");
        if (!file)
                return 1;
        (void)fprintf(file, "%f %ld\n", seconds(usage.ru_utime) + seconds(usage.ru_stime),
                      usage.ru_maxrss); /* fclose reports errors */
        return fclose(file) == 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
