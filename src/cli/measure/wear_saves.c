/* wear_saves.c: see wear_saves.h. */
#include "wear_saves.h"

#include <fnmatch.h>
#include <string.h>

/* The order of the steps within a save. */
enum save_stage { STAGE_BEGIN, STAGE_WRITE, STAGE_ATTRIBUTES, STAGE_NAME };

/* A file or directory, for as long as the caller holds a step of it. */
struct wear_file {
        char *path;
        char *moved_from; /* or NULL */
        json_t *creation; /* NULL: it is older */
        uint64_t renamed; /* the number of the step that ended its temporary name, or 0 */
        enum save_stage stage;
        const json_t *content; /* the last held step that created or wrote it, or NULL */
        bool is_backup;
        size_t steps;
};

struct wear_saves {
        GHashTable *files;       /* by their present paths, which they own */
        struct wear_file *probe; /* vim's test of the directory, until its next step */
        uint64_t count;
};

struct wear_saves *wear_saves_new(void) {
        struct wear_saves *s = NEW(struct wear_saves);

        s->files = g_hash_table_new(g_str_hash, g_str_equal);
        return s;
}

void wear_saves_free(struct wear_saves *s) {
        g_hash_table_unref(s->files);
        free(s);
}

static bool is_kind(const json_t *event, const char *kind) {
        return strcmp(cli_text(event, "kind"), kind) == 0;
}

static enum save_stage stage_of(const json_t *event) {
        if (is_kind(event, "create"))
                return STAGE_BEGIN;
        if (is_kind(event, "write")) /* a shell empties a file in a step of its own */
                return cli_number(event, "size") == 0 ? STAGE_BEGIN : STAGE_WRITE;
        if (is_kind(event, "attr") || is_kind(event, "xattr"))
                return STAGE_ATTRIBUTES;
        return STAGE_NAME;
}

static void unlist(struct wear_saves *s, const struct wear_file *f) {
        if (g_hash_table_lookup(s->files, f->path) == f)
                (void)g_hash_table_remove(s->files, f->path);
}

static void set_path(struct wear_file *f, const char *path) {
        g_free(f->path);
        f->path = g_strdup(path);
}

static struct wear_file *add_file(struct wear_saves *s, const char *path) {
        struct wear_file *f = NEW(struct wear_file);

        f->path = g_strdup(path);
        f->stage = STAGE_NAME;
        (void)g_hash_table_replace(s->files, f->path, f);
        return f;
}

static struct wear_file *take_rename(struct wear_saves *s, const char *from, const char *to) {
        struct wear_file *f = g_hash_table_lookup(s->files, from);

        if (f)
                unlist(s, f);
        if (f && f->creation && f->renamed == 0) {
                set_path(f, to);
                (void)g_hash_table_replace(s->files, f->path, f);
                f->renamed = s->count;
        } else {
                f = add_file(s, to);
        }
        f->moved_from = g_strdup(from);
        return f;
}

static void take_deletion(struct wear_saves *s, struct wear_file *f) {
        const struct wear_file *successor =
                f->moved_from ? g_hash_table_lookup(s->files, f->moved_from) : nullptr;

        unlist(s, f);
        f->is_backup = successor && successor->creation;
        if (f->is_backup)
                set_path(f, f->moved_from);
}

static bool is_same_process(const json_t *a, const json_t *b) {
        return a && cli_number(a, "node") == cli_number(b, "node") &&
               cli_number(a, "pid") == cli_number(b, "pid");
}

static void follow_probe(struct wear_saves *s, struct wear_file *f, const json_t *event) {
        if (s->probe && is_same_process(s->probe->creation, event)) {
                set_path(s->probe, is_kind(event, "rename") ? f->moved_from : f->path);
                s->probe->is_backup = true;
                s->probe = nullptr;
        }
        if (is_kind(event, "delete") && g_str_has_suffix(f->path, "/4913"))
                s->probe = f;
}

/* Returns whether the event begins a save. */
static bool advance(struct wear_file *f, const json_t *event) {
        const enum save_stage stage = stage_of(event), before = f->stage;

        /* A writer sets the mode and owner before or after the content. */
        if (stage == STAGE_ATTRIBUTES && is_same_process(f->content, event))
                return false;
        if (stage <= STAGE_WRITE)
                f->content = event;
        f->stage = stage;
        return stage <= before;
}

struct wear_step wear_saves_add(struct wear_saves *s, json_t *event) {
        const char *path = cli_text(event, "path");
        struct wear_file *f = g_hash_table_lookup(s->files, path);

        s->count++;
        if (is_kind(event, "rename"))
                f = take_rename(s, cli_text(event, "from"), path);
        else if (!f || is_kind(event, "create"))
                f = add_file(s, path);
        if (is_kind(event, "create"))
                f->creation = json_incref(event);
        if (is_kind(event, "delete"))
                take_deletion(s, f);
        follow_probe(s, f, event);
        f->steps++;
        return (struct wear_step){f, json_incref(event), s->count, advance(f, event)};
}

/* The file for which an editor keeps this one, or NULL. */
static char *edited_file(const char *path) {
        const char *name = strrchr(path, '/');

        if (!name++)
                return nullptr;
        if (fnmatch("?*~", name, 0) == 0)
                return g_strndup(path, strlen(path) - 1);
        if (fnmatch(".?*.sw@(p|px|x)", name, FNM_EXTMATCH) == 0)
                return g_strdup_printf("%.*s%.*s", (int)(name - path), path,
                                       (int)(strrchr(name, '.') - name - 1), name + 1);
        return nullptr;
}

struct wear_target wear_step_target(const struct wear_step *step) {
        const struct wear_file *f = step->file;
        char *edited = edited_file(f->path);

        if (edited)
                return (struct wear_target){edited, step->event, false};
        if (step->number <= f->renamed)
                return (struct wear_target){g_strdup(f->path), f->creation,
                                            step->number == f->renamed};
        return (struct wear_target){g_strdup(f->path), step->event,
                                    step->begins_save && !f->is_backup};
}

void wear_saves_release(struct wear_saves *s, struct wear_step *step) {
        struct wear_file *f = step->file;

        /* A file that has kept its first name for so long is not temporary. */
        if (f->creation == step->event && f->renamed == 0)
                g_clear_pointer(&f->creation, json_decref);
        if (f->content == step->event)
                f->content = nullptr;
        json_decref(step->event);
        if (--f->steps > 0)
                return;
        unlist(s, f);
        if (s->probe == f)
                s->probe = nullptr;
        json_decref(f->creation);
        g_free(f->path);
        g_free(f->moved_from);
        free(f);
}
