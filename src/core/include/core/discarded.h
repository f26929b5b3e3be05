/* discarded.h: what a node would lose by taking over another history, path by path.
 *
 * Each item is the final state of one path, or of one setting, on the losing side. The list owns
 * its strings and holds a reference to each content, so it outlives the state it was made from
 * and may be handed to another thread. Pure. */
#pragma once

#include "core/state.h"

enum discarded_kind {
        DISCARDED_NONE = 0,    /* a zeroed item */
        DISCARDED_ENTRY = 1,   /* the path existed: a file, directory, symlink or special file */
        DISCARDED_REMOVAL = 2, /* the losing side removed the path, or renamed it away */
        DISCARDED_SETTING = 3,
};

enum certainty {
        CERTAINTY_UNSTATED = 0,
        CERTAINTY_KNOWN,      /* a whole change that the losing side made to this path */
        CERTAINTY_ESTIMATED,  /* it may be no change of that side, or only a part of one */
        CERTAINTY_UNREADABLE, /* damage hides the change, so the item only reports the loss */
};

struct discarded_item {
        enum discarded_kind kind;
        enum certainty certainty;
        /* Saved only because the histories could not be compared: as far as anybody knows, the
         * cluster superseded this version. Such an item raises no alarm. */
        bool precaution;
        bool contested; /* the surviving side changed the path too */
        char *path;     /* "/a/b", or the name of a setting */

        struct attr attr;     /* REMOVAL: of what the surviving side has there */
        struct blob *content; /* of a file, or the target of a symlink */
        uint8_t *xattrs;      /* as tree_xattrs_encode gives them */
        size_t xattrs_len;
        union {
                char *hard_link; /* ENTRY: another path of the same inode, or NULL */
                char *text;      /* SETTING: the value if it is a text; NULL if that is empty */
        };
        uint64_t value; /* SETTING: as settings_get gives it */

        /* Who made the change. The node is 0 if it is unknown. Without has_caller, `operation` is
         * inferred from the difference and `pos` is at or after the change. */
        enum op_kind operation;
        struct position pos;
        uint32_t node;
        bool has_caller;
        struct op_caller caller;
};

/* What a later change is later than. All zeros: unknown. */
struct discarded_base {
        struct position pos;        /* of the surviving tree when the items were listed */
        struct timestamp requested; /* of a failed request, by this node's clock; else zero */
};

struct discarded {
        struct discarded_base base;
        struct position pos;          /* of the state that is given up */
        struct discarded_item *items; /* a directory comes before what it contains */
        size_t n, cap;
};

/* Appends a zeroed item. The pointer is valid until the next call. */
struct discarded_item *discarded_add(struct discarded *d);
/* Fills value and text. */
void discarded_set_value(struct discarded_item *item, const struct settings *s,
                         const struct setting_info *info);
/* The value of a SETTING, as settings_set takes it. */
void discarded_value_text(const struct discarded_item *item, char ret[SETTING_TEXT_MAX]);
void discarded_remove_if(struct discarded *d,
                         bool (*matches)(const void *ctx, const struct discarded_item *item),
                         const void *ctx);
void discarded_free(struct discarded *d);
DEFINE_FREEP(discarded_free, struct discarded)
