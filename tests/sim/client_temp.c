/* client_temp.c: a program that writes files under temporary names (--temp-names). Programs on
 * different nodes use the same names, and now and then take longer than gather_time.
 *
 * Checked: a rename or link that returns has given the new name to the program's own file, with
 * its bytes, in the acknowledged history. A closed file never vanishes while its daemon runs, and
 * one that is left behind is published. */
#include "client_private.h"

#include "cluster.h"
#include "history_private.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PATTERNS     "*.tmp"
#define TARGETS      3u
#define NAME_LASTS_S 3u /* then the programs move on to the next temporary name */

static void content_of(uint64_t value, uint8_t text[TEMP_FILE_SIZE]) {
        memset(text, 0, TEMP_FILE_SIZE);
        (void)snprintf((char *)text, TEMP_FILE_SIZE, "temporary %" PRIu64, value);
}

/* A file whose publication ended with EIO may become a conflict record in a takeover. */
static bool is_undisturbed(const struct temp_file *f) {
        return f->x->life == f->life && f->x->takeovers == f->takeovers;
}

/* --- checkers */

static bool holds_value(const struct record *r, uint64_t value) {
        uint8_t text[TEMP_FILE_SIZE];

        content_of(value, text);
        return r->payload_len == sizeof(text) && memcmp(r->payload, text, sizeof(text)) == 0;
}

static void check_named(const struct temp_file *f) {
        struct sim *s = f->x->sim;
        const struct record *r = f->x->record;

        while (r &&
               !(r->result.ino == f->ino && r->changed && r->origin.node == f->x->i + 1 &&
                 (r->acked || r->early) && r->applied_at >= f->naming_at && r->kind != OP_WRITE))
                r = r->parent;
        if (!r && is_undisturbed(f))
                sim_violation(s, VERDICT_SAFETY, "temp-rename",
                              "node %u renamed %s, but no acknowledged operation names its file",
                              f->x->i + 1, f->name);
        const struct record *naming = r;
        while (r && !(r->result.ino == f->ino && holds_value(r, f->value)))
                r = r->parent;
        if (naming && !r)
                sim_violation(s, VERDICT_SAFETY, "temp-bytes",
                              "node %u renamed %s at %" PRIu64 " without its bytes", f->x->i + 1,
                              f->name, naming->seq);
}

static bool is_in_tree(const struct tree *t, const struct temp_file *f) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        uint8_t text[TEMP_FILE_SIZE], found[TEMP_FILE_SIZE];

        content_of(f->value, text);
        return !tree_is_orphan(t, f->ino) && tree_content(t, f->ino, &content) == 0 &&
               blob_read(content, 0, found, sizeof(found)) == sizeof(found) &&
               memcmp(text, found, sizeof(text)) == 0;
}

void temp_clients_final(struct sim *s) {
        const GArray *left = s->clients->left_behind;

        for (guint i = 0; i < left->len; i++) {
                const struct temp_file *f = &g_array_index(left, struct temp_file, i);
                if ((f->synced || is_undisturbed(f)) && !is_in_tree(s->nodes[0].state->tree, f))
                        sim_violation(s, VERDICT_SAFETY, "temp-lost",
                                      "%s of node %u, inode %" PRIu64 ", is not in the tree",
                                      f->name, f->x->i + 1, f->ino);
        }
}

/* --- the program */

static void named(struct client *c, int error) {
        const struct temp_file *f = &c->temp;

        sim_trace(c->x->sim, "node %u has renamed or linked %s, inode %" PRIu64 ": %d", c->x->i + 1,
                  f->name, f->ino, error);
        if (error == 0)
                check_named(f);
        else if (error == -ENOENT && is_undisturbed(f))
                sim_violation(c->x->sim, VERDICT_SAFETY, "temp-lost", "%s of node %u has vanished",
                              f->name, c->x->i + 1);
        client_finish(c, error);
}

