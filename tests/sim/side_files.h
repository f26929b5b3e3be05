/* side_files.h: what a simulated node keeps beside its database: note, watermark and conflicts. */
#pragma once

#include "repl/vouch.h"
#include "sim.h"

struct note_copy {
        uint8_t bytes[REPL_NOTE_SIZE];
};

struct side_files {
        struct note_copy note;    /* what a reader gets */
        struct note_copy flushed; /* what a power cut leaves */
        struct note_copy previous;
        bool note_damaged; /* `note` is not what the machine wrote last */
        bool failing;      /* the disk refuses writes */
        struct watermark watermark;
        bool has_watermark;
        struct older_files *older; /* see older_files_copy; NULL: none */
};

void side_files_write_note(struct node *x, const struct repl_effect *f);
/* Before a start. Outside plain clusters the note may turn out missing, torn or outdated. */
void side_files_age(struct node *x);
void side_files_read_note(struct node *x, uint8_t ret[REPL_NOTE_SIZE]);
void side_files_power_cut(struct side_files *files);
void side_files_save(struct node *x, const struct repl_effect *f); /* answers later */
