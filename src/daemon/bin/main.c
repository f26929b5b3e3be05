/* main.c: coteried. */
#include "daemon/daemon.h"

int main(int argc, char **argv) {
        return daemon_program(argc, argv, NULL);
}
