/* expendable.c: see expendable.h. */
#include "expendable.h"

#include "core/rule_shape.h"

#include <sys/stat.h>

static bool is_expendable(const struct rule_shaper *rules, struct lazy_paths *lazy,
                          const struct tree *t, const struct discarded_item *item) {
        if (item->kind == DISCARDED_SETTING || item->certainty == CERTAINTY_UNREADABLE)
                return false;
        if (S_ISDIR(item->attr.mode) && rule_shaper_is_lock(rules, item->path))
                return true;
        return lazy_paths_match(lazy, t, item->path);
}

bool expendable_keep_quietly(struct shared_state *state, struct lazy_paths *lazy,
                             struct discarded *list) {
        const struct tree *t = shared_state_read(state)->tree;
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_of_tree(t);
        bool alarms = false;

        for (struct discarded_item *item = list->items; item < list->items + list->n; item++) {
                if (is_expendable(rules, lazy, t, item))
                        item->precaution = true;
                alarms = alarms || !item->precaution;
        }
        shared_state_done_read(state);
        return alarms;
}
