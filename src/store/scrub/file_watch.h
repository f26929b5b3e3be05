/* file_watch.h (private to store): tells cheaply whether the files that the store has open are
 * still those that the next start would open.
 *
 * A file that was removed, renamed or replaced has another inode at its name, or none. One that was
 * overwritten in place has the same inode, but inotify reports that a writer has closed it. Times
 * are not used: asking for them makes the kernel update them at every write. Any thread. */
#pragma once

#include "base/base.h"

enum watched_file { WATCH_DATABASE, WATCH_LOG, WATCH_CONTENT, WATCH_JOURNAL, WATCH_FILES };

struct file_watch;
struct file_watch *file_watch_new(const char *database_path);
void file_watch_free(struct file_watch *w);
/* The files that are at the names now are the store's. */
void file_watch_reset(struct file_watch *w);
/* Stops or resumes watching the journal, with the file that has its name now. */
void file_watch_journal(struct file_watch *w, bool on);
/* In between, the store renames a file over the database, which passes each check. `renewed`: it
 * has done so. Not beside a reset. */
void file_watch_pause(struct file_watch *w);
void file_watch_resume(struct file_watch *w, bool renewed);

const char *file_watch_path(const struct file_watch *w, enum watched_file file);
/* -ESTALE: another file has the name. Other errors are those of statx(2). A file that did not
 * exist at the last reset always passes, with the size UINT64_MAX. */
errint_t file_watch_check(struct file_watch *w, enum watched_file file, uint64_t *ret_size);
/* True: the filesystem that had the database's directory was unmounted, and no other has taken its
 * place, so the path leads below the mount point. Not while a reset runs. */
bool file_watch_unmounted(const struct file_watch *w);
/* True: file_watch_check or file_watch_take_closed would find something. */
bool file_watch_changed(struct file_watch *w);
/* True: a writer has closed one of the files since the last call. */
bool file_watch_take_closed(struct file_watch *w);
