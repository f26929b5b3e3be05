/* waiting.h: the requests that wait for their answer, by the kernel's number, so that an interrupt
 * can find them. gate.c implements it.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include "fs/fs.h"

/* Once it is registered, fs->waiting_lock protects it. */
struct waiting {
        uint64_t unique; /* 0: none; set before it is registered */
        struct fs_reply *reply;
        bool is_gate, is_lock, launched, withdrawn;
        uint64_t token;
        /* When its interruption counts; 0: it was not interrupted, or that has been acted on. */
        uint64_t due_ms;
};

void waiting_add(struct fs *fs, struct waiting *w);
void waiting_remove(struct fs *fs, struct waiting *w);
void waiting_launched(struct fs *fs, struct waiting *w, uint64_t token);
void waiting_tick(struct fs *fs, uint64_t now_ms); /* acts on interruptions that count by now */
