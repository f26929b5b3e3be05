"""One client of a history: client.py WORKLOAD DIRECTORY NODE LOG PAUSE.

Until its standard input ends it works in DIRECTORY, the tree of one node, with PAUSE seconds between its steps, and notes each call in LOG, one JSON list per line:

    [what, node, name, value, begun, ended, epoch, error]

`epoch` is that in which the node was primary when the call had ended, 0 if it was in none; for a read, 0 also if it was in another before. `error` is
"" for success. history.py says what must hold."""
import errno
import fcntl
import json
import os
import re
import select
import signal
import subprocess
import sys
import time

from history import whole

workload, directory, node, log_path, pause = sys.argv[1:]
log = open(log_path, 'w', buffering=1)


def path(name):
    return os.path.join(directory, name)


def epoch():
    try:
        with open(path('.coterie/status')) as f:
            status = json.load(f)
        return status['adopted'] if status['primary'] else 0
    except (OSError, ValueError):
        return 0


def note(what, name, value, call, watched=False):
    """Makes the call and notes it. A read is watched: it counts for an epoch only if that was so before, too."""
    before = epoch() if watched else None
    begun, error = time.monotonic(), ''
    try:
        got = call()
        value = got if got is not None else value
    except OSError as e:
        error = errno.errorcode.get(e.errno, str(e.errno))
    ended, after = time.monotonic(), epoch()
    log.write(json.dumps([what, int(node), name, value, begun, ended, after if before in (None, after) else 0, error]) + '\n')
    if error not in ('', 'EEXIST'):
        time.sleep(0.02)
    return error == ''


def put(name, value, mode='w', durable=False):
    with open(path(name), mode) as f:
        f.write(value)
        if durable:
            f.flush()
            os.fsync(f.fileno())


def get(name):
    with open(path(name)) as f:
        return f.read()


def need(name):
    """A directory to work in, however long it takes to have it."""
    while not os.path.isdir(path(name)):
        try:
            os.makedirs(path(name))
        except OSError:
            time.sleep(0.1)


def files(i):
    note('write', 'files-%s-%d' % (node, i), str(i), lambda: put('files-%s-%d' % (node, i), str(i)))


def fsynced(i):
    note('fsync', 'synced-%s-%d' % (node, i), str(i), lambda: put('synced-%s-%d' % (node, i), str(i), durable=True))


def interrupted(i):
    """Files whose writer is interrupted when it waits for more than a moment."""
    name = 'interrupted-%s-%d' % (node, i)

    def in_time():
        signal.setitimer(signal.ITIMER_REAL, 0.02 + i % 7 * 0.1)
        try:
            put(name, str(i))
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)
    note('write', name, str(i), in_time)


def ring(*_):
    raise InterruptedError(errno.EINTR, 'interrupted')


def register(i, name='register', replace=False):
    value = '%s.%08d' % (node, i)

    def renamed():
        put('.%s-%s' % (name, node), value)
        os.rename(path('.%s-%s' % (name, node)), path(name))
    note('write', name, value, renamed if replace else lambda: put(name, value))
    note('read', name, None, lambda: get(name), watched=True)


def own_register(i):
    register(i, 'register-' + node)
    for other in '123':
        note('read', 'register-' + other, None, lambda: get('register-' + other), watched=True)


def replaced(i):
    register(i, 'replaced', replace=True)


def entries(i):
    name = 'entries/%s-%d' % (node, i)
    if i == 0:
        need('entries')
    note('create', name, None, lambda: os.mkdir(path(name)))
    if i >= 3:
        note('remove', 'entries/%s-%d' % (node, i - 3), None, lambda: os.rmdir(path('entries/%s-%d' % (node, i - 3))))
    note('list', 'entries', None, lambda: sorted(os.listdir(path('entries'))), watched=True)


def append(i):
    note('append', 'appended', '%s.%d' % (node, i), lambda: put('appended', '%s.%d\n' % (node, i), 'a'))


def claims(i):
    """All nodes try to make the same directory at the same time: a lock that is never given back."""
    name = 'claims/%d' % int(time.monotonic() * 50)
    if i == 0:
        need('claims')
    note('claim', name, None, lambda: os.mkdir(path(name)))
    time.sleep(max(0, 0.02 - time.monotonic() % 0.02))


