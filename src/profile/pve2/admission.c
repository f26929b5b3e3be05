/* admission.c: see admission.h. */
#include "admission.h"

#include "site.h"

#include <glib.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define SILENT_MAX 64u

enum kind { SILENT_ROOT, SILENT_GROUP, SILENT_OTHER, ADMITTED_GROUP, KINDS };

static GQueue sockets[KINDS]; /* oldest first */

void admission_add(int fd, bool admitted) {
        struct ucred peer;
        socklen_t size = sizeof(peer);

        if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0)
                return;
        bool root = peer.uid == 0 && peer.gid == 0;
        if (admitted) {
                if (!root)
                        g_queue_push_tail(&sockets[ADMITTED_GROUP], GINT_TO_POINTER(fd));
                return;
        }
        enum kind kind = peer.gid == SITE_GROUP ? SILENT_GROUP : SILENT_OTHER;
        GQueue *silent = &sockets[root ? SILENT_ROOT : kind];
        g_queue_push_tail(silent, GINT_TO_POINTER(fd));
        if (silent->length > SILENT_MAX) /* libqb sees the hangup and closes it */
                (void)shutdown(GPOINTER_TO_INT(g_queue_pop_head(silent)), SHUT_RDWR);
}

void admission_remove(int fd) {
        for (int kind = 0; kind < KINDS; kind++)
                (void)g_queue_remove(&sockets[kind], GINT_TO_POINTER(fd));
}

bool admission_has_room(void) {
        struct rlimit limit;

        return getrlimit(RLIMIT_NOFILE, &limit) < 0 ||
               sockets[ADMITTED_GROUP].length < limit.rlim_cur / 4;
}
