/* config_restore.c: see config_restore.h. */
#include "config_restore.h"

#include "common/consent.h"
#include "common/message.h"
#include "common/output.h"
#include "common/progress.h"
#include "config/options.h"
#include "missing_services.h"
#include "repo/node_config.h"
#include "rollout/definition.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <unistd.h>

constexpr char SERVICES[] = "services.d";

enum config_action { CONFIG_CREATE, CONFIG_REPLACE, CONFIG_KEEP };

struct config_step {
        const struct node_file *file;
        char *path;
        enum config_action action;
        mode_t mode;
};

struct config_restore {
        const struct cli *cli;
        struct config_source source;
        GArray *steps; /* struct config_step */
};

static void step_done(void *step) {
        g_free(((struct config_step *)step)->path);
}

void config_restore_free(struct config_restore *r) {
        if (!r)
                return;
        g_array_unref(r->steps);
        free(r);
}

/* --- choosing files */

/* As the user names it, and as it lies below --to. */
static char *relative_path(const struct node_file *f) {
        if (f->kind == NODE_FILE_SERVICE)
                return g_build_filename(SERVICES, f->name, nullptr);
        return g_strdup(f->name);
}

static char *place_of(const struct cli *cli, const struct node_file *f) {
        const char *to = arg_text(&cli->args, "--to");
        g_autofree char *relative = relative_path(f);
        g_autofree char *installed = g_path_get_dirname(config_installed());

        if (!to && f->kind == NODE_FILE_SERVICE)
                return g_build_filename(definitions_directory(), f->name, nullptr);
        return g_build_filename(to ?: installed, relative, nullptr);
}

static bool is_named_by(const struct node_file *f, const char *word) {
        g_autofree char *relative = relative_path(f);

        return strcmp(word, relative) == 0 ||
               (f->kind == NODE_FILE_SERVICE && strcmp(word, SERVICES) == 0);
}

static bool is_selected(char *const *selection, const struct node_file *f) {
        for (char *const *word = selection; *word; word++)
                if (is_named_by(f, *word))
                        return true;
        return !selection[0];
}

static int check_selection(const struct config_restore *r) {
        const GPtrArray *files = r->source.files;
        g_autoptr(GString) why = g_string_new("the node's configuration in this backup has only");

        if (files->len == 0)
                return cli_fail(r->cli, CTL_FAILED,
                                "this backup holds no configuration of a node: there was none, or "
                                "an older release made it; use a later backup");
        for (guint i = 0; i < files->len; i++) {
                g_autofree char *relative = relative_path(files->pdata[i]);
                cleanup_free char *shown = cli_shown(relative);
                g_string_append_printf(why, " %s", shown);
        }
        for (char *const *word = r->source.selection; *word; word++) {
                bool is_known = false;
                for (guint i = 0; i < files->len; i++)
                        is_known = is_known || is_named_by(files->pdata[i], *word);
                if (!is_known)
                        return submit_fail_path(r->cli, CTL_FAILED, *word, why->str);
        }
        return 0;
}

/* --- comparing */

static bool has_content(const char *path, GBytes *content) {
        cleanup_free char *text = nullptr;
        size_t len = 0;

        if (resolve_read(path, NODE_FILE_MAX, &text, &len, (char[RESOLVE_WHY]){}) < 0)
                return false;
        g_autoptr(GBytes) present = g_bytes_new_static(text, len);
        return g_bytes_equal(present, content);
}

/* A file is readable by all only if it was so, and the one that it replaces is too. */
static int compare(const struct cli *cli, struct config_step *step) {
        g_autofree char *directory = g_path_get_dirname(step->path);
        struct stat st;

        step->mode = step->file->is_public ? 0644 : 0600;
        if (tree_mount_holds(directory))
                return submit_fail_path(cli, CTL_FAILED, directory,
                                        "it is in a Coterie tree; choose a local directory");
        if (lstat(step->path, &st) < 0 && errno == ENOENT)
                return 0;
        step->action = CONFIG_REPLACE;
        if (stat(step->path, &st) < 0) /* a dangling symlink is replaced */
                return errno == ENOENT
                               ? 0
                               : submit_fail_path(cli, CTL_FAILED, step->path, strerror(errno));
        if (!S_ISREG(st.st_mode))
                return submit_fail_path(cli, CTL_FAILED, step->path,
                                        "it is not a regular file; move it away");
        if (!(st.st_mode & S_IROTH))
                step->mode = 0600;
        if (has_content(step->path, step->file->content))
                step->action = CONFIG_KEEP;
        return 0;
}

static int ask_to_replace(const struct config_restore *r) {
        g_autoptr(GString) paths = g_string_new(nullptr);
        const struct consent consent = {.option = "--overwrite", .dry_run = r->source.dry_run};

        for (guint i = 0; i < r->steps->len; i++) {
                const struct config_step *step = &g_array_index(r->steps, struct config_step, i);
                cleanup_free char *shown = cli_shown(step->path);
                if (step->action == CONFIG_REPLACE)
                        g_string_append_printf(paths, "%s%s", paths->len ? ", " : "", shown);
        }
        if (paths->len == 0)
                return 0;
        return consent_ask(r->cli, consent,
                           "this would replace %s; to compare first, restore --node-config --to "
                           "a new directory",
                           paths->str);
}

