/* database.c: see database.h. */
#include "database.h"

#include "base/env.h"
#include "base/io.h"
#include "base/resolve.h"
#include "config/corosync_conf.h"
#include "core/cluster_id.h"
#include "core/origin.h"
#include "repl/vouch.h"
#include "store/files.h"
#include "store/store.h"

#include <glib.h>
#include <string.h>
#include <unistd.h>

struct offline {
        struct state state;
        struct store *store;
        struct store_loaded loaded;
};

static void offline_done(struct offline *o) {
        if (o->store)
                o->store->ops->close(o->store);
        free(o->loaded.damaged);
        state_done(&o->state);
}

static char *offline_open(const char *path, bool read_only, struct offline *o) {
        struct store_config config = {.path = path,
                                      .level = LEVEL_FILESYSTEM,
                                      .read_only = read_only,
                                      .feature_level = FEATURE_LEVEL_NEWEST,
                                      .history = true,
                                      .boot_id = "",
                                      .disk = disk_system()};
        char why[RESOLVE_WHY];

        state_init(&o->state);
        if (resolve_refuses(path, why))
                return g_strdup(why);
        errint_t error = store_open_sqlite(&config, &o->state, &o->loaded, &o->store);
        if (error == -EBUSY)
                return g_strdup_printf("%s is in use by a running coteried; stop it first", path);
        if (error < 0)
                return g_strdup(o->loaded.reason[0] ? o->loaded.reason : strerror(-error));
        if (o->loaded.reason[0])
                return g_strdup_printf("%s is damaged: %s", path, o->loaded.reason);
        return NULL;
}

static uint64_t conf_version_in(const struct tree *tree) {
        static const char name[] = "corosync.conf";
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        g_autofree struct conf *conf = NEW(struct conf);
        char reason[160];
        uint64_t ino = 0;

        if (tree_lookup(tree, INO_ROOT, name, strlen(name), &ino) < 0 ||
            tree_content(tree, ino, &content) < 0 || blob_size(content) > CONF_TEXT_MAX)
                return 0;
        cleanup_free char *text = xcalloc(blob_size(content) + 1, 1);
        (void)blob_read(content, 0, text, blob_size(content)); /* all of it */
        return conf_parse(text, blob_size(content), conf, reason, sizeof(reason)) < 0
                       ? 0
                       : conf->version;
}

char *database_inspect(const char *path, struct database_facts *ret) {
        struct tree_usage usage;

        *ret = (struct database_facts){0};
        if (access(path, F_OK) < 0)
                return NULL;
        CLEANUP(offline_done) struct offline o = {0};
        char *problem = offline_open(path, true, &o);
        if (problem)
                return problem;
        tree_usage(o.state.tree, &usage);
        ret->used = !cluster_id_is_none(o.loaded.cluster_id);
        ret->files = usage.inodes - 1;
        ret->conf_version = conf_version_in(o.state.tree);
        return NULL;
}

static errint_t overtake_old_cluster(struct offline *o) {
        origin_overtake(&o->state, origin_seq_bound(g_get_real_time()));
        return o->store->ops->replace(o->store, &o->state, o->loaded.adopted, NULL, NULL);
}

static char *prepare(const char *path, const uint8_t *cluster_id) {
        CLEANUP(offline_done) struct offline o = {0};
        char *problem = offline_open(path, false, &o);

        if (problem)
                return problem;
        const bool restored = origin_was_served(&o.state, o.loaded.adopted);
        errint_t error = cluster_id && restored ? overtake_old_cluster(&o) : 0;
        if (error == 0 && cluster_id)
                error = o.store->ops->set_cluster_id(o.store, cluster_id);
        if (error == 0)
                error = o.store->ops->checkpoint_prepare(o.store, &o.state, CHECKPOINT_CLEAN_STOP);
        if (error == 0)
                error = o.store->ops->checkpoint_run(o.store);
        return error == 0 ? NULL
                          : g_strdup_printf("%s cannot be written: %s", path, strerror(-error));
}

char *database_found(const char *path) {
        uint8_t id[CLUSTER_ID_SIZE];

        env_random_bytes(id, CLUSTER_ID_SIZE);
        return prepare(path, id);
}

/* Written in place: a note that was renamed counts as a copy. */
char *database_vouch(const char *path) {
        CLEANUP(offline_done) struct offline o = {0};
        g_autofree char *name = g_strconcat(path, NOTE_SUFFIX, NULL);
        uint8_t note[REPL_NOTE_SIZE];
        char *problem = offline_open(path, true, &o);

        if (problem || access(name, F_OK) == 0)
                return problem;
        vouch_first_note(o.loaded.promised, note);
        cleanup_fd int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_DSYNC | O_CLOEXEC, 0600);
        errint_t error = fd < 0 ? -errno : io_write_all(fd, note, sizeof(note));
        return error == 0 ? NULL : g_strdup_printf("cannot write %s: %s", name, strerror(-error));
}

char *database_create(const char *path) {
        return prepare(path, NULL);
}

char *database_set_aside(const char *path, const char *label, char **ret_directory) {
        g_autofree char *directory = g_strconcat(path, ".", label, ".XXXXXX", NULL);
        errint_t error = g_mkdtemp(directory) ? 0 : -errno;
        g_autofree char *name = g_path_get_basename(path);
        g_autofree char *target = g_build_filename(directory, name, NULL);

        if (error == 0)
                error = store_files_move(path, target);
        if (error == 0)
                error = io_flush_parent(AT_FDCWD, target);
        if (error == 0)
                error = io_flush_parent(AT_FDCWD, path);
        if (error == 0 && ret_directory)
                *ret_directory = g_strdup(directory);
        return error == 0 ? NULL
                          : g_strdup_printf("cannot move %s to %s: %s", path, directory,
                                            strerror(-error));
}
