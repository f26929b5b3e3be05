/* note.h: the file PATH-note, in which the replication machine keeps what it knows about the last
 * epoch for the next start. The machine validates the bytes and works without them. */
#pragma once

#include "repl/repl.h"
#include "store/files.h"

/* Gives zeros if the file cannot be read. */
void note_read(const char *db, uint8_t ret[REPL_NOTE_SIZE]);
/* Whether the file has changed other than by a write, as it does in a restore that keeps times. */
bool note_was_copied(const char *db);
/* Overwrites the file in place, which needs no free space on most filesystems. Logs a failure. */
void note_write(const char *db, const uint8_t data[REPL_NOTE_SIZE], bool flush);
/* The same, and flushes the file's times too, which note_was_copied goes by. */
void note_renew(const char *db, const uint8_t data[REPL_NOTE_SIZE]);
/* Whether the file on the device holds exactly these bytes. */
bool note_matches(const char *db, const uint8_t data[REPL_NOTE_SIZE]);
/* Puts a new file in its place, durably. */
errint_t note_replace(const char *db, const uint8_t data[REPL_NOTE_SIZE]);

/* Returns a descriptor that becomes readable when a file beside the database gets another mode or
 * owner, or -1 if inotify has none. */
int note_watch_open(const char *db);
/* Reads its events. Unlike the other calls, it never waits for the disk. */
void note_watch_clear(int watch);
