/* program.c: from the command line to the exit code. */
#include "base/child.h"
#include "daemon/daemon.h"
#include "inotify/process.h"
#include "seal.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Who starts us with 0, 1 or 2 closed would have the database there, and messages in it. */
static void open_standard_files(void) {
        int fd;

        while ((fd = open("/dev/null", O_RDWR)) >= 0 && fd <= STDERR_FILENO)
                ;
        if (fd > STDERR_FILENO)
                (void)close(fd); /* nothing was written */
}

bool daemon_program_begin(int argc, char **argv, const struct extension *extension,
                          int *ret_status) {
        child_init();
        if (argc > 1 && (strcmp(argv[1], HERALD_ARGUMENT) == 0 ||
                         strcmp(argv[1], HERALD_GUEST_ARGUMENT) == 0)) {
                *ret_status = herald_process(argc, argv);
                return true;
        }
        /* One heap: the tree is made by whichever thread has the turn, and each heap keeps
         * megabytes of its own free. Small pieces come from the threads' caches, without the heap's
         * lock. */
        (void)mallopt(M_ARENA_MAX, 1);
        open_standard_files();
        if (argc == 3 && strcmp(argv[1], "--restart") == 0) {
                *ret_status = daemon_ask_restart(argv[2]);
                return true;
        }
        return daemon_restart_main(argc, argv, extension, ret_status);
}

int daemon_program_run(int argc, char **argv, char **shown, const struct extension *extension) {
        struct options o;
        char reason[OPTIONS_REASON] = "";
        int status = 0;

        options_init(&o);
        o.defers_group = true;
        if (options_parse(&o, argc, argv, reason) < 0) {
                (void)fprintf(stderr, "coteried: %s\n", reason);
                status = 2;
        } else if (o.help) {
                options_usage(STDOUT_FILENO);
        } else if (o.version) {
                (void)printf("coteried %s\n", COTERIE_VERSION);
        } else if (o.check_config) {
                (void)printf("%s\n", o.config_file ? "the configuration is valid"
                                                   : "the options are valid");
        } else if (o.keep_network) {
                status = daemon_keep_network();
        } else if (o.seal || o.unseal) {
                const errint_t error = seal_mountpoint(o.mountpoint, o.seal);
                if (error < 0)
                        (void)fprintf(stderr, "coteried: cannot %s the immutable flag of %s: %s\n",
                                      o.seal ? "set" : "clear", o.mountpoint, strerror(-error));
                status = error < 0;
        } else {
                status = daemon_main(&o, shown, extension);
        }
        options_done(&o);
        return status;
}

int daemon_program(int argc, char **argv, const struct extension *extension) {
        int status = 0;

        if (daemon_program_begin(argc, argv, extension, &status))
                return status;
        return daemon_program_run(argc, argv, argv, extension);
}
