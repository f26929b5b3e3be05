/* origin.h: how the first daemon of a mount was started, so that a successor can be started the
 * same way: the program's path, the working directory and the options.
 *
 * Main thread only. */
#pragma once

#include "base/codec.h"
#include "daemon/fault.h"

#include <glib.h>

struct origin {
        char *program;   /* absolute; an upgrade replaces the file there */
        char *directory; /* relative paths in the options begin here */
        char **argv;     /* borrowed; shown by ps(1), but not parsed again */
        /* Decoded: the predecessor's command line, and the options that it had in effect. */
        struct options given;
        struct option_late *effective;
        size_t n_effective;
};

void origin_init(struct origin *o, char **argv); /* from this process */
void origin_done(struct origin *o);
void origin_make_absolute(const struct origin *o, struct options *options);

/* No other thread may change the options meanwhile. */
void origin_encode(const struct origin *o, const struct options *options, struct enc *e);
void origin_decode(struct origin *o, struct dec *d);
/* The options for a successor, with the configuration file read again. Fails if one has changed
 * that is tied to the mount. Call options_done on *ret in any case. */
errint_t origin_new_options(const struct origin *o, struct options *ret, struct fault *f);
/* Those options as lines of name=value. */
GString *origin_fixed_options(const struct options *options);
/* Like origin_new_options, with the values that the predecessor had in effect. */
errint_t origin_old_options(const struct origin *o, struct options *ret, struct fault *f);
