/* history_settings.h: the values of the text settings that belong to history. Pure.
 *
 * `history_forget` is how `coterie history forget` reaches all nodes. Its value is 16 random hex
 * digits and the hash of a path. As replicated state, it also tells a node that catches up by
 * state transfer that it has missed a request.
 *
 * A request for an *earlier name* covers only the contents that the path had until an operation
 * renamed it. In place of the random digits it has that operation's sequence in ten digits, and six
 * of a hash of that and of the path. Version 0.10.0 forgets the whole path instead. */
#pragma once

#include "base/hash.h"
#include "core/timestamp.h"

#define HISTORY_FORGET_NAME  "history_forget"
#define HISTORY_FORGET_NONCE 16u
#define HISTORY_FORGET_TEXT  (HISTORY_FORGET_NONCE + HASH128_TEXT)

/* So many are followed; each takes passes over every node's history. */
#define HISTORY_EARLIER_NAMES_MAX 64u

struct forget_request {
        char text[HISTORY_FORGET_TEXT];
        struct timestamp time;
};

/* NULL if the value is valid, else what is wrong with it. */
const char *history_exclude_fault(const char *text, size_t len);
const char *history_forget_fault(const char *text, size_t len);

void history_forget_text(uint64_t nonce, const char *path, char ret[HISTORY_FORGET_TEXT]);
/* With a sequence that is too large for its digits, the request is for the whole path. */
void history_forget_text_until(uint64_t seq, const char *path, char ret[HISTORY_FORGET_TEXT]);
uint64_t history_forget_until(const char request[HISTORY_FORGET_TEXT]); /* 0: the whole path */
/* True: the request names this path or a directory above it. */
bool history_forget_covers(const char request[HISTORY_FORGET_TEXT], const char *path);
bool history_forget_names(const char request[HISTORY_FORGET_TEXT], const char *path); /* itself */
