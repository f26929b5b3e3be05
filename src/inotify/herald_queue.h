/* herald_queue.h: changes that are to be told, in order. Private to herald*.c. One lock, the owner's, around all calls. */
#pragma once

#include "core/change.h"
#include "core/limits.h"
#include "herald_backlog.h"

#include <glib.h>
#include <stdatomic.h>

#define HERALD_QUEUE_MAX 4096u
#define HERALD_DECODED_MAX 65536u /* while the node catches up; further changes go to the backlog */
#define HERALD_MISSED_MAX 1024u

enum herald_kind { HERALD_CREATE, HERALD_DELETE, HERALD_MOVE, HERALD_TOUCH };
enum { HERALD_MODIFY = 1 /* and closed */, HERALD_ATTRIB = 2, HERALD_SELF = 4 /* of interest to those alone who watch the inode itself */,
       HERALD_KEEP_OPEN = 8 /* with MODIFY: not closed before CALL_CLOSE */,
       HERALD_GONE_ITSELF = 16 /* it was removed, under whatever name */ };
struct herald_name {
        uint64_t dir; /* 0: not known */
        uint16_t len;
        char text[LIMIT_NAME + 1];
};
struct herald_entry {
        enum herald_kind kind;
        unsigned bits;     /* TOUCH */
        uint32_t writer;   /* TOUCH with MODIFY: the node of the last change of content */
        uint64_t ino;
        uint64_t replaced; /* MOVE, CREATE: what had the name before; 0: nothing */
        bool is_dir;
        bool exchange; /* MOVE of a directory: `replaced` has moved the other way, and has no entry of its own */
        bool replaced_is_dir;
        uint64_t seq, queued_ms;
        struct herald_name from; /* CREATE, DELETE: the name; TOUCH: the name it had when it was touched, if it has another one now */
        struct herald_name to;   /* MOVE */
        GList link; /* of queue->entries */
};
struct herald_queue {
        GQueue entries;
        struct herald_backlog backlog; /* comes after them */
        GHashTable *names;   /* CREATE, DELETE, MOVE: the entry is its own key */
        GHashTable *touched; /* ino -> TOUCH of something that still has its name */
        GHashTable *missed;  /* inodes whose changes found no room: directories for names; at most HERALD_MISSED_MAX */
        struct {
                uint64_t ino;                 /* of the entry that is being replayed */
                struct herald_name lost_name; /* the first that it has lost since it was taken */
        } current;
        size_t room; /* entries that it may hold */
        _Atomic size_t n; /* with the backlog */
        uint64_t coalesced, dropped; /* counted by the owner, and reset */
};
void herald_queue_init(struct herald_queue *q);
void herald_queue_done(struct herald_queue *q);
/* Sequence numbers begin to count in another history: moves of directories are dropped, and the rest is due at once. */
void herald_queue_rebase(struct herald_queue *q);
void herald_queue_restore(struct herald_queue *q, struct herald_entry *e); /* appends it as it is, and owns it */
void herald_queue_changes(struct herald_queue *q, const struct change_set *changes, uint64_t seq, uint64_t now_ms, bool missed);
struct herald_entry *herald_queue_head(struct herald_queue *q, uint64_t seq); /* the first one if it is due up to seq */
gpointer *herald_queue_missed(struct herald_queue *q); /* zero-terminated, the caller's; forgotten here */
void herald_queue_take(struct herald_queue *q, struct herald_entry *e); /* the caller's to free() from now on */
