"""The cases of cluster.caching.changed_rights: each change of rights, with each call, by each user.

A case has a directory of its own, the *parent*, with the *entry* `x` in it. Cases share no inode,
because one call could refresh the kernel's attributes for the next.
"""
import collections
import fcntl
import os
import struct

import syscalls

FILE, DIRECTORY, SYMLINK, FIFO = KINDS = ('file', 'directory', 'symlink', 'fifo')
FORMER, NEW, MEMBER, STRANGER, CAPABLE, CONTAINED = range(4001, 4007)
TEAM, OTHERS = 4100, 4101
CAP_CHOWN, CAP_FOWNER, CAP_FSETID = 0, 3, 4
OWNER_CAPS = 1 << CAP_CHOWN | 1 << CAP_FOWNER | 1 << CAP_FSETID
ACL, DEFAULT_ACL = 'system.posix_acl_access', 'system.posix_acl_default'
FILE_CAPS, NET_RAW = 'security.capability', struct.pack('<5I', 0x2000001, 1 << 13, 0, 0, 0)
CONTENT, SET_TIME = b'content', 1_000_000_000

# caps: a mask of capabilities. mapped: it is root in a user namespace that also has these ids.
User = collections.namedtuple('User', 'uid groups caps mapped', defaults=((), 0, ()))
USERS = {
    'the former owner': User(FORMER, [TEAM]),
    'the new owner': User(NEW),
    'a group member': User(MEMBER, [TEAM]),
    'a stranger': User(STRANGER),
    'a capable user': User(CAPABLE, caps=OWNER_CAPS),
    'root': User(0, caps=~0),
    'root without capabilities of owners': User(0, caps=~OWNER_CAPS),
    'root in a namespace': User(CONTAINED, mapped=(FORMER, TEAM)),
}


def acl(mode, stranger):
    """An ACL that agrees with `mode`, and gives these bits to STRANGER."""
    group = mode >> 3 & 7
    return struct.pack('<I' + 'HHi' * 5, 2, 1, mode >> 6 & 7, -1, 2, stranger, STRANGER,
                       4, group, -1, 16, group, -1, 32, mode & 7, -1)


# acl, default: the bits of STRANGER in that ACL, if there is one.
Rights = collections.namedtuple('Rights', 'uid gid mode acl default caps',
                                defaults=(FORMER, TEAM, 0o775, None, None, False))
State = collections.namedtuple('State', 'parent entry')
Change = collections.namedtuple('Change', 'kinds before after')
STICKY = Rights(uid=4999, mode=0o1777)
OPEN = Rights(mode=0o777)


def of_entry(kinds, before=Rights(), **new):
    return Change(kinds, State(STICKY, before), State(STICKY, before._replace(**new)))


def of_parent(before=Rights(), **new):
    entry = Rights(uid=MEMBER)
    return Change(KINDS, State(before, entry), State(before._replace(**new), entry))


BOTH = (FILE, DIRECTORY)
CHANGES = {
    'chown': of_entry(KINDS, uid=NEW),
    'chown to root': of_entry([FILE], uid=0),
    'chown of a setuid file': of_entry([FILE], Rights(mode=0o4777, caps=True), uid=NEW),
    'chown of a sticky directory': of_entry([DIRECTORY], Rights(mode=0o1777), uid=NEW),
    'chgrp': of_entry(BOTH, gid=OTHERS),
    'chgrp with setgid': of_entry(BOTH, Rights(mode=0o2767), gid=OTHERS),
    'chmod': of_entry(BOTH, OPEN, mode=0o500),
    'setuid': of_entry([FILE], OPEN, mode=0o4777),
    'setgid': of_entry(BOTH, OPEN, mode=0o2777),
    'sticky': of_entry([DIRECTORY], OPEN, mode=0o1777),
    'an ACL that grants': of_entry(BOTH, Rights(mode=0o770), acl=7),
    'an ACL that denies': of_entry(BOTH, OPEN._replace(acl=7), acl=0),
    'a default ACL': of_entry([DIRECTORY], default=7),
    'capabilities': of_entry([FILE], OPEN, caps=True),
    'chown of the parent': of_parent(Rights(mode=0o1777), uid=NEW),
    'chgrp of the parent': of_parent(Rights(mode=0o2775), gid=OTHERS),
    'chmod of the parent': of_parent(OPEN, mode=0o700),
    'a sticky parent': of_parent(OPEN, mode=0o1777),
    'a setgid parent': of_parent(OPEN, mode=0o2777),
    'an ACL of the parent': of_parent(acl=7),
    'a default ACL of the parent': of_parent(OPEN, default=7),
}
CHANGES |= {f'{name}, undone': Change(c.kinds, c.after, c.before) for name, c in CHANGES.items()}

# How a call names the entry. Descriptors are opened before the change; MAGIC is one with O_PATH.
PATH, AT, FD, MAGIC = FORMS = ('by path', 'at a directory', 'by descriptor', 'through /proc')
NAMED, DIRECT = (PATH, AT), (PATH, FD)
# The arguments of a call. x: a path or a descriptor. beside: the prefix for names in the parent.
Target = collections.namedtuple('Target', 'x at beside follow', defaults=(None, '', True))
Call = collections.namedtuple('Call', 'kinds forms function')


def chown(t, uid, gid):
    os.chown(t.x, uid, gid, dir_fd=t.at, follow_symlinks=t.follow)


def utime(t, times):
    os.utime(t.x, times, dir_fd=t.at, follow_symlinks=t.follow)


