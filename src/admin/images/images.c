/* images.c: the whole state at one position, given to `coterie backup` and `coterie dump` bit by bit: frozen by `image begin`, fetched by
 * `image next` until an answer is empty. One at a time: a frozen image keeps old contents in memory. It is dropped when the client says
 * `image end`, or has not asked for a while; another one may have its turn earlier, and at once if the client has died.
 * The client fetches, so a slow one fills no queue here. A dump of a large tree borrows the image instead (image_loans.h).
 *
 * A rescue mount refuses `image begin`, but takes `image salvage` from a client that has asked with `image damage` what the state lacks:
 * the answer is empty for a sound database, else text reason, varint count and numbers of the files without content, and texts of faults.
 *
 * The main loop freezes it, a portion per turn, so writers never wait for more than one portion. */
#include "admin/images.h"

#include "base/env.h"
#include "base/hold.h"
#include "base/log.h"
#include "base/proc.h"
#include "base/waker.h"
#include "image_loans.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define IMAGE_IDLE_MS  UINT64_C(60000)
#define IMAGE_TURN_MS  UINT64_C(10000) /* who has not asked for so long gives way: it was interrupted, most likely */
#define IMAGE_WATCH_MS 1000            /* between looks at the clients of lent images */
#define IMAGE_PORTION  (128 * KIB)     /* of records: about 2,000 files */
#define IMAGE_PAUSE_MS 1               /* between portions under the lock, which a writer needs several times per call */
#define IMAGE_ANSWER   (1u * 1024u * 1024u)
static_assert(IMAGE_ANSWER + IMAGE_FRAME_MAX + CTL_MESSAGE_MAX < CTL_REPLY_MAX, "an answer and the frame that ends it fit in a reply");

struct images {
        struct images_config config;
        pthread_mutex_t lock;
        struct image *image; /* protected by lock, and what follows */
        uint64_t token, used_ms;
        struct image_loans *loans;
        struct ctl_call *beginning; /* the call that waits for the image */
        struct ctl_call *successor; /* waits until the image of a dead client is finished */
        int32_t client;             /* pid of the latest to ask; 0: in another namespace */
        bool flushed;               /* the main loop may freeze it */

        /* The image that is being frozen. The main loop changes `copying` under the state's read lock, the engine under its write lock. */
        struct image *copying;
        struct image *preparing; /* then; the main loop's alone */
        struct repl_status node; /* likewise: when the copy was complete */
};

struct images *images_new(const struct images_config *config) {
        struct images *i = NEW(struct images);
        i->config = *config;
        i->loans = image_loans_new();
        (void)pthread_mutex_init(&i->lock, NULL);
        return i;
}

void images_free(struct images *i) {
        if (!i)
                return;
        image_free(i->image);
        image_loans_free(i->loans);
        image_free(i->copying);
        image_free(i->preparing);
        (void)pthread_mutex_destroy(&i->lock);
        free(i);
}

static void drop(struct images *i) { /* lock held */
        image_free(i->image);
        i->image = NULL;
        i->token = 0;
}

static int expire(struct images *i) {
        int wait = -1;
        uint64_t now = env_monotonic_ms(env_system());

        HOLD(&i->lock);
        if (i->image && now >= i->used_ms + IMAGE_IDLE_MS) {
                log_notice("a backup or dump was abandoned: its client sent no request for %u s", (unsigned)(IMAGE_IDLE_MS / 1000u));
                drop(i);
        } else if (i->image) {
                wait = (int)(i->used_ms + IMAGE_IDLE_MS - now);
        }
        if (image_loans_expire(i->loans) && (wait < 0 || wait > IMAGE_WATCH_MS))
                wait = IMAGE_WATCH_MS;
        return wait;
}

/* --- image begin */

static void cluster_id_text(const struct repl_status *node, char ret[2 * CLUSTER_ID_SIZE + 1]) {
        for (size_t k = 0; k < sizeof(node->cluster_id); k++)
                (void)snprintf(ret + 2 * k, 3, "%02x", node->cluster_id[k]);
}

/* So that a client can recognize the backups of this tree without taking an image. */
static void tell_id(struct ctl_call *c, const struct images *i) {
        char cluster[2 * CLUSTER_ID_SIZE + 1], text[64];
        struct engine_status now;

        engine_status(i->config.engine, &now);
        cluster_id_text(&now.repl, cluster);
        int n = snprintf(text, sizeof(text), "{\"cluster_id\": \"%s\"}", cluster);
        POST(n > 0 && (size_t)n < sizeof(text));
        ctl_call_reply(c, CTL_OK, "", text, (size_t)n);
}