static void use_file(struct sim *s, void *object, uint64_t value) {
        struct client *c = object;
        struct temp_file *f = &c->temp;
        char target[32];

        if (!c->busy || c->x->life != f->life || value != f->value)
                return;
        if (c->x->paused) {
                sim_after(s, 50 * SIM_MS, use_file, c, value);
                return;
        }
        if (!is_undisturbed(f)) { /* the name may be another node's by now */
                client_finish(c, 0);
                return;
        }
        uint64_t dice = sim_below(s, 100);
        c->begun = f->naming_at = s->now;
        (void)snprintf(target, sizeof(target), "y%" PRIu64,
                       dice < 60 ? sim_below(s, TARGETS) : TARGETS + f->value);
        if (dice < 70) {
                fs_rename(c->x->fs, &client_caller, INO_ROOT, f->name, INO_ROOT, target,
                          dice < 60 ? 0 : RENAME_NOREPLACE, client_call(c, named));
        } else if (dice < 78) {
                fs_link(c->x->fs, &client_caller, f->ino, INO_ROOT, target, client_call(c, named));
        } else if (dice < 88) {
                fs_unlink(c->x->fs, &client_caller, INO_ROOT, f->name,
                          client_call(c, client_finish));
        } else {
                g_array_append_val(s->clients->left_behind, *f);
                client_finish(c, 0);
        }
}

static void released(struct client *c, int error) {
        struct sim *s = c->x->sim;

        (void)error;
        sim_after(s, sim_between(s, 1, sim_chance(s, 30) ? 1500 * SIM_MS : 20 * SIM_MS), use_file,
                  c, c->temp.value);
}

static void closed(struct client *c, int error) {
        uint64_t fh = c->fh;

        if (error < 0) {
                client_finish(c, error);
                return;
        }
        c->fh = 0;
        fs_release(c->x->fs, c->ino, fh, client_call(c, released));
}

static void synced(struct client *c, int error) {
        c->temp.synced = error == 0 && c->x->sim->level != LEVEL_NONE;
        closed(c, error);
}

static void written(struct client *c, int error) {
        if (error < 0)
                client_finish(c, error);
        else if (sim_chance(c->x->sim, 25))
                client_fsync(c, synced);
        else
                fs_flush(c->x->fs, &client_caller, c->ino, c->fh, 0, client_call(c, closed));
}

static void created(struct client *c, int error) {
        uint8_t text[TEMP_FILE_SIZE];

        if (error < 0) {
                client_finish(c, error);
                return;
        }
        c->temp.ino = c->ino;
        sim_trace(c->x->sim, "node %u has created %s, inode %" PRIu64, c->x->i + 1, c->temp.name,
                  c->ino);
        content_of(c->temp.value, text);
        fs_write(c->x->fs, &client_caller, c->ino, c->fh, 0, text, sizeof(text), 0, false, false,
                 client_call(c, written));
}

static void setting_answered(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result;
}

static void set_patterns(struct node *x) {
        struct op op = {
                .kind = OP_SETTING,
                .setting = {{"temp_names", strlen("temp_names")}, PATTERNS, strlen(PATTERNS)}};
        struct fs_backend backend;

        driver_backend(x, &backend);
        backend.realtime(x, &op.time);
        driver_submit(x, &op, setting_answered, NULL, NULL);
}

void temp_client_begin(struct client *c) {
        struct node *x = c->x;
        struct temp_file *f = &c->temp;

        if (tree_settings(x->state->tree)->temp_names[0] == '\0') {
                if (x->primary)
                        set_patterns(x);
                if (x->life == c->life)
                        client_finish(c, 0);
                return;
        }
        *f = (struct temp_file){.x = x,
                                .life = x->life,
                                .takeovers = x->takeovers,
                                .value = ++x->sim->clients->next_value};
        (void)snprintf(f->name, sizeof(f->name), "c%u-%" PRIu64 ".tmp", c->id,
                       x->sim->now / (NAME_LASTS_S * SIM_S));
        fs_create(x->fs, &client_caller, INO_ROOT, f->name, S_IFREG | 0644,
                  O_WRONLY | O_CREAT | O_EXCL, client_call(c, created));
}
