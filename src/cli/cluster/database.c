/* database.c: see database.h. */
#include "database.h"

#include "base/env.h"
#include "base/io.h"
#include "base/resolve.h"
#include "core/cluster_id.h"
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

char *database_inspect(const char *path, bool *ret_used, uint64_t *ret_files) {
        struct tree_usage usage;

        *ret_used = false;
        *ret_files = 0;
        if (access(path, F_OK) < 0)
                return NULL;
        CLEANUP(offline_done) struct offline o = {0};
        char *problem = offline_open(path, true, &o);
        if (problem)
                return problem;
        tree_usage(o.state.tree, &usage);
        *ret_used = !cluster_id_is_none(o.loaded.cluster_id);
        *ret_files = usage.inodes - 1;
        return NULL;
}

static char *prepare(const char *path, const uint8_t *cluster_id) {
        CLEANUP(offline_done) struct offline o = {0};
        char *problem = offline_open(path, false, &o);

        if (problem)
                return problem;
        errint_t error = cluster_id ? o.store->ops->set_cluster_id(o.store, cluster_id) : 0;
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

char *database_create(const char *path) {
        return prepare(path, NULL);
}

char *database_set_aside(const char *path) {
        g_autofree char *directory = g_strconcat(path, ".before-join.XXXXXX", NULL);
        errint_t error = g_mkdtemp(directory) ? 0 : -errno;
        g_autofree char *name = g_path_get_basename(path);
        g_autofree char *target = g_build_filename(directory, name, NULL);

        if (error == 0)
                error = store_files_move(path, target);
        if (error == 0)
                error = io_flush_parent(AT_FDCWD, target);
        if (error == 0)
                error = io_flush_parent(AT_FDCWD, path);
        return error == 0 ? NULL
                          : g_strdup_printf("cannot move %s to %s: %s", path, directory,
                                            strerror(-error));
}
