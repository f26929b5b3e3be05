/* client_rewrite.c: a program that rewrites a file of its own in several steps, as a script does
 * with `>` (--slow-writers). It pauses between the steps, and goes on whatever they return.
 *
 * Checked: each state of the file is a beginning of what one run of the program wrote. Once a close
 * has reported a lost write, every later write, fsync and close fails. */
#include "client_private.h"

#include "history.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PIECES_MAX 6u

struct piece {
        char magic[4];
        uint32_t index;
        uint64_t run;
};

static const char magic[4] = {'p', 'a', 'r', 't'};

/* --- the checker of contents */

void rewrite_applied(struct node *x, uint64_t ino) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct piece pieces[PIECES_MAX];
        bool is_rewritten = false;
        bool is_beginning = true;

        if (tree_content(x->state->tree, ino, &content) < 0)
                return;
        size_t n = blob_read(content, 0, pieces, sizeof(pieces)) / sizeof(*pieces);
        for (size_t i = 0; i < n; i++) {
                bool is_piece = memcmp(pieces[i].magic, magic, sizeof(magic)) == 0;
                is_rewritten = is_rewritten || is_piece;
                is_beginning = is_beginning && is_piece && pieces[i].index == i &&
                               pieces[i].run == pieces[0].run;
        }
        if (is_rewritten && !is_beginning)
                sim_violation(x->sim, VERDICT_SAFETY, "mixture",
                              "inode %" PRIu64 " on node %u is not a beginning of one rewrite", ino,
                              x->i + 1);
}

/* --- the program */

static void step(struct client *c);

static void judge(struct client *c, const char *call, int error) {
        sim_trace(c->x->sim, "node %u client %u rewrites %" PRIu64 ", %s: %d", c->x->i + 1, c->id,
                  c->ino, call, error);
        if (error == 0 && c->rewrite.has_lost)
                sim_violation(c->x->sim, VERDICT_SAFETY, "lost-write",
                              "node %u: %s of inode %" PRIu64 " succeeds after a write was lost",
                              c->x->i + 1, call, c->ino);
}

static void synced(struct client *c, int error) {
        judge(c, "fsync", error);
        client_pause(c, step);
}

static void closed_copy(struct client *c, int error) {
        judge(c, "close", error);
        c->rewrite.has_lost = error < 0;
        client_pause(c, step);
}

static void closed(struct client *c, int error) {
        judge(c, "close", error);
        client_finish(c, error);
}

static void written(struct client *c, int error) {
        struct sim *s = c->x->sim;

        judge(c, "write", error);
        if (error == 0)
                c->rewrite.offset += sizeof(struct piece);
        /* Else it tries the same piece again, as it must when the disk is full. */
        if (error == 0 || (error != -ENOSPC && sim_chance(s, 50)))
                c->rewrite.index++;
        if (sim_chance(s, 30))
                fs_flush(c->x->fs, &client_caller, c->ino, c->fh, 0, client_call(c, closed_copy));
        else if (sim_chance(s, 15))
                client_fsync(c, synced);
        else
                client_pause(c, step);
}

static void step(struct client *c) {
        struct piece p = {.index = c->rewrite.index, .run = c->value};

        if (c->rewrite.steps-- == 0) {
                fs_flush(c->x->fs, &client_caller, c->ino, c->fh, 0, client_call(c, closed));
                return;
        }
        memcpy(p.magic, magic, sizeof(magic));
        fs_write(c->x->fs, &client_caller, c->ino, c->fh, c->rewrite.offset, &p, sizeof(p), 0,
                 false, false, client_call(c, written));
}

static void opened(struct client *c, int error) {
        if (error < 0)
                client_finish(c, error);
        else
                client_pause(c, step);
}

static void name_of(const struct client *c, char name[24]) {
        (void)snprintf(name, 24, "w%u-%u", c->x->i, c->id);
}

static void found(struct client *c, int error) {
        int flags = O_WRONLY | O_TRUNC;
        char name[24];

        name_of(c, name);
        if (error == -ENOENT)
                fs_create(c->x->fs, &client_caller, INO_ROOT, name, S_IFREG | 0644, flags | O_CREAT,
                          client_call(c, opened));
        else if (error < 0)
                client_finish(c, error);
        else
                fs_open(c->x->fs, &client_caller, c->ino, flags, false, client_call(c, opened));
}

void rewrite_begin(struct client *c) {
        struct sim *s = c->x->sim;
        char name[24];

        c->value = ++s->clients->next_value;
        c->rewrite = (struct rewrite){.steps = (unsigned)sim_between(s, 2, PIECES_MAX)};
        name_of(c, name);
        fs_lookup(c->x->fs, &client_caller, INO_ROOT, name, client_call(c, found));
}
