/* ping.h: how `coterie doctor` learns that the other daemons respond, without writing anything.
 *
 * An idle daemon sends nothing, so a frozen one looks like a healthy one. The command sets its
 * node's key PING_KEY to a new value. Every other daemon lists the values that it sees in its key
 * PONG_KEY, separated by blanks, and removes that key when it sees none. */
#pragma once

#define PING_KEY       "coteried.ping"
#define PONG_KEY       "coteried.pong"
#define PING_VALUE_LEN 16u
