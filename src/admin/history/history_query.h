/* history_query.h (private to admin): the requests that read the history. They block. */
#pragma once

#include "admin/history.h"

struct history_sources {
        struct shared_state *state;
        struct history *_Atomic history;
};

/* Each answers the call. The number of words was checked. */
void history_answer_list(const struct history_sources *s, struct ctl_call *c);
void history_answer_compare(const struct history_sources *s, struct ctl_call *c);
void history_answer_state(const struct history_sources *s, struct ctl_call *c);
void history_answer_arrivals(const struct history_sources *s, struct ctl_call *c);
void history_answer_unfinished(const struct history_sources *s, struct ctl_call *c);
void history_answer_pruned(const struct history_sources *s, struct ctl_call *c);
void history_answer_messages(const struct history_sources *s, struct ctl_call *c);
void history_answer_recent(const struct history_sources *s, struct ctl_call *c);
void history_answer_several(const struct history_sources *s, struct ctl_call *c);
void history_answer_renames(const struct history_sources *s, struct ctl_call *c);
void history_answer_links(const struct history_sources *s, struct ctl_call *c);
void history_answer_known(const struct history_sources *s, struct ctl_call *c);
void history_answer_content(const struct history_sources *s, struct ctl_call *c);
void history_answer_contents(const struct history_sources *s, struct ctl_call *c);
void history_answer_content_of(const struct history_sources *s, struct ctl_call *c);
