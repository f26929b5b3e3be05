/* wear_saves.h: groups the events of the change feed into saves, and finds each save's target.
 *
 * A program saves in several steps, often under other names, and only a later step shows what an
 * earlier one was for. So the caller keeps steps for a while before it asks for their target.
 *
 * - A file that is created and soon renamed is temporary. It counts for its new name, and for the
 *   program that created it (sed -i, rsync, Proxmox VE).
 * - A file that is renamed, and deleted after its name is in use again, is a backup. It counts for
 *   its old name (vim).
 * - .NAME.swp and NAME~ count for NAME, and vim's file 4913 for the one that it saves next.
 *
 * No I/O. */
#pragma once

#include "cli.h"

struct wear_saves;
struct wear_file;

struct wear_step {
        struct wear_file *file;
        json_t *event;
        uint64_t number;
        bool begins_save; /* as far as was known then */
};

struct wear_target {
        char *path;           /* "" if the event has none; g_free it */
        const json_t *author; /* an event; it lasts as long as the step */
        bool is_change;       /* true for one step of each save */
};

struct wear_saves *wear_saves_new(void);
void wear_saves_free(struct wear_saves *s); /* after its steps */

struct wear_step wear_saves_add(struct wear_saves *s, json_t *event); /* takes a reference */
struct wear_target wear_step_target(const struct wear_step *step);
void wear_saves_release(struct wear_saves *s, struct wear_step *step);
