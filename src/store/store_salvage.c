/* store_salvage.c: a database that is known to be ours, and cannot be opened the ordinary way. */
#include "store/exchange.h"
#include "store_private.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#define MAGIC_PREFIX        "Coterie" /* of the log and of the content file */
#define USER_VERSION_OFFSET 60u       /* in SQLite's header */

static bool read_at(struct disk *disk, const char *path, uint64_t offset, void *p, size_t n) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        size_t got = 0;

        return disk_open(disk, path, DISK_READ_ONLY, &f) == 0 &&
               disk_pread(f, p, n, offset, &got) == 0 && got == n;
}

bool store_has_companions(const struct sqlite_store *s) {
        const char *const paths[] = {s->log_path, s->content_path};
        char head[sizeof(MAGIC_PREFIX) - 1];

        for (size_t i = 0; i < ARRAY_LEN(paths); i++)
                if (read_at(s->disk, paths[i], 0, head, sizeof(head)) &&
                    memcmp(head, MAGIC_PREFIX, sizeof(head)) == 0)
                        return true;
        return exchange_is_marked(s->disk, s->path, EXCHANGE_REPAIR);
}

/* This is no interrupted creation: a database is complete before its companions are made. */
bool store_home_is_lost(const struct sqlite_store *s) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        cleanup_free char *path = exchange_locate(s->disk, s->path, "");
        uint64_t size = 0;
        errint_t r = disk_open(s->disk, path, DISK_READ_ONLY, &f);

        return r == -ENOENT || (r == 0 && f->ops->size(f, &size) == 0 && size == 0);
}

/* No checksum covers the schema version, but it follows from the feature level, which has one. */
static bool schema_is_flipped(const struct sqlite_store *s, const struct state *state) {
        uint32_t stored = 0;

        return read_at(s->disk, s->path, USER_VERSION_OFFSET, &stored, sizeof(stored)) &&
               __builtin_popcount(be32toh(stored) ^ HOME_SCHEMA_OF(state_feature_level(state))) ==
                       1;
}

static bool may_be_damage(errint_t error) {
        return error == -EBADMSG || error == -EIO || error == -EUCLEAN || error == -ENOENT ||
               error == -ENOTSUP;
}

static void empty_state(struct state *state) {
        const uint64_t hash_seed = tree_hash_seed_of(state->tree);

        state_done(state);
        state_init(state);
        tree_hash_seed(state->tree, hash_seed);
}

errint_t store_salvage(struct sqlite_store **s, const struct store_config *config,
                       struct state *state, struct store_loaded *out, errint_t error) {
        struct store_config reading = *config;
        struct store_loaded loaded;

        if (out->foreign || !may_be_damage(error) || (error == -EIO && !config->salvage_any))
                return error;
        reading.read_only = true;
        *s = store_begin_again(*s, &reading);
        errint_t r = store_open_once(*s, &reading, state, &loaded);
        if (error == -ENOTSUP && (r < 0 || loaded.read_only || !schema_is_flipped(*s, state))) {
                free(loaded.damaged);
                return error; /* a newer version's */
        }
        if (!config->salvage_any && (r < 0 || loaded.read_only)) {
                free(loaded.damaged);
                return error;
        }
        if (r == -EBUSY || r == -ENOMEM || loaded.foreign) {
                *out = loaded;
                return r;
        }
        if (r < 0) {
                *s = store_begin_again(*s, &reading);
                loaded = (struct store_loaded){.incomplete = true};
                empty_state(state);
        }
        if (!loaded.read_only && r == 0 && error != -EIO)
                (void)snprintf(loaded.reason, sizeof(loaded.reason),
                               "%s: is damaged: its header or structure is invalid", config->path);
        else if (!loaded.read_only)
                memcpy(loaded.reason, out->reason, sizeof(loaded.reason));
        *out = loaded;
        return 0;
}
