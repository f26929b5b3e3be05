/* access.c: see access.h. */
#include "access.h"

#include "base/acl.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#ifndef SO_PEERGROUPS
#define SO_PEERGROUPS 59
#endif
#define GROUPS_GUESS 64u

/* The kernel says how many bytes it needs when it was given too few. */
static bool has_group(int fd, uint32_t gid) {
        socklen_t len = GROUPS_GUESS * sizeof(gid_t);
        cleanup_free gid_t *groups = xmalloc(len);

        while (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &len) < 0) {
                if (errno != ERANGE)
                        return false;
                groups = xrealloc(groups, len);
        }
        for (size_t i = 0; i < len / sizeof(gid_t); i++)
                if (groups[i] == gid)
                        return true;
        return false;
}

bool access_peer(int fd, uint32_t gid, struct ctl_peer *ret) {
        struct ucred peer;
        socklen_t len = sizeof(peer);

        if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
                return false;
        *ret = (struct ctl_peer){.uid = peer.uid, .gid = peer.gid, .pid = peer.pid};
        if (peer.uid == 0 || peer.uid == geteuid())
                return true;
        ret->reader = gid != CTL_NO_GROUP && (peer.gid == gid || has_group(fd, gid));
        return ret->reader;
}

static bool covers(const char *first_word, const struct ctl_request *request) {
        if (!first_word)
                return false;
        return first_word[0] == '\0' || (request->n > 1 && strcmp(request->words[1], first_word) == 0);
}

bool access_reads(const struct ctl_command *command, const struct ctl_request *request) {
        return covers(command->reads, request);
}

bool access_delegates(const struct ctl_command *command, const struct ctl_request *request) {
        return covers(command->delegates, request);
}

/* As the unit files bound a daemon it may not change a file's group to one that is not its own, but as the owner it may say who else has
 * which right. */
static errint_t set_acl(const char *path, uint32_t gid) {
        const uint32_t rw = S_IROTH | S_IWOTH;
        const struct acl_entry entries[] = {{ACL_OWNER, rw, ACL_NO_ID}, {ACL_OWN_GROUP, 0, ACL_NO_ID}, {ACL_GROUP, rw, gid},
                                            {ACL_MASK, rw, ACL_NO_ID},  {ACL_OTHER, 0, ACL_NO_ID}};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, 128);
        for (size_t i = 0; i < ARRAY_LEN(entries); i++)
                acl_put(&e, i, entries[i]);
        return lsetxattr(path, ACL_ACCESS, e.data, e.len, 0) < 0 ? -errno : 0;
}

static errint_t make_private(const char *path) {
        struct stat st;

        if (lremovexattr(path, ACL_ACCESS) < 0 && errno != ENODATA && errno != EOPNOTSUPP)
                return -errno;
        if (chmod(path, 0600) < 0 || lstat(path, &st) < 0)
                return -errno;
        /* Where the call itself is forbidden it is not needed, either. */
        return st.st_gid != getegid() && lchown(path, (uid_t)-1, getegid()) < 0 ? -errno : 0;
}

errint_t access_set_group(const char *path, uint32_t gid) {
        errint_t error = make_private(path);

        if (error < 0 || gid == CTL_NO_GROUP)
                return error;
        if (lchown(path, (uid_t)-1, gid) == 0)
                error = chmod(path, 0660) < 0 ? -errno : 0;
        else
                error = errno == EPERM ? set_acl(path, gid) : -errno;
        if (error < 0)
                (void)make_private(path); /* as it was */
        return error;
}
