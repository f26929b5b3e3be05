/* profile_rig.c: see profile_rig.h. */
#include "profile_rig.h"

#include <sys/stat.h>

static bool has_quorum(const void *ctx) {
        (void)ctx;
        return false;
}

static uint64_t apply(struct tree *t, const struct op *op) {
        CLEANUP(change_set_done) struct change_set changes;
        struct op_result result;

        change_set_init(&changes);
        POST(tree_apply(t, op, 1, &changes, &result) == 0 && result.error == 0);
        return result.ino;
}

static void add_file(struct tree *t, const char *path, const void *content, size_t len) {
        g_auto(GStrv) names = g_strsplit(path, "/", 0);
        uint64_t ino = INO_ROOT;

        for (char **name = names; *name; name++)
                ino = apply(t, &(struct op){.kind = OP_CREATE,
                                            .create = {.parent = ino,
                                                       .name = {*name, strlen(*name)},
                                                       .mode = name[1] ? S_IFDIR | 0755
                                                                       : S_IFREG | 0640}});
        struct extent all = {.length = len};
        (void)apply(
                t,
                &(struct op){
                        .kind = OP_WRITE,
                        .write = {.ino = ino, .size = len, .extents = &all, .n_extents = len > 0},
                        .payload = {.raw_len = len, .data = content, .len = len}});
}

static uint64_t monotonic_ns(void *rig) {
        return ((struct profile_rig *)rig)->now_ms * 1000000;
}

static void count_update(void *rig, const char *key, const char *value) {
        (void)key, (void)value;
        ((struct profile_rig *)rig)->rrd_updates++;
}

void profile_rig_init(struct profile_rig *rig, const void *guest, size_t len) {
        struct service *s = &rig->service;

        *rig = (struct profile_rig){.service = {.self = "alder",
                                                .has_quorum = has_quorum,
                                                .state = shared_state_new(1)},
                                    .cluster.standalone = true,
                                    .env = {.monotonic_ns = monotonic_ns, .ctx = rig}};
        s->cluster = &rig->cluster;
        struct tree *t = shared_state_write(s->state)->tree;
        add_file(t, TREE_TOKENS, RIG_SECRET "\n", sizeof(RIG_SECRET));
        if (!memmem(guest, len, RIG_SECRET, strlen(RIG_SECRET)))
                add_file(t, "nodes/alder/lxc/100.conf", guest, len);
        s->counters = counters_new(t);
        s->guests = guests_new(t);
        shared_state_done_write(s->state);
        s->status = status_new(&(struct status_config){s->self, &rig->env, count_update, rig});
        s->logbook = logbook_new(s->self);
        s->peers = peers_new(s->self, s->status, s->logbook);
        s->members = members_new(s->self, &rig->cluster, s->peers, s->status);
}

void profile_rig_done(struct profile_rig *rig) {
        struct service *s = &rig->service;

        members_free(s->members);
        peers_free(s->peers);
        logbook_free(s->logbook);
        status_free(s->status);
        guests_free(s->guests);
        counters_free(s->counters);
        shared_state_free(s->state);
}