static void begun(struct ctl_call *c, const struct image_info *info, const struct repl_status *node, uint64_t token) {
        char digest[HASH128_TEXT], cluster[2 * sizeof(node->cluster_id) + 1], text[512];

        cluster_id_text(node, cluster);
        hash128_text(info->digest, digest);
        int n = snprintf(text, sizeof(text),
                         "{\"token\": \"%016" PRIx64 "\", \"epoch\": %" PRIu64 ", \"sequence\": %" PRIu64
                         ", \"digest\": \"%s\", \"inodes\": %" PRIu64 ", \"bytes\": %" PRIu64 ", \"holes\": %" PRIu64
                         ", \"feature_level\": %u, \"cluster_id\": \"%s\", \"adopted\": %" PRIu64 ", \"synced\": %s}",
                         token, info->pos.epoch, info->pos.seq, digest, info->inodes, info->bytes, info->holes, info->feature_level,
                         cluster, node->adopted, node->primary ? "true" : "false");
        POST(n > 0 && (size_t)n < sizeof(text));
        ctl_call_reply(c, CTL_OK, "", text, (size_t)n);
}

void images_applied(struct images *i, const struct tree *t, const struct change_set *changes) {
        if (i && i->copying)
                image_note(i->copying, t, changes);
}

void images_replaced(struct images *i) {
        if (!i)
                return;
        image_free(steal_pointer(&i->copying)); /* the next portion begins again */
        i->config.damage = NULL;
}

static void copy_portion(struct images *i) {
        struct engine_status before, after;

        engine_status(i->config.engine, &before);
        const struct state *state = shared_state_read(i->config.state);
        if (!i->copying)
                i->copying = image_begin(state);
        if (!image_copy(i->copying, state, before.repl.adopted, IMAGE_PORTION))
                i->preparing = steal_pointer(&i->copying);
        shared_state_done_read(i->config.state);
        engine_status(i->config.engine, &after);
        i->node = after.repl;
        if (after.repl.adopted != before.repl.adopted) /* the state may belong to either epoch */
                image_free(steal_pointer(&i->preparing));
}

static void flushed(void *ctx);

static void finish(struct images *i) {
        CLEANUP(image_freep) struct image *image = steal_pointer(&i->preparing);
        struct image_info info;
        errint_t error = image_finish(image);

        (void)pthread_mutex_lock(&i->lock);
        struct ctl_call *c = steal_pointer(&i->beginning);
        i->flushed = false;
        i->beginning = steal_pointer(&i->successor);
        bool again = i->beginning != NULL; /* this image may be older than that call */
        if (again)
                error = -ECANCELED;
        if (error == 0) {
                image_info(image, &info);
                i->image = steal_pointer(&image);
                i->used_ms = env_monotonic_ms(env_system());
                do
                        i->token = env_random64(env_system());
                while (i->token == 0);
        }
        uint64_t token = i->token;
        (void)pthread_mutex_unlock(&i->lock);
        if (error < 0)
                ctl_call_fail(c, CTL_FAILED, "cannot take a snapshot: %s", strerror(-error));
        else
                begun(c, &info, &i->node, token);
        if (again)
                fs_flush_all(i->config.fs, flushed, i);
}

int images_tick(struct images *i) {
        (void)pthread_mutex_lock(&i->lock);
        bool freezing = i->flushed;
        (void)pthread_mutex_unlock(&i->lock);
        if (!freezing)
                return expire(i);
        if (!i->preparing)
                copy_portion(i);
        else if (!image_prepare(i->preparing, IMAGE_PORTION))
                finish(i);
        return i->preparing ? 0 : IMAGE_PAUSE_MS;
}

bool images_in_use(struct images *i) {
        HOLD(&i->lock);
        return i->beginning || i->image || image_loans_expire(i->loans);
}

void images_stop(struct images *i) {
        if (!i)
                return;
        (void)pthread_mutex_lock(&i->lock);
        struct ctl_call *calls[] = {i->beginning, i->successor};
        i->beginning = i->successor = NULL;
        (void)pthread_mutex_unlock(&i->lock);
        for (size_t k = 0; k < ARRAY_LEN(calls); k++)
                if (calls[k])
                        ctl_call_fail(calls[k], CTL_FAILED, "the daemon is stopping; try again after it has restarted");
}

static void flushed(void *ctx) {
        struct images *i = ctx;

        (void)pthread_mutex_lock(&i->lock);
        i->flushed = true;
        (void)pthread_mutex_unlock(&i->lock);
        waker_wake(i->config.wake);
}

static void tell_damage(struct ctl_call *c, const struct images_config *config) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, CTL_REPLY_MAX);
        const char *damage = config->damage;
        if (damage) {
                enc_text(&e, damage);
                enc_varint(&e, config->n_damaged);
                for (size_t i = 0; i < config->n_damaged; i++)
                        enc_varint(&e, config->damaged[i]);
                if (config->faults->len > 0)
                        enc_raw(&e, config->faults->data, config->faults->len);
        }
        if (e.err < 0)
                ctl_call_fail(c, CTL_FAILED, "the damage cannot be listed: %s", strerror(-e.err));
        else
                ctl_call_reply(c, CTL_OK, "", e.data, e.len);
}