def rename(t, old, new, flags=0):
    at = syscalls.AT_FDCWD if t.at is None else t.at
    syscalls.call('renameat2', at, (t.beside + old).encode(), at, (t.beside + new).encode(), flags)


def opens(flags):
    return lambda t: os.close(os.open(t.x, flags | os.O_NONBLOCK, dir_fd=t.at))


def create(t):
    os.close(os.open(t.beside + 'new', os.O_WRONLY | os.O_CREAT, 0o2777, dir_fd=t.at))


def replaces(flags):
    return lambda t: create(t) or rename(t, 'new', 'x', flags)


# These depend on the parent in more ways than the search of a path does.
OF_NAMES = {
    'unlink': Call([FILE, SYMLINK, FIFO], NAMED, lambda t: os.unlink(t.x, dir_fd=t.at)),
    'rmdir': Call([DIRECTORY], NAMED, lambda t: os.rmdir(t.x, dir_fd=t.at)),
    'rename': Call(KINDS, NAMED, lambda t: rename(t, 'x', 'new')),
    'rename over': Call([FILE], NAMED, replaces(0)),
    'exchange': Call(BOTH, [PATH], replaces(syscalls.RENAME_EXCHANGE)),
    'link': Call([FILE, SYMLINK, FIFO], NAMED, lambda t: os.link(
        t.x, t.beside + 'new', src_dir_fd=t.at, dst_dir_fd=t.at, follow_symlinks=False)),
    'follow': Call([SYMLINK], NAMED, opens(os.O_PATH)),
    'O_CREAT': Call([FILE, SYMLINK, FIFO], NAMED, opens(os.O_CREAT | os.O_NOFOLLOW)),
    'create': Call([FILE], NAMED, create),
    'mkdir': Call([FILE], NAMED, lambda t: os.mkdir(t.beside + 'new', dir_fd=t.at)),
}
WRITES = {
    'write': Call([FILE], [FD], lambda t: os.write(t.x, b'new')),
    'fallocate': Call([FILE], [FD], lambda t: syscalls.fallocate(t.x, 0, 0, 10)),
    'copy_file_range': Call([FILE], [FD], lambda t: os.copy_file_range(t.x, t.x, 2, 0, 4)),
    'truncate': Call([FILE], DIRECT, lambda t: os.truncate(t.x, 1)),
}
CALLS = OF_NAMES | WRITES | {
    'chmod': Call([*BOTH, FIFO], FORMS, lambda t: os.chmod(t.x, 0o2751, dir_fd=t.at)),
    'chown': Call(KINDS, FORMS, lambda t: chown(t, os.getuid(), -1)),
    'chgrp': Call(BOTH, DIRECT, lambda t: chown(t, -1, TEAM)),
    'set times': Call(KINDS, (*NAMED, FD), lambda t: utime(t, (SET_TIME, SET_TIME))),
    'touch': Call(BOTH, DIRECT, lambda t: utime(t, None)),
    'set ACL': Call(BOTH, DIRECT, lambda t: os.setxattr(t.x, ACL, acl(0o750, 5))),
    'get ACL': Call([FILE], DIRECT, lambda t: os.getxattr(t.x, ACL)),
    'remove ACL': Call(BOTH, DIRECT, lambda t: os.removexattr(t.x, ACL)),
    'set default ACL': Call([DIRECTORY], DIRECT,
                            lambda t: os.setxattr(t.x, DEFAULT_ACL, acl(0o750, 5))),
    'remove default ACL': Call([DIRECTORY], DIRECT, lambda t: os.removexattr(t.x, DEFAULT_ACL)),
    'set xattr': Call(BOTH, DIRECT, lambda t: os.setxattr(t.x, 'user.a', b'new')),
    'get xattr': Call([FILE], DIRECT, lambda t: os.getxattr(t.x, 'user.a')),
    'remove xattr': Call(BOTH, DIRECT, lambda t: os.removexattr(t.x, 'user.a')),
    'set capabilities': Call([FILE], DIRECT, lambda t: os.setxattr(t.x, FILE_CAPS, NET_RAW)),
    'remove capabilities': Call([FILE], DIRECT, lambda t: os.removexattr(t.x, FILE_CAPS)),
    'access': Call([FILE], [PATH], lambda t: os.access(t.x, os.W_OK | os.X_OK)),
    'O_RDONLY': Call(BOTH, [PATH], opens(os.O_RDONLY)),
    'O_TRUNC': Call([FILE], (*NAMED, MAGIC), opens(os.O_WRONLY | os.O_TRUNC)),
    'O_NOATIME': Call([FILE], [PATH], opens(os.O_NOATIME)),
    'F_SETFL': Call([FILE], [FD], lambda t: fcntl.fcntl(t.x, fcntl.F_SETFL, os.O_NOATIME)),
    'F_SETLEASE': Call([FILE], [FD], lambda t: fcntl.fcntl(t.x, fcntl.F_SETLEASE, fcntl.F_UNLCK)),
}


class Case(collections.namedtuple('Case', 'change kind call form user before after path')):
    def __str__(self):
        return f'{self.change}: {self.call} {self.form} ({self.kind}), as {self.user}'


def all_cases():
    """The cases of one change share the first name of their paths."""
    cases = []
    for i, (name, change) in enumerate(CHANGES.items()):
        for call in CALLS if change.before.entry != change.after.entry else OF_NAMES:
            for kind in (k for k in change.kinds if k in CALLS[call].kinds):
                for form in (f for f in CALLS[call].forms if kind in BOTH or f == PATH):
                    for user in USERS:
                        cases.append(Case(name, kind, call, form, user, change.before,
                                          change.after, f'{i}/{len(cases)}'))
    return cases
