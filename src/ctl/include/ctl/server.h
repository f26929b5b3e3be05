/* server.h: the control socket: one thread that accepts, reads requests, runs commands and writes answers. Root and the daemon's own user may
 * ask for everything. A group may be let in as well, as readers, who are answered what its commands allow in so many words (ctl_command.reads and .delegates) and nothing
 * else. Who is who say the peer's credentials; the socket's mode keeps out the others besides.
 *
 * A command runs on the server's thread and must not wait: it answers at once, or keeps the call and answers later from any thread.
 * A reader's command runs on a second thread instead, beside those of root. */
#pragma once

#include "ctl/protocol.h"

#define CTL_CLIENTS_MAX 64u
#define CTL_READERS_MAX 8u    /* places of these that readers may have at a time: the others are root's whatever they do */
#define CTL_CROWDED_MS  1000u  /* when all places are taken, a client that was idle for so long loses its place to a newcomer */
#define CTL_PAUSED_MS   1000u
#define CTL_PAUSED_READER_MS 100u
#define CTL_WAIT_MS     1000u  /* between two signs of life to a client whose command runs */
#define CTL_IDLE_MS     30000u /* a client that has begun a request and does not finish it is closed */

struct ctl_call;
size_t ctl_call_count(const struct ctl_call *c); /* words after the command's name */
const char *ctl_call_word(const struct ctl_call *c, size_t i);
void *ctl_call_ctx(const struct ctl_call *c); /* the server's config.ctx */
struct ctl_peer { /* who connected */
        uint32_t uid, gid;
        int32_t pid;
        bool reader; /* by the group's right alone */
};
struct ctl_peer ctl_call_peer(const struct ctl_call *c);
int ctl_call_attachment(const struct ctl_call *c); /* the descriptor that came with the request, borrowed; -1: none */
const uint8_t *ctl_call_data(const struct ctl_call *c, size_t *ret_len); /* see takes_data; borrowed; NULL: none */
/* Of root's call: it should not go on waiting for what may never come. Its client has left or has shut down its sending side, or the server is
 * paused. Any thread. */
bool ctl_call_is_impatient(const struct ctl_call *c);
void ctl_call_deny(struct ctl_call *c); /* answers that readers may not ask this */
/* Exactly once per call, from any thread; the call is gone then. body may be NULL. message: one line, "" for none. */
void ctl_call_reply(struct ctl_call *c, enum ctl_status status, const char *message, const void *body, size_t len);
void ctl_call_fail(struct ctl_call *c, enum ctl_status status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* The connection becomes the caller's, who closes it: the server neither reads nor writes it any more. It does not block. Instead of a reply, and on the
 * server's thread alone; the call is gone then. */
int ctl_call_take(struct ctl_call *c);
/* From a command's `run`, instead of a reply: `rest` goes on with the call on the server's thread. It gets the `len` bytes at `state`, or
 * a copy. For a reader it runs later, and not at all if the client has left or the server stops. */
void ctl_call_continue(struct ctl_call *c, void (*rest)(struct ctl_call *c, const void *state), const void *state, size_t len);

struct ctl_command {
        const char *name;
        size_t words_min, words_max;
        const char *usage; /* "set NAME=VALUE…" */
        void (*run)(struct ctl_call *c);
        const char *reads; /* what readers may ask of it: NULL nothing, "" everything, else only with this as its first word */
        /* Likewise, what the command judges by itself for a reader (core/delegation.h). Of all
         * readers together, it has one such call at a time, until that is answered. */
        const char *delegates;
        bool takes_data; /* such a request is followed by a frame of up to CTL_DATA_MAX bytes */
};
struct ctl_server_config {
        const char *path; /* of the socket; a stale one is replaced: the caller holds the run directory's lock */
        const struct ctl_command *commands;
        size_t n_commands;
        void *ctx;
};
struct ctl_server;
/* Starts the server. `listener` is -1, or a socket that listens at the path already, which it takes. */
errint_t ctl_server_adopt(const struct ctl_server_config *config, int listener, struct ctl_server **ret);
int ctl_server_listener(const struct ctl_server *s); /* borrowed */
/* While it is paused, new clients wait in the socket's backlog, and idle ones are closed after CTL_PAUSED_MS. Readers, and others between two
 * commands that readers may use, are closed CTL_PAUSED_READER_MS after the pause began. Any one thread. */
void ctl_server_pause(struct ctl_server *s, bool on);
bool ctl_server_is_drained(struct ctl_server *s); /* it is paused and has no clients */
/* Why it would find no place for its socket there; 0: it would. Leaves nothing behind. */
errint_t ctl_server_try(const char *path);
#define CTL_NO_GROUP UINT32_MAX
/* Whose members are readers; none at first. The socket is made the group's, mode 0660; where the daemon may not give files away, an access control list
 * names the group instead. Readers that are connected have to come again. On failure there is no group. Any one thread. */
errint_t ctl_server_set_group(struct ctl_server *s, uint32_t gid);
/* How many turns its loop has made; asks it to make another: the next answer is a higher one, or it hangs. */
uint64_t ctl_server_turns(struct ctl_server *s);
/* Removes the socket and takes no new connections and requests; no command runs after it returns. Calls under way may still be answered. */
void ctl_server_stop(struct ctl_server *s);
/* Sends what was answered and closes: whoever waits for the end of the connection knows then that the daemon has ended. Every call must
 * have been answered. Not from the server's thread. */
void ctl_server_free(struct ctl_server *s);
