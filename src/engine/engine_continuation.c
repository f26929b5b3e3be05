/* engine_continuation.c: what a stopped engine leaves for the one that follows it in a restart. */
#include "engine_internal.h"

struct repl_continuation engine_continuation(const struct engine *e) {
        PRE(!e->started);
        return repl_continuation(e->repl);
}
