/* report_refused.c: see report_refused.h. */
#include "report_refused.h"

#include "admin/caller.h"
#include "fields.h"
#include "fs/refused.h"
#include "report_locks.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>

/* Any user can add entries and choose their paths, and must not make the status too large to read.
 * So each list has this much room for paths, and an entry costs ENTRY_BYTES more. */
#define PUBLIC_ROOM (4 * KIB)
#define ROOT_ROOM   (128 * KIB)
#define ENTRY_BYTES 128u

#define FENCED_REMEDY "restart the program, unless it closes the file or lease by itself"
#define INCOMPLETE_REMEDY                                                                          \
        "first stop the programs that have it open; a database repairs its own files when it is "  \
        "opened again. Write any other file again, or remove it, or if it is whole, keep it with " \
        "`cp -p FILE COPY && mv COPY FILE`"

struct list {
        struct shared_state *state;
        struct fs *fs;
        bool public;
        size_t room;
        json_t *entries;
};

static struct list list_new(struct shared_state *state, struct fs *fs, bool public) {
        return (struct list){state, fs, public, public ? PUBLIC_ROOM : ROOT_ROOM, json_array()};
}

/* False: the file has no name. The path is also empty if it is private or too long. */
static bool find_path(const struct list *l, uint64_t ino, char path[LIMIT_PATH]) {
        const struct tree *tree = shared_state_read(l->state)->tree;
        const errint_t r = fs_local_path(l->fs, tree, ino, path, LIMIT_PATH);

        if (r < 0 || (l->public && !report_path_is_public(tree, path)))
                path[0] = '\0';
        shared_state_done_read(l->state);
        return r != -ENOENT;
}

/* Returns the new entry, which the list owns, or NULL if there is no room for it. */
static json_t *add(struct list *l, uint64_t ino, const char *path) {
        const size_t cost = ENTRY_BYTES + strlen(path);

        if (cost > l->room)
                return NULL;
        l->room -= cost;
        json_t *o = json_object();
        set(o, "inode", number(ino));
        set(o, "path", report_text(path));
        (void)json_array_append_new(l->entries, o); /* a new array and a new object */
        return o;
}

static const char *text_of(const json_t *o, const char *key) {
        return json_string_value(json_object_get(o, key));
}

static char *file_label(const json_t *entry, uint64_t ino) {
        const char *path = text_of(entry, "path");

        return path[0] ? g_strdup(path) : g_strdup_printf("inode %" PRIu64, ino);
}

/* --- fenced processes */

static void add_process(struct list *l, const struct fs_fenced *f) {
        char path[LIMIT_PATH] = "", program[LIMIT_PROGRAM];

        if (f->ino != 0)
                (void)find_path(l, f->ino, path); /* a lock outlasts its file's name */
        json_t *o = add(l, f->ino, path);
        if (!o)
                return;
        caller_program(f->pid, program);
        set(o, "pid", json_integer(f->pid));
        set(o, "command", report_text(program));
        g_autofree char *file = f->ino != 0 ? file_label(o, f->ino) : g_strdup("");
        const char *lost = f->claim ? "the claim on " : f->ino != 0 ? "a lock on " : "a lease";
        const char *refused =
                f->claim ? "its stores through a mapping" : "its changes and those of its children";
        set(o, "finding",
            json_sprintf("process %d (%s) is fenced: it has lost %s%s, so %s fail", (int)f->pid,
                         text_of(o, "command"), lost, file, refused));
        set(o, "remedy", json_string(FENCED_REMEDY));
}

/* Counts the processes. Adds each to the list, if there is one, with the first of its locks. */
static uint64_t list_processes(struct fs *fs, struct list *l) {
        cleanup_free struct fs_fenced *all = NULL;
        uint64_t count = 0;

        for (size_t i = 0, n = fs_list_fenced(fs, &all); i < n; i++) {
                if (i > 0 && all[i].pid == all[i - 1].pid)
                        continue;
                count++;
                if (l)
                        add_process(l, &all[i]);
        }
        return count;
}

uint64_t report_fenced_count(struct fs *fs) {
        return list_processes(fs, NULL);
}

/* --- incomplete files */

static void add_file(struct list *l, const struct fs_incomplete *f, const char *path) {
        static const char *const causes[] = {
                [INCOMPLETE_LOST_WRITE] = "it may have lost a write",
                [INCOMPLETE_INTERRUPTED] = "its writer still had it open when the daemon ended",
                [INCOMPLETE_DISCARDED] = "it lacks a discarded change (see `coterie conflicts`)",
        };
        json_t *o = add(l, f->ino, path);

        if (!o)
                return;
        g_autofree char *file = file_label(o, f->ino);
        set(o, "finding",
            json_sprintf("%s counts as incomplete: %s, so %s it fails on this node", file,
                         causes[f->cause],
                         f->cause == INCOMPLETE_DISCARDED ? "syncing, renaming or linking"
                                                          : "renaming or linking"));
        set(o, "remedy", json_string(INCOMPLETE_REMEDY));
}

static uint64_t list_files(struct list *l) {
        cleanup_free struct fs_incomplete *all = NULL;
        char path[LIMIT_PATH];
        uint64_t count = 0;

        for (size_t i = 0, n = fs_list_incomplete(l->fs, &all); i < n; i++) {
                if (!find_path(l, all[i].ino, path))
                        continue;
                count++;
                add_file(l, &all[i], path);
        }
        return count;
}

void report_refused(struct shared_state *state, struct fs *fs, bool public, json_t *status) {
        struct list processes = list_new(state, fs, public), files = list_new(state, fs, public);

        set(status, "fenced_processes_total", number(list_processes(fs, &processes)));
        set(status, "fenced_processes", processes.entries);
        set(status, "incomplete_files_total", number(list_files(&files)));
        set(status, "incomplete_files", files.entries);
}
