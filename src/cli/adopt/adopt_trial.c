/* adopt_trial.c: see adopt_trial.h.
 *
 * A service may read the tree already, as with an Include. So two states must pass its check: the
 * final one, and the one with the copy in the tree and the old local files. An adoption that is
 * interrupted, or whose first rollout fails, leaves the latter. */
#include "adopt_trial.h"

#include "adopt_changes.h"
#include "base/child.h"
#include "base/program.h"
#include "common/progress.h"
#include "rollout/command.h"
#include "rollout/paths.h"
#include "rollout/preview.h"
#include "rollout/target_memory.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* --- the copy */

static json_t *pack_bytes(const void *bytes, size_t len) {
        g_autofree char *text = g_base64_encode(bytes, len);

        return json_string(text);
}

json_t *adopt_trial_pack(struct plan *plan) {
        g_autoptr(GArray) entries = plan ? plan_entries(plan) : NULL;
        json_t *copy = json_array();

        for (guint i = 0; entries && i < entries->len; i++) {
                const struct txn_entry *e = &g_array_index(entries, struct txn_entry, i);
                const struct txn_node *n = &e->node;
                if (e->action != TXN_PUT)
                        continue;
                (void)json_array_append_new(
                        copy, json_pack("{sosIsIsIsIsoso}", "path",
                                        pack_bytes(e->path, strlen(e->path) + 1), "set",
                                        (json_int_t)e->set, "mode", (json_int_t)n->mode, "uid",
                                        (json_int_t)n->uid, "gid", (json_int_t)n->gid, "xattrs",
                                        pack_bytes(n->xattrs, n->xattrs_len), "content",
                                        adopt_content_pack(n->content)));
        }
        return copy;
}

static void clear_entry(void *entry) {
        const struct txn_entry *e = entry;

        g_free((void *)(uintptr_t)e->path);
        g_free((void *)(uintptr_t)e->node.xattrs);
        blob_unref(e->node.content);
}

static char *show_copy(const struct adopt_node *n, const json_t *copy) {
        g_autoptr(GArray) entries = g_array_new(false, false, sizeof(struct txn_entry));

        g_array_set_clear_func(entries, clear_entry);
        for (size_t i = 0; i < json_array_size(copy); i++) {
                const json_t *item = json_array_get(copy, i);
                size_t len = 0;
                g_autofree uint8_t *path = g_base64_decode(cli_text(item, "path"), &len);
                struct txn_entry e = {.path = g_strndup((char *)path, len),
                                      .action = TXN_PUT,
                                      .set = (unsigned)cli_number(item, "set"),
                                      .node = {.mode = (uint32_t)cli_number(item, "mode"),
                                               .uid = (uint32_t)cli_number(item, "uid"),
                                               .gid = (uint32_t)cli_number(item, "gid"),
                                               .content = adopt_content_unpack(
                                                       json_object_get(item, "content"))}};
                e.node.xattrs = g_base64_decode(cli_text(item, "xattrs"), &e.node.xattrs_len);
                g_array_append_val(entries, e);
                if (txn_path_check(e.path) < 0)
                        return g_strdup("the request has a path that is not one of the tree");
        }
        return preview_enter(n->mountpoint, (void *)entries->data, entries->len);
}

/* --- the child */

struct adopt_trial {
        const struct adopt_node *node;
        const json_t *copy;
        int result; /* a file for "changes", "problem", and the checks that failed */
};

/* NULL if it passes. */
static char *run_check(const struct definition *d) {
        struct command_result result = {.end = COMMAND_SUCCEEDED};
        g_autofree char *output = NULL;

        if (d->check)
                command_run(&(struct command){.text = d->check,
                                              .timeout_ms = d->timeout_ms,
                                              .ret_whole = &output},
                            &result);
        return result.end == COMMAND_SUCCEEDED
                       ? NULL
                       : g_strdup_printf("%s: %s", result.reason, program_one_line(output));
}

static void put_text(json_t *result, const char *key, char *owned) {
        g_autofree char *text = owned, *valid = text ? g_utf8_make_valid(text, -1) : NULL;

        if (valid)
                (void)json_object_set_new(result, key, json_string(valid));
}

