/* summary.c: see summary.h. */
#include "summary.h"

#include <inttypes.h>

void summary_add(struct summary *s, bool is_dir, uint64_t bytes) {
        s->directories += is_dir;
        s->files += !is_dir;
        s->bytes += is_dir ? 0 : bytes;
}

void summary_print(const struct cli *cli, const char *path, const struct summary *s) {
        if (!cli->json) {
                (void)cli_done(cli,
                               "%s: %" PRIu64 " files, %" PRIu64 " directories, %" PRIu64 " bytes",
                               path, s->files, s->directories, s->bytes);
                return;
        }
        json_auto_t *o = json_pack("{s:I, s:I, s:I}", "files", (json_int_t)s->files, "directories",
                                   (json_int_t)s->directories, "bytes", (json_int_t)s->bytes);
        cli_print_json(o);
}
