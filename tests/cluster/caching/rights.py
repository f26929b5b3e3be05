"""Plays the cases of rights_cases.py in a directory, and reports what each call did.

Nothing here looks at an inode between the change of its rights and the call: a stat(2) would make
the kernel fetch the new attributes.
"""
import contextlib
import ctypes
import errno
import multiprocessing
import os
import resource
import stat
from pathlib import Path

import syscalls
from rights_cases import (ACL, AT, BOTH, CALLS, CONTENT, DEFAULT_ACL, DIRECTORY, FD, FILE,
                          FILE_CAPS, MAGIC, NET_RAW, PATH, SET_TIME, SYMLINK, USERS, WRITES, Rights,
                          Target, acl)

PR_SET_KEEPCAPS, CAPABILITY_VERSION, CLONE_NEWUSER = 8, 0x20080522, 0x10000000
CREATED = Rights(0, 0, 0)


def set_rights(path, kind, old, new):
    """Makes only the calls that are needed, so that none hides a fault in another."""
    if (old.uid, old.gid) != (new.uid, new.gid):
        os.lchown(path, new.uid, new.gid)
        if kind == FILE:
            old = old._replace(mode=old.mode & ~stat.S_ISUID, caps=False)
    if old.mode != new.mode and kind != SYMLINK:
        os.chmod(path, new.mode)
    for name, had, bits in ((ACL, old.acl, new.acl), (DEFAULT_ACL, old.default, new.default)):
        if had != bits:
            set_xattr(path, name, bits is not None and acl(new.mode, bits))
    if old.caps != new.caps:
        set_xattr(path, FILE_CAPS, new.caps and NET_RAW)


def set_xattr(path, name, value):
    if value:
        os.setxattr(path, name, value)
    else:
        os.removexattr(path, name)


def build(top, cases):
    """Makes the cases as they are before their change."""
    for name in {os.path.dirname(case.path) for case in cases}:
        os.makedirs(top / name)
    for case in cases:
        parent, entry = f'{top}/{case.path}', f'{top}/{case.path}/x'
        os.mkdir(parent)
        if case.kind == FILE:
            with open(entry, 'wb', buffering=0) as f:
                f.write(CONTENT)
        elif case.kind == SYMLINK:
            os.symlink('..', entry)
        else:
            (os.mkdir if case.kind == DIRECTORY else os.mkfifo)(entry)
        if case.call.endswith('xattr'):
            os.setxattr(entry, 'user.a', b'old')
        set_rights(entry, case.kind, CREATED, case.before.entry)
        set_rights(parent, DIRECTORY, CREATED, case.before.parent)


def change(top, case):
    set_rights(f'{top}/{case.path}/x', case.kind, case.before.entry, case.after.entry)
    set_rights(f'{top}/{case.path}', DIRECTORY, case.before.parent, case.after.parent)


def state(top, case):
    """All that a call can have changed, as a flat dictionary."""
    found = {}
    for name in ('x', 'new'):
        path = f'{top}/{case.path}/{name}'
        try:
            st = os.lstat(path)
        except FileNotFoundError:
            continue
        fields = {'mode': stat.filemode(st.st_mode), 'uid': st.st_uid, 'gid': st.st_gid,
                  'time is set': st.st_mtime == SET_TIME}
        for xattr in os.listxattr(path, follow_symlinks=False):
            fields[xattr] = os.getxattr(path, xattr, follow_symlinks=False).hex()
        if stat.S_ISREG(st.st_mode):
            fields['size'] = st.st_size
            if case.call in WRITES:
                fields['content'] = Path(path).read_bytes()
        found.update((f'{name} {field}', value) for field, value in fields.items())
    return found


def warm_up(case):
    """Fills the kernel's caches. Returns the Target, and its descriptor if it has one."""
    entry = f'{case.path}/x'
    os.lstat(entry)
    for path in (case.path, entry) if case.kind in BOTH else (case.path,):
        with contextlib.suppress(OSError):
            os.getxattr(path, ACL)
    if case.form == PATH:
        return Target(entry, beside=f'{case.path}/', follow=case.kind != SYMLINK), None
    if case.form == AT:
        fd = os.open(case.path, os.O_PATH)
        return Target('x', fd), fd
    if case.form == MAGIC:
        fd = os.open(entry, os.O_PATH)
        return Target(f'/proc/self/fd/{fd}'), fd
    assert case.form == FD
    fd = os.open(entry, os.O_RDWR if case.call in WRITES else os.O_RDONLY)
    if case.call in WRITES and not case.before.entry.caps:
        os.pwrite(fd, CONTENT, 0)  # the kernel remembers if there were no privileges to drop
        os.close(os.dup(fd))
    return Target(fd), fd


def become(user):
    syscalls.call('prctl', PR_SET_KEEPCAPS, 1, 0, 0, 0)
    os.setgroups(user.groups)
    os.setresgid(*[user.uid] * 3)
    os.setresuid(*[user.uid] * 3)
    header, sets = (ctypes.c_uint32 * 2)(CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)()
    syscalls.call('capget', header, sets)
    caps = ~0 if user.mapped else user.caps  # some systems let nobody else make a namespace
    low, high = sets[1] & caps, sets[4] & caps >> 32
    sets[:] = low, low, 0, high, high, 0
    syscalls.call('capset', header, sets)
    if user.mapped:
        syscalls.call('unshare', CLONE_NEWUSER)


def attempt(case, target, fd):
    try:
        result = CALLS[case.call].function(target)
    except OSError as e:
        result = errno.errorcode[e.errno]
    if fd is not None:
        os.close(fd)
    return 'ok' if result is None else result


def serve(top, user, cases, pipe):
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    os.chdir(top)
    prepared = {case.path: (case, *warm_up(case)) for case in cases}
    become(user)
    pipe.send('ready')
    while True:
        pipe.send([attempt(*prepared[path]) for path in pipe.recv()])


def fork_beside(pid):
    """Puts further children into the PID namespace of that process."""
    with open(f'/proc/{pid}/ns/pid') as namespace:
        syscalls.call('setns', namespace.fileno(), 0)


@contextlib.contextmanager
def callers(top, cases, neighbor='self'):
    """Starts a process for each user, with warm caches. Yields a function that makes the calls of
    some cases, and returns the results by case. A daemon can look up the groups only of processes
    that it sees, so they share the PID namespace of `neighbor`."""
    context, processes, pipes = multiprocessing.get_context('fork'), {}, {}

    def call(some):
        by_user = {}
        for case in some:
            by_user.setdefault(case.user, []).append(case)
        for name, own in by_user.items():
            pipes[name].send([case.path for case in own])
        return dict(pair for name, own in by_user.items() for pair in zip(own, pipes[name].recv()))

    try:
        for name, user in USERS.items():
            pipes[name], theirs = context.Pipe()
            own = [case for case in cases if case.user == name]
            processes[name] = context.Process(target=serve, args=(top, user, own, theirs))
            fork_beside(neighbor)
            processes[name].start()
            fork_beside('self')
            theirs.close()
        for name, user in USERS.items():
            pipes[name].recv()
            for file in ('uid_map', 'gid_map') if user.mapped else ():
                Path(f'/proc/{processes[name].pid}/{file}').write_text(
                    f'0 {user.uid} 1\n' + ''.join(f'{n} {n} 1\n' for n in user.mapped))
        yield call
    finally:
        for process in processes.values():
            process.kill()
        for name, process in processes.items():
            process.join(10)
            pipes[name].close()
