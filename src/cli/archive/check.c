/* check.c: the store's own checker, with its steps shown. */
#include "image.h"
#include "common/progress.h"

static const char *const steps[STORE_CHECK_STEPS] = {
        [STORE_CHECK_INODES] = "reading files",        [STORE_CHECK_ENTRIES] = "reading names",
        [STORE_CHECK_LOG] = "replaying the log",       [STORE_CHECK_TREE] = "checking the tree",
        [STORE_CHECK_DIGEST] = "computing the digest", [STORE_CHECK_SQLITE] = "running SQLite's integrity check"};

struct shown {
        const struct cli *cli;
        enum store_check_step step;
        bool begun;
};

static void show(void *ctx, enum store_check_step step, uint64_t done, uint64_t total) {
        struct shown *s = ctx;

        if (!s->begun || s->step != step) {
                char doing[64];
                (void)snprintf(doing, sizeof(doing), "%s (%d of %d)", steps[step], (int)step + 1, STORE_CHECK_STEPS); /* fits */
                progress_step(s->cli, doing, total, PROGRESS_SHARE);
                s->step = step;
                s->begun = true;
        }
        progress_done(done);
}

errint_t check_database(const struct cli *cli, const char *path, void (*tell)(void *ctx, const char *line), void *ctx,
                        struct store_check_result *ret) {
        struct shown shown = {.cli = cli};
        const struct store_progress progress = {.show = show, .ctx = &shown};
        return store_check(path, disk_system(), tell, ctx, &progress, ret);
}
