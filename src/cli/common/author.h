/* author.h: who made a change, as text and JSON, with this machine's names. Main thread only. */
#pragma once

#include "core/op.h"

#include <jansson.h>

#define USER_TEXT   64u
#define AUTHOR_TEXT (2 * USER_TEXT + 8)

/* The name, or else the number. These texts still need cli_shown. */
const char *user_text(uint32_t uid, char buf[USER_TEXT]);
/* "alice (as root)", in a pipe "alice(root)", or only the user if nobody else has logged in. */
const char *author_text(uint32_t uid, struct login login, char buf[AUTHOR_TEXT]);
/* Sets login_uid, login_user, process_group and job, as far as they are known. */
void author_facts_to_json(const struct author_facts *f, json_t *o);
/* The `uid` of an object as a number, but author_text if another user has logged in. To free. */
char *author_uid_shown(const json_t *o);
struct login login_from_json(const json_t *o);
