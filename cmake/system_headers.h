/* The system headers that most sources include; CoteriePrecompile.cmake precompiles them. Sources
 * still include what they use, which the build without precompiled headers checks. */
#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
