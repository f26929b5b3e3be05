/* remote.h: one ssh session with `coterie cluster enroll` on another machine (setup.h). Private to
 * the command. ssh keeps the terminal and standard error, for its prompts and messages. */
#pragma once

#include "cli.h"

struct remote;

/* ssh: the command, split as a shell would. Returns NULL after printing why. */
struct remote *remote_open(const struct cli *cli, const char *ssh, const char *host);
void remote_close(struct remote *r);
/* Takes the request. Returns the reply, or NULL after printing the problem. */
json_t *remote_ask(struct remote *r, json_t *request);
