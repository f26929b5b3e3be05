/* main.c: coteried-pmxcfs. */
#include "profile/launcher.h"

int main(int argc, char **argv) {
        return launcher_main(argc, argv);
}
