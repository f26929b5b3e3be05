/* fdlist.h: file descriptors that go with encoded state to another program. The encoding refers to
 * them by their index in a list, so a decoder never sees a descriptor that was not passed.
 *
 * The list does not own the descriptors. One thread at a time. */
#pragma once

#include "base/codec.h"

struct fdlist {
        int *fds;
        size_t n;
};

void fdlist_add(struct fdlist *list, int fd);
void fdlist_done(struct fdlist *list);

/* Adds fd to the list and encodes a varint: its index + 1, or 0 if fd is -1. */
void enc_fd(struct enc *e, struct fdlist *list, int fd);
int dec_fd(struct dec *d, const struct fdlist *list);
