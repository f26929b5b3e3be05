/* temp_table.h: what the files behind temp.h share. Functions need the state's write lock unless
 * they say otherwise. */
#pragma once

#include "core/temp_names.h"
#include "internal.h"

#define TEMP_NUMBERS           128u  /* inode numbers are reserved in batches of this size */
#define TEMP_BRIEF_MS          5u    /* for which an open file with a well-known name stays local */
#define TEMP_RETRY_MS          1000u /* between attempts to publish */
#define TEMP_BACKOFF_DOUBLINGS 6u    /* that doubles with each refusal, so many times at most */
#define TEMP_ASIDE_MS 60000u /* how long the name leads to a closed file that was set aside */

enum temp_state {
        TEMP_LOCAL,
        TEMP_ASIDE,
        TEMP_DONE, /* it is in the tree, or lost; the entry only waits for its operation's answer */
};

struct temp_key {
        uint64_t dir;
        struct op_name name;
};

struct temp {
        struct temp_key key;
        char text[LIMIT_NAME + 1];
        struct node *node; /* a reference, counted as open */
        enum temp_state state;
        struct op_caller caller; /* who created it */
        uint64_t cookie;
        uint64_t created_ms;
        bool listed; /* by a pattern of temp_names: it has gather_time, not TEMP_BRIEF_MS */
        uint64_t not_before_ms; /* the timer leaves it alone until then */
        bool busy;              /* an OP_ADOPT is under way */
        GSList *waiters;        /* gates that wait for it */
        errint_t failure;       /* of the last attempt to publish it */
        unsigned refusals;
        const char *loss; /* why it was dropped, for the log; or NULL */
        GList link;
};

struct number_range {
        uint64_t next, end;
};

struct temps {
        GHashTable *by_name, *by_ino;
        GQueue all;         /* in order of cookies */
        GQueue removed;     /* temp_unlock releases them */
        GSList *to_pump;    /* references to nodes with new flights, likewise */
        _Atomic unsigned n; /* entries in both queues; read without the lock */
        uint64_t cookies;
        struct number_range numbers[2];
        uint64_t numbers_epoch;
        bool reserving; /* an OP_ADOPT under way brings more */
};

static inline bool temp_any(struct fs *fs) {
        return atomic_load(&fs->temps->n) > 0;
}

/* temp_table.c */
struct state *temp_lock(struct fs *fs);
void temp_unlock(struct fs *fs); /* and does what had to wait for that */
struct temp *temp_add(struct fs *fs, struct tree *t, uint64_t dir, struct op_name name,
                      uint64_t ino);
void temp_drop(struct fs *fs, struct tree *t, struct temp *e);
void temp_set_state(struct temp *e, const struct tree *t, enum temp_state state);
void temp_entered_tree(struct temp *e, const struct tree *t); /* the inode has entered the tree */
/* Drops the entry if it is idle and its name leads nowhere any more. Returns it, or NULL then. */
struct temp *temp_review(struct fs *fs, struct tree *t, struct temp *e);
struct temp *temp_by_name(struct fs *fs, uint64_t dir, struct op_name name);    /* any lock */
struct temp *temp_by_ino(struct fs *fs, uint64_t ino);                          /* any lock */
bool temp_dir_exists(const struct tree *t, uint64_t dir);                       /* any lock */
uint64_t temp_in_tree(const struct tree *t, uint64_t dir, struct op_name name); /* likewise */
/* A tree_entry_fn that sets the bool at ctx, and stops. */
bool temp_note_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                     uint32_t mode);
void temp_path(struct fs *fs, const struct temp *e, char *ret, size_t size); /* no lock; quoted */

/* temp_create.c */
bool temp_wants_numbers(struct fs *fs, const struct state *s);
void temp_add_numbers(struct fs *fs, const struct state *s, uint64_t first, uint64_t count);

/* temp_publish.c */
uint64_t temp_due_ms(struct fs *fs, const struct temp *e); /* when the timer looks at it */
/* Publishes a local entry with its gathered writes, unless that is under way. g, if any, waits. */
void temp_settle(struct fs *fs, struct state *s, struct temp *e, struct gate *g,
                 struct timestamp now);
