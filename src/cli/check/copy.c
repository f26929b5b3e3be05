/* copy.c: see copy.h. */
#include "copy.h"

#include "pmxcfs/import.h"
#include "store/whole.h"

#include <glib.h>
#include <string.h>

/* As whole_load, for a database of pmxcfs. Its single problems go to standard error. */
static errint_t load_pmxcfs(const struct cli *cli, const char *path, struct state *state,
                            struct store_loaded *ret) {
        struct problems problems = {.out = stderr};
        CLEANUP(import_source_done) struct import_source source = {0};
        char fault[SQL_FAULT_MAX];
        errint_t r = import_read(path, g_get_tmp_dir(), &problems, &source, fault);

        import_warn_of_log(cli, path, &source);
        if (r < 0) {
                (void)g_strlcpy(ret->reason, fault, sizeof(ret->reason));
                return r;
        }
        if (problems.count == 0) {
                state_done(state);
                convert_rows(source.rows, source.version, true, &problems, state);
        }
        if (problems.count == 0)
                return 0;
        (void)g_snprintf(ret->reason, sizeof(ret->reason), "cannot be imported: %s",
                         counted(problems.count, "problem", "problems").text);
        return -EBADMSG;
}

errint_t copy_check(const struct cli *cli, const char *path, int fd,
                    void (*fault)(void *ctx, const char *line), void *ctx,
                    struct store_check_result *ret) {
        CLEANUP(state_done) struct state state;
        struct store_loaded loaded = {0};

        state_init(&state);
        errint_t r = whole_load(fd, &state, &loaded);
        if (r == -ENOMSG)
                r = load_pmxcfs(cli, path, &state, &loaded);
        *ret = (struct store_check_result){0};
        if (r == 0) {
                store_check_state(&state, fault, ctx, ret);
                return 0;
        }
        g_autofree char *line =
                g_strdup_printf("%s: %s", path, loaded.reason[0] ? loaded.reason : strerror(-r));
        if (r != -EBADMSG) {
                (void)g_strlcpy(ret->reason, line, sizeof(ret->reason));
                return r;
        }
        ret->faults = 1;
        fault(ctx, line);
        return 0;
}
