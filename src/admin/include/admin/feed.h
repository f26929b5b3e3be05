/* feed.h: delivers the change feed to `coterie watch` and to blocked readers of .coterie/events.
 *
 * The main thread starts and stops the server; the control thread runs the command. The server
 * owns one thread and its client connections, and borrows the feed and the request layer. */
#pragma once

#include "base/fdlist.h"
#include "ctl/server.h"
#include "fs/fs.h"

struct feed_server;

/* Call before the engine starts its threads. */
errint_t feed_server_start(struct feed *feed, struct fs *fs, struct feed_server **ret);
/* Call after the engine has stopped. Sends the remaining events and frees s, which may be NULL. */
void feed_server_stop(struct feed_server *s);
void feed_command(struct feed_server *s, struct ctl_call *c);
struct feed *feed_server_feed(const struct feed_server *s);

/* For a restart, while no command runs. A paused server answers nobody. */
void feed_server_pause(struct feed_server *s);
errint_t feed_server_continue(struct feed_server *s);
/* The connections of `coterie watch`. Both need a paused server. Loading takes the descriptors. */
void feed_server_save(struct feed_server *s, struct enc *e, struct fdlist *fds);
void feed_server_load(struct feed_server *s, struct dec *d, const struct fdlist *fds);