/* The other services that read this part of the tree must go on passing their checks. */
static char *show_copy_to_all(const struct adopt_node *n, const json_t *copy) {
        g_autoptr(GPtrArray) all = definitions_load(), passing = g_ptr_array_new();

        for (guint i = 0; all && i < all->len; i++) {
                const struct definition *d = all->pdata[i];
                json_auto_t *paths = NULL;
                if (d->problem || strcmp(d->name, n->draft.definition->name) == 0)
                        continue;
                g_free(paths_resolve(d, n->mountpoint, nullptr,
                                     &paths)); /* its runner reports it */
                if (!paths_overlap(paths, n->path))
                        continue;
                g_autofree char *failure = run_check(d);
                if (!failure)
                        g_ptr_array_add(passing, all->pdata[i]);
        }
        char *problem = show_copy(n, copy);
        for (guint i = 0; !problem && i < passing->len; i++) {
                const struct definition *d = passing->pdata[i];
                g_autofree char *failure = run_check(d);
                if (failure)
                        problem = g_strdup_printf(
                                "the service %s would fail with these files in %s: its check %s; nothing was changed",
                                d->name, n->draft.path, failure);
        }
        return problem;
}

static char *try_out(const struct adopt_trial *t, json_t *result) {
        const struct adopt_node *n = t->node;
        const struct definition *d = n->draft.definition;
        const bool copies = json_array_size(t->copy) > 0;
        json_t *changes = json_object_get(result, "changes");
        g_autoptr(GTree) files = NULL;
        TARGET_PLAN(plan);
        char *problem = copies ? show_copy_to_all(n, t->copy) : NULL;

        if (n->is_new)
                target_suppose_forgotten(d->name);
        if (problem || (problem = target_take(d, n->mountpoint, nullptr, true, &files)))
                return problem;
        g_autoptr(GTree) own = target_local_only(d, files), none = target_files_new();
        target_suppose_unwanted(n->deletes ? own : none);
        problem = target_foresee(d->name, files, &plan);
        if (plan.obstacle) /* the changes have a better message */
                g_clear_pointer(&problem, g_free);
        if (problem || (problem = adopt_changes_add(changes, &plan, d->name, n->mountpoint)))
                return problem;
        if (!n->deletes)
                adopt_changes_add_local(changes, own);
        if (copies && plan.n_steps > 0)
                put_text(result, "halfway", run_check(d));
        if (d->check && !(problem = target_preview(d->name, files)))
                put_text(result, "final", run_check(d));
        return problem;
}

static int run_child(void *trial) {
        const struct adopt_trial *t = trial;
        json_auto_t *result = json_pack("{s[]}", "changes");

        put_text(result, "problem", try_out(t, result));
        return json_dumpfd(result, t->result, JSON_COMPACT) < 0;
}

/* --- the verdict */

/* Runs the check on what is here now. */
static char *check_local_files(const struct adopt_node *n) {
        g_autofree char *failure = run_check(n->draft.definition);

        return failure ? g_strdup_printf("install or repair %s first: its check %s",
                                         n->draft.definition->name, failure)
                       : NULL;
}

static char *judge(const struct adopt_node *n, const json_t *result) {
        const struct draft *d = &n->draft;
        const char *final = cli_text(result, "final"), *halfway = cli_text(result, "halfway");

        if (cli_text(result, "problem")[0])
                return g_strdup(cli_text(result, "problem"));
        if (!final[0] && !halfway[0])
                return NULL;
        g_autofree char *now = check_local_files(n);
        if (now) /* the adoption may be what repairs it */
                return final[0] ? steal_pointer(&now) : NULL;
        if (n->is_shared)
                return g_strdup_printf(
                        "%s would fail with the files of %s: its check %s; correct "
                        "them there, or remove this node's other files with --delete; nothing was changed",
                        d->definition->name, d->path, final[0] ? final : halfway);
        return g_strdup_printf(
                "%s would fail once its files are in %s: its check %s; if a file in %s refers to "
                "that path, remove the reference, or use --exclude; nothing was changed",
                d->definition->name, d->path, final[0] ? final : halfway, d->local);
}

char *adopt_trial_run(const struct adopt_node *n, const json_t *copy, json_t *changes) {
        cleanup_fd int fd = memfd_create("trial", MFD_CLOEXEC);
        struct adopt_trial t = {.node = n, .copy = copy, .result = fd};
        int status = 0;

        if (!n->is_shared && json_array_size(copy) == 0)
                return g_strdup_printf("%s has not arrived here yet; run this again",
                                       n->draft.path);
        progress_end(); /* its thread must not hold a lock during the fork */
        const errint_t r =
                fd < 0 ? -errno : child_run(&(struct child){.run = run_child, .ctx = &t}, &status);
        json_auto_t *result = fd >= 0 && r == 0 && status == 0 && lseek(fd, 0, SEEK_SET) == 0
                                      ? json_loadfd(fd, 0, NULL)
                                      : NULL;
        if (!result)
                return g_strdup_printf("cannot try the result first: %s; nothing was changed",
                                       r < 0 ? strerror(-r) : "the process for it has failed");
        (void)json_array_extend(changes, json_object_get(result, "changes"));
        return judge(n, result);
}
