/* past.c: see past.h.
 *
 * A child sees the tree as a revert would leave it (rollout/preview.h), so links, modes and owners
 * follow the same rules as in any turn. It hands its listing back in a file in memory. If the links
 * of that time lead to other paths than today's, all is done again with those. */
#include "past.h"

#include "base/child.h"
#include "base/io.h"
#include "rollback.h"
#include "rollout/preview.h"
#include "rollout/target.h"
#include "rollout/target_record.h"

#include <sys/mman.h>
#include <unistd.h>

#define ROUNDS_MAX 10U
#define ANSWER_MAX (2 * TARGET_BYTES_MAX)

struct past {
        struct worker *worker;
        struct path_set paths;
        GArray *entries;
        int answer;
        GTree *files; /* NULL if `paths` had to be corrected */
};

static int take_in_child(void *past) {
        const struct past *p = past;
        const struct definition *d = p->worker->definition;
        const char *mountpoint = p->worker->view.mountpoint;
        CLEANUP(enc_done) struct enc e, listing;
        json_auto_t *paths = NULL;
        TARGET_RECORD(record);
        g_autofree char *problem =
                p->entries->len
                        ? preview_enter(mountpoint, (void *)p->entries->data, p->entries->len)
                        : NULL;

        problem = problem ?: paths_resolve(d, mountpoint, nullptr, &paths);
        problem = problem ?: target_take(d, mountpoint, nullptr, false, &record.files);
        record.files = record.files ?: target_files_new();
        enc_init(&listing, ANSWER_MAX);
        target_record_encode(&record, &listing);
        enc_init(&e, ANSWER_MAX);
        enc_text(&e, paths ? path_set_of(paths, 0).list : p->paths.list);
        enc_text(&e, problem);
        enc_bytes(&e, listing.data, listing.len);
        FOR_FILES (f, record.files) {
                const size_t size = blob_size(f->node.content);
                enc_varint(&e, size);
                uint8_t *space = enc_space(&e, size);
                if (space)
                        (void)blob_read(f->node.content, 0, space, size);
        }
        return e.err || io_pwrite_all(p->answer, e.data, e.len, 0) < 0;
}

static char *read_answer(struct past *p) {
        cleanup_free char *answer = NULL;
        TARGET_RECORD(record);
        size_t n = 0;
        struct dec d;
        errint_t r = io_read_fd(p->answer, ANSWER_MAX, &answer, &n);

        dec_init(&d, answer ?: "", n);
        cleanup_free char *paths = dec_text(&d, PATHS_TEXT_MAX), *problem = dec_text(&d, n);
        const uint8_t *bytes = dec_bytes(&d, ANSWER_MAX, &n);
        r = r ?: d.err ?: target_record_decode(bytes, n, &record);
        for (GTreeNode *at = r < 0 ? NULL : g_tree_node_first(record.files); at && r == 0;
             at = g_tree_node_next(at)) {
                struct target_file *f = g_tree_node_value(at);
                bytes = dec_bytes(&d, ANSWER_MAX, &n);
                r = d.err || n == 0 ? d.err : blob_from_bytes(bytes, n, &f->node.content);
        }
        if (r < 0)
                return g_strdup(strerror(-r));
        if (strcmp(paths, p->paths.list) != 0)
                REPORT_SET(p->paths.list, paths);
        else if (problem[0])
                return g_strdup(problem);
        else
                p->files = g_steal_pointer(&record.files);
        return NULL;
}

static bool tick(void *past) {
        return runner_tick(&((struct past *)past)->worker->runner);
}

static char *take(void *past, GArray *entries) {
        struct past *p = past;
        cleanup_fd int answer = memfd_create("past", MFD_CLOEXEC);
        const struct child child = {
                .run = take_in_child, .death_signal = SIGKILL, .tick = tick, .ctx = p};
        int status = -1;

        if (entries->len == 0 &&
            strcmp(p->paths.list, p->worker->runner.report.failure.paths.list) == 0)
                return g_strdup("the history does not show what the held change has replaced");
        p->entries = entries;
        p->answer = answer;
        if (answer < 0 || child_run(&child, &status) < 0 || status != 0)
                return g_strdup("the process that reads the files has failed");
        return read_answer(p);
}

char *past_take(struct worker *w, struct position at, GTree **ret) {
        struct past p = {.worker = w, .paths = w->paths};
        g_autofree char *problem = NULL;

        for (unsigned i = 0; i < ROUNDS_MAX && !problem && !p.files; i++) {
                json_auto_t *paths = path_set_list(&p.paths);
                problem = rollback_foresee(&w->view, paths, at, take, &p);
        }
        if (!p.files)
                return g_strconcat(problem ?: "its links lead to ever other paths",
                                   "; correct the held change, or undo it on another node", NULL);
        *ret = p.files;
        return NULL;
}