static void begin(struct ctl_call *c, struct images *i, bool salvage) {
        const char *damage = i->config.damage;
        if (damage && !salvage) {
                ctl_call_fail(c, CTL_FAILED, "%s; copy out what can be read, or use `coterie dump`", damage);
                return;
        }
        (void)pthread_mutex_lock(&i->lock);
        bool in_use = i->beginning || (i->image && env_monotonic_ms(env_system()) < i->used_ms + IMAGE_TURN_MS);
        bool busy = in_use && !proc_has_exited(i->client), waits = i->beginning != NULL;
        struct ctl_call *dead = NULL;
        if (!busy) {
                drop(i);
                dead = steal_pointer(&i->successor);
                *(waits ? &i->successor : &i->beginning) = c;
                i->client = ctl_call_peer(c).pid;
        }
        (void)pthread_mutex_unlock(&i->lock);
        if (dead)
                ctl_call_fail(dead, CTL_FAILED, "another backup or dump has taken over");
        if (busy)
                ctl_call_fail(c, CTL_FAILED, "another backup or dump is running; try again later");
        else if (!waits)
                fs_flush_all(i->config.fs, flushed, i); /* what was written and not closed yet belongs to it */
}

/* --- image lend, image next, image files, image end */

static void lend(struct ctl_call *c, struct images *i, uint64_t token) {
        errint_t error = -ESTALE;

        (void)pthread_mutex_lock(&i->lock);
        if (i->image && i->token == token)
                error = image_loans_add(i->loans, &i->image, token, ctl_call_peer(c).pid);
        (void)pthread_mutex_unlock(&i->lock);
        waker_wake(i->config.wake);
        if (error < 0)
                ctl_call_fail(c, CTL_FAILED, "the snapshot cannot be lent: %s", strerror(-error));
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

static void files(struct ctl_call *c, struct images *i, uint64_t token) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, IMAGE_ANSWER + IMAGE_FRAME_MAX);
        (void)pthread_mutex_lock(&i->lock);
        const struct image *image = image_loans_find(i->loans, token);
        errint_t error = image ? image_loans_read(image, ctl_call_word(c, 2), ctl_call_word(c, 3), &e, IMAGE_ANSWER) : -ESTALE;
        (void)pthread_mutex_unlock(&i->lock);
        if (error == -ESTALE)
                ctl_call_fail(c, CTL_FAILED, "the snapshot is no longer available: the daemon has restarted; run the command again");
        else if (error < 0)
                ctl_call_fail(c, CTL_FAILED, "the files cannot be read: %s", strerror(-error));
        else
                ctl_call_reply(c, CTL_OK, "", e.data, e.len);
}

static void next(struct ctl_call *c, struct images *i, uint64_t token, bool skip_holes) {
        CLEANUP(enc_done) struct enc e;
        errint_t error = -ESTALE;

        enc_init(&e, IMAGE_ANSWER + IMAGE_FRAME_MAX);
        (void)pthread_mutex_lock(&i->lock);
        struct image *image = image_loans_find(i->loans, token);
        if (i->image && i->token == token) {
                i->used_ms = env_monotonic_ms(env_system());
                image = i->image;
        }
        if (image && skip_holes)
                image_skip_holes(image);
        if (image)
                error = image_read(image, &e, IMAGE_ANSWER);
        (void)pthread_mutex_unlock(&i->lock);
        if (error < 0)
                ctl_call_fail(c, CTL_FAILED, "the snapshot is no longer available: %s",
                              error == -ESTALE ? "it was not read in time" : strerror(-error));
        else
                ctl_call_reply(c, CTL_OK, "", e.data, e.len);
}

static void end(struct ctl_call *c, struct images *i, uint64_t token) {
        (void)pthread_mutex_lock(&i->lock);
        if (i->image && i->token == token)
                drop(i);
        image_loans_end(i->loans, token);
        (void)pthread_mutex_unlock(&i->lock);
        ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

void images_command(struct images *i, struct ctl_call *c) {
        const char *what = ctl_call_word(c, 0);
        uint64_t token = ctl_call_count(c) > 1 ? strtoull(ctl_call_word(c, 1), NULL, 16) : 0;

        if (strcmp(what, "begin") == 0 && ctl_call_count(c) == 1)
                begin(c, i, false);
        else if (strcmp(what, "salvage") == 0 && ctl_call_count(c) == 1)
                begin(c, i, true);
        else if (strcmp(what, "id") == 0 && ctl_call_count(c) == 1)
                tell_id(c, i);
        else if (strcmp(what, "damage") == 0 && ctl_call_count(c) == 1)
                tell_damage(c, &i->config);
        else if (strcmp(what, "next") == 0 && ctl_call_count(c) == 2)
                next(c, i, token, false);
        else if (strcmp(what, "next-sparse") == 0 && ctl_call_count(c) == 2)
                next(c, i, token, true);
        else if (strcmp(what, "lend") == 0 && ctl_call_count(c) == 2)
                lend(c, i, token);
        else if (strcmp(what, "files") == 0 && ctl_call_count(c) == 4)
                files(c, i, token);
        else if (strcmp(what, "end") == 0 && ctl_call_count(c) == 2)
                end(c, i, token);
        else
                ctl_call_fail(c, CTL_USAGE, "usage: image begin | damage | id | salvage | next[-sparse] TOKEN | lend TOKEN | files TOKEN OFFSET INODES | end TOKEN");
}