def locks(i):
    """A counter under a lock of flock(2) or fcntl(2): each section notes what it found and what it left."""
    name, lock = (('counted-by-flock', fcntl.flock), ('counted-by-fcntl', fcntl.lockf))[i % 2]
    new = '%s.%d' % (node, i)
    section = {'new': new}

    def enter():
        section['fd'] = os.open(path(name), os.O_RDWR | os.O_CREAT, 0o644)
        lock(section['fd'], fcntl.LOCK_EX)
        section['granted'], section['before'] = time.monotonic(), epoch()
        section['prev'] = os.pread(section['fd'], 100, 0).decode().split()[-1:]

    def leave():
        section['released'] = time.monotonic()
        fd = section.pop('fd')
        try:
            os.pwrite(fd, ('%s %s' % (''.join(section['prev']), new)).rjust(64).encode(), 0)
            section['released'] = time.monotonic()
        finally:
            os.close(fd)
    if note('lock', name, None, enter):
        note('section', name, section, leave)
    elif 'fd' in section:
        try:
            os.close(section['fd'])
        except OSError:
            pass  # nothing was written


def leases(i):
    """`coterie lock`: the command notes its token, and whether somebody else is in, who would hold a lock of this machine's kernel."""
    del i
    marker = os.path.join(os.path.dirname(log_path), 'lease-marker')
    section = 'exec 9>>"$0"; flock -n 9 && echo $COTERIE_LOCK_TOKEN alone || echo $COTERIE_LOCK_TOKEN two; sleep 0.02'

    def hold():
        done = subprocess.run(['nsenter', '-t', re.match('/proc/([0-9]+)/', directory)[1], '-m', '-n', '-u', '-p', '--', os.environ['COTERIE'], 'lock', 'leased', '--ttl',
                               '6s', '--wait=10s', '--', 'sh', '-c', section, marker], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        if not done.stdout:
            raise OSError(errno.EAGAIN, 'not got')
        token, who = done.stdout.split()
        return [int(token), who]
    note('lease', 'leased', None, hold)
    time.sleep(0.05)


def begin_move(place, to):
    """Made elsewhere, so that there is one, whatever becomes of the calls."""
    need('moves')
    need(place + '/below')
    while os.path.isdir(path(place)):
        try:
            os.rename(path(place), path(to))
        except OSError:
            time.sleep(0.1)


def moves(i):
    """Directories that are not empty and always go to a name that never was: one of each node, and one that all nodes want to move."""
    if i == 0:
        for mine in ['own' + node] + ['shared'] * (node == '1'):
            begin_move('setup-' + mine, 'moves/%s.%s.start' % (mine, node))
    try:
        names = os.listdir(path('moves'))
    except OSError:
        return
    for name in names:
        mine = name.split('.')[0]
        if mine in ('own' + node, 'shared'):
            to = 'moves/%s.%s.%d' % (mine, node, i)
            note('move', to, 'moves/' + name, lambda: os.rename(path('moves/' + name), path(to)))
    note('list', 'moves', None, lambda: sorted(os.listdir(path('moves'))), watched=True)


def links(i):
    """A file with two names, an attribute and a mode, and a symbolic link that goes again."""
    name, value = 'links/%s-%d' % (node, i), '%s.%d' % (node, i)
    if i == 0:
        need('links')
    if note('write', name, value, lambda: put(name, value)):
        note('link', name + '.hard', value, lambda: os.link(path(name), path(name + '.hard')))
        note('xattr', name, value, lambda: os.setxattr(path(name), 'user.value', value.encode()))
        note('mode', name, oct(0o700 + i % 8), lambda: os.chmod(path(name), 0o700 + i % 8))
    note('symlink', name + '.soft', value, lambda: os.symlink(value, path(name + '.soft')))
    if i >= 3:
        gone = 'links/%s-%d.soft' % (node, i - 3)
        note('unlink', gone, None, lambda: os.unlink(path(gone)))


def large(i):
    """Up to 3 MiB of equal lines, replaced; every other one is flushed first."""
    value = '%s.%08d' % (node, i)
    name, other = 'large-' + node, 'large-%d' % (i % 3 + 1)

    def replace():
        put('.' + name, (value + '\n') * (1 + i * 7919 % 300000), durable=i % 2 == 1)
        os.rename(path('.' + name), path(name))
    note('write', name, value, replace)
    note('read', other, None, lambda: whole(get(other)), watched=True)
    time.sleep(0.2)


WORKLOADS = {'files': files, 'fsynced': fsynced, 'own_register': own_register, 'register': register, 'replaced': replaced, 'entries': entries,
             'append': append, 'claims': claims, 'locks': locks, 'leases': leases, 'moves': moves, 'links': links, 'large': large,
             'interrupted': interrupted}

if __name__ == '__main__':
    signal.signal(signal.SIGALRM, ring)
    n = 0
    while not select.select([0], [], [], float(pause))[0]:
        WORKLOADS[workload](n)
        n += 1