/* Root runs the commands of a definition, and whoever can write a backup can add one. */
static int ask_if_foreign(const struct config_restore *r) {
        const struct consent consent = {.option = "--yes", .dry_run = r->source.dry_run};
        const struct stat *st = &r->source.container;
        const bool is_ours = st->st_uid == 0 || st->st_uid == geteuid();

        if (arg_given(&r->cli->args, "--to") || (is_ours && !(st->st_mode & (S_IWGRP | S_IWOTH))))
                return 0;
        return consent_ask(r->cli, consent,
                           "another user can write this backup, and so chooses the commands that "
                           "the restored services run; to read them first, restore --node-config "
                           "--to a new directory");
}

int config_restore_prepare(const struct cli *cli, struct config_source source,
                           struct config_restore **ret) {
        CLEANUP(config_restore_freep) struct config_restore *r = NEW(struct config_restore);

        *r = (struct config_restore){cli, source,
                                     g_array_new(FALSE, FALSE, sizeof(struct config_step))};
        g_array_set_clear_func(r->steps, step_done);
        progress_end();
        int exit = check_selection(r);
        for (guint i = 0; exit == 0 && i < source.files->len; i++) {
                struct config_step step = {.file = source.files->pdata[i]};
                if (!is_selected(source.selection, step.file))
                        continue;
                step.path = place_of(cli, step.file);
                exit = compare(cli, &step);
                g_array_append_val(r->steps, step);
        }
        if (exit == 0)
                exit = ask_if_foreign(r) ?: ask_to_replace(r);
        if (exit == 0)
                *ret = steal_pointer(&r);
        return exit;
}

/* --- writing */

/* Other users' commands read the installed files, but a copy below --to is private. */
static int make_directory(const struct cli *cli, const char *directory) {
        char why[RESOLVE_WHY];
        cleanup_fd int fd = -1;

        if (arg_given(&cli->args, "--to")) {
                if (inode_open_path(directory, cli->write_guard, &fd, &(bool){}, why) < 0)
                        return submit_fail_path(cli, CTL_FAILED, directory, why);
        } else if (g_mkdir_with_parents(directory, 0755) < 0) {
                return submit_fail_path(cli, CTL_FAILED, directory, strerror(errno));
        }
        return 0;
}

static int write_file(const struct cli *cli, const struct config_step *step) {
        const struct io_options options = {.exclusive = step->action == CONFIG_CREATE,
                                           .mode = step->mode};
        g_autofree char *directory = g_path_get_dirname(step->path);
        CLEANUP(output_done) struct io_file f = {};
        size_t len = 0;
        const void *text = g_bytes_get_data(step->file->content, &len);
        int exit = make_directory(cli, directory);

        if (exit == 0)
                exit = output_begin(cli, &f, step->path, options, "; run the command again");
        if (exit != 0)
                return exit;
        const errint_t r = io_write_all(f.fd, text, len);
        if (r < 0)
                return submit_fail_path(cli, CTL_FAILED, step->path, strerror(-r));
        return output_commit(cli, &f, step->path);
}

/* So that `doctor` does not miss a service that is later removed on purpose. */
static void settle_missing_services(void) {
        CLEANUP(options_done) struct options options;

        options_init(&options);
        options.defers_group = true;
        if (config_read(&options, config_installed(), (char[OPTIONS_REASON]){}) == 0 &&
            options.db.text[0])
                missing_services_settle(options.db.text);
}

int config_restore_write(const struct config_restore *r, json_t *result) {
        static const char *const verbs[] = {"create", "replace", "keep"};
        json_t *list = json_array();
        bool has_new_options = false;

        progress_end();
        (void)json_object_set_new(result, "node_files", list); /* only memory can lack */
        for (guint i = 0; i < r->steps->len; i++) {
                const struct config_step *step = &g_array_index(r->steps, struct config_step, i);
                cleanup_free char *shown = cli_shown(step->path);
                if (step->action != CONFIG_KEEP && !r->source.dry_run &&
                    write_file(r->cli, step) != 0)
                        return CTL_FAILED;
                (void)json_array_append_new(list,
                                            json_pack("{s:s, s:o}", "action", verbs[step->action],
                                                      "path", json_escaped(step->path)));
                has_new_options |=
                        step->file->kind == NODE_FILE_OPTIONS && step->action != CONFIG_KEEP;
                if (!r->cli->json)
                        (void)printf("%-7s %s\n", verbs[step->action], shown);
        }
        if (r->source.dry_run || arg_given(&r->cli->args, "--to"))
                return 0;
        settle_missing_services();
        if (!has_new_options)
                return 0;
        return cli_done(r->cli, "if the daemon runs, restart it to use these options");
}

/* The database is complete without this, so a failure is only a warning. */
void config_restore_note_missing(const struct cli *cli, const GPtrArray *files,
                                 const char *database, const char *command) {
        if (!files) {
                (void)cli_fail(cli, 0,
                               "warning: the node's configuration in this backup cannot be read");
                return;
        }
        const errint_t r = missing_services_note(database, files);
        if (r < 0)
                (void)cli_fail(cli, 0, "warning: the missing services cannot be noted: %s",
                               strerror(-r));
        g_autoptr(GPtrArray) missing = missing_services_load(database);
        if (missing->len > 0)
                (void)cli_fail(cli, 0,
                               "this machine lacks the definitions of %s that the backup has; "
                               "`%s` puts them back",
                               counted(missing->len, "service", "services").text, command);
}
