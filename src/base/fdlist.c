/* fdlist.c: see base/fdlist.h. */
#include "base/fdlist.h"

void fdlist_add(struct fdlist *list, int fd) {
        list->fds = xrealloc(list->fds, (list->n + 1) * sizeof(*list->fds));
        list->fds[list->n++] = fd;
}

void fdlist_done(struct fdlist *list) {
        free(list->fds);
        *list = (struct fdlist){0};
}

void enc_fd(struct enc *e, struct fdlist *list, int fd) {
        if (fd >= 0)
                fdlist_add(list, fd);
        enc_varint(e, fd >= 0 ? list->n : 0);
}

int dec_fd(struct dec *d, const struct fdlist *list) {
        uint64_t number = dec_varint(d);

        if (number > list->n)
                dec_fail(d);
        return number == 0 || d->err ? -1 : list->fds[number - 1];
}
