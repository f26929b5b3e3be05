"""Parts that run inside a node for test_mounts_in_the_tree.py: mount_users.py ROLE ARGUMENT...

Each prints "ready", waits for a line on its input, and prints its result as JSON. Roles that loop
do so until that line arrives."""
import collections
import ctypes
import errno
import fcntl
import json
import os
import random
import select
import struct
import sys

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS, MS_RDONLY, MS_REMOUNT, MS_BIND = 0x20000, 1, 32, 4096
AT_FDCWD, RENAME_EXCHANGE = -100, 2
RANDOM_NAMES = ('p/a', 'p/b', 'p/c', 'q/a', 'q/b')
EVENTS = {0x40: 'MOVED_FROM', 0x80: 'MOVED_TO'}
PAUSE = int(os.environ.get('COTERIE_PAUSE_MS', 1)) / 1000  # between the rounds of a role that loops


def call(function, *arguments):
    if function(*arguments) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def ready():
    print('ready', flush=True)


def told_to_end(seconds=0):
    return bool(select.select([sys.stdin], [], [], seconds)[0])


def mounts_in_tree():
    with open('/proc/self/mountinfo') as table:
        mounts = [line.split() for line in table]
    tree = next(m[0] for m in mounts if m[4] == '/mnt' and 'fuse.coterie' in m)
    return sorted(m[4] for m in mounts if m[1] == tree)


def confine(top, *probes):
    """Like a service with ReadOnlyPaths=app and InaccessiblePaths=private, working in app.
    Meanwhile it keeps looking at the paths `probes`."""
    call(LIBC.unshare, CLONE_NEWNS)
    app, private = (os.path.join(top, name).encode() for name in ('app', 'private'))
    os.chdir(app)
    call(LIBC.mount, app, app, None, MS_BIND, None)
    call(LIBC.mount, None, app, None, MS_BIND | MS_REMOUNT | MS_RDONLY, None)
    call(LIBC.mount, b'none', private, b'tmpfs', MS_RDONLY, None)
    ready()
    errors = collections.Counter()
    while not told_to_end(PAUSE):
        for probe in (os.getcwd, *(lambda p=p: os.stat(p) for p in probes)):
            try:
                probe()
            except OSError as e:
                if probe is os.getcwd or e.errno != errno.ENOENT:
                    errors[errno.errorcode[e.errno]] += 1
    return {'mounts': mounts_in_tree(), 'cwd': os.readlink('/proc/self/cwd'), 'errors': errors}


class Tally(dict):
    """Counts attempts, those that took effect, and errors by name."""

    def __init__(self):
        super().__init__(attempts=0, successes=0, errors=collections.Counter())

    def attempt(self, step, *arguments):
        """A step returns False if it was refused as it could have been on a local filesystem."""
        self['attempts'] += 1
        try:
            self['successes'] += step(*arguments) is not False
        except OSError as e:
            self['errors'][errno.errorcode[e.errno]] += 1


def look_at(path):
    try:
        os.listdir(os.path.dirname(path))
        os.mkdir(os.path.join(path, 'app'))
    except FileExistsError:
        pass
    except FileNotFoundError:
        return False


def look(*paths):
    """Keeps listing the paths' parents, and making the directory app, which exists, in each."""
    ready()
    tally = Tally()
    while not told_to_end(PAUSE):
        for path in paths:
            tally.attempt(look_at, path)
    return tally


def replace(path, i):
    temporary = '%s.%s.%d' % (path, os.uname().nodename, os.getpid())
    with open(temporary, 'w') as f:
        f.write(str(i))
    os.rename(temporary, path)


def keep_replacing(path):
    ready()
    tally = Tally()
    while not told_to_end(PAUSE):
        tally.attempt(replace, path, 0)
    return tally


def replace_and_read(path, i):
    replace(path, i)
    with open(path) as f:
        int(f.read())
    os.listdir(os.path.dirname(path))


def lock_directory(path, _):
    try:
        os.mkdir(path)
    except FileExistsError:
        return False
    os.rmdir(path)


def lock_file(path, i):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | (os.O_TRUNC, 0, os.O_APPEND)[i % 3], 0o644)
    try:
        if i % 2:
            fcntl.flock(fd, fcntl.LOCK_EX)
        os.unlink(path)
    except FileNotFoundError:
        pass
    finally:
        os.close(fd)


def move_there_and_back(path, i):
    old, new = ('ab', 'ba')[i % 2]
    try:
        os.rename(os.path.join(path, old), os.path.join(path, new))
    except FileNotFoundError:
        return False


def exchange(a, b):
    call(LIBC.renameat2, AT_FDCWD, a.encode(), AT_FDCWD, b.encode(), RENAME_EXCHANGE)


def random_step(path, _):
    a, b = (os.path.join(path, name) for name in random.sample(RANDOM_NAMES, 2))
    function, *names = random.choice([(os.rename, a, b)] * 6 + [
        (exchange, a, b), (os.mkdir, a), (os.rmdir, a), (os.rmdir, a), (os.mknod, a),
        (os.unlink, a), (os.unlink, a), (os.listdir, a)])
    try:
        function(*names)
    except (FileNotFoundError, FileExistsError, NotADirectoryError, IsADirectoryError):
        return False
    except OSError as e:
        if e.errno != errno.ENOTEMPTY:
            raise
        return False


def repeat(step, path, rounds):
    """Starts at the line on its input, so that several run at the same time."""
    ready()
    sys.stdin.readline()
    tally = Tally()
    for i in range(int(rounds)):
        tally.attempt(STEPS[step], path, i)
    return tally


def watch(path):
    """Prints each rename event in the directory as a line."""
    fd = LIBC.inotify_init()
    call(LIBC.inotify_add_watch, fd, path.encode(), sum(EVENTS))
    ready()
    while fd in select.select([fd, sys.stdin], [], [])[0]:
        data = os.read(fd, 65536)
        while data:
            _, mask, _, size = struct.unpack_from('iIII', data)
            name, data = data[16:16 + size].rstrip(b'\0').decode(), data[16 + size:]
            print(EVENTS.get(mask & 0xfff), name, flush=True)
    return None


STEPS = {f.__name__: f for f in (replace, replace_and_read, lock_directory, lock_file,
                                 move_there_and_back, random_step)}

if __name__ == '__main__':
    ROLES = {f.__name__: f for f in (confine, look, keep_replacing, repeat, watch)}
    print(json.dumps(ROLES[sys.argv[1]](*sys.argv[2:])))
