/* launcher.h: coteried-pmxcfs: takes pmxcfs's command line and runs the daemon with the profile. */
#pragma once

int launcher_main(int argc, char **argv); /* returns the exit code */
