/* remote.h: one ssh session with `coterie cluster enroll` on another machine (setup.h). Private to
 * the command. ssh keeps the terminal and standard error, for its prompts and messages. */
#pragma once

#include "cli.h"

struct remote;

/* ssh: the command, split as a shell would. Returns NULL after printing why. */
struct remote *remote_open(const struct cli *cli, const char *ssh, const char *host);
/* For a machine that may be gone: nothing is printed, and ssh keeps only the terminal. After a
 * failure, remote_problem says why. Never returns NULL. */
struct remote *remote_open_quietly(const char *ssh, const char *host);
const char *remote_problem(const struct remote *r);
void remote_close(struct remote *r);
/* Takes the request. Returns the reply, or NULL after printing the problem. */
json_t *remote_ask(struct remote *r, json_t *request);
