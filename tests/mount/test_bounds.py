"""One user cannot starve the node: the per-user bounds of coteried(8)."""
import contextlib
import errno
import fcntl
import os
import sqlite3
from pathlib import Path

from daemon import Meter, wait_until
from files import get, put
from harness import at_least, at_most, eq, fails, test
from machine import need_plain_build

MIB = 1 << 20
NOBODY, OTHER = 65534, 1000
DATA = b'x' * MIB


@contextlib.contextmanager
def user(uid):
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)


def start(t):
    t.on_coterie()
    d = t.daemon(options=['-o', 'posix_locks=cluster'])
    os.chmod(d.mnt, 0o777)
    return d


def memory(d):
    need_plain_build(d, 'a build with sanitizers needs memory of its own')
    with open('/proc/%d/status' % d.pid) as f:
        return next(int(line.split()[1]) * 1024 for line in f if line.startswith('RssAnon:'))


def until_refused(number, most, step):
    """Calls step(0), step(1), ... until one fails with the errno; returns the results."""
    results = []
    for i in range(most):
        try:
            results.append(step(i))
        except OSError as e:
            eq(e.errno, number)
            return results
    raise AssertionError('not refused after %d calls' % most)


def close_and_retry(fds, call):
    """The kernel releases a file after close(2) has returned."""
    def succeeds():
        with contextlib.suppress(OSError):
            call()
            return True
    for fd in fds:
        os.close(fd)
    wait_until(succeeds, 30, 'room after closing')


def read_lock(fd, i):
    fcntl.lockf(fd, fcntl.LOCK_SH | fcntl.LOCK_NB, 1, 2 * i)


def tmpfile(d):
    return os.open(d.mnt, os.O_TMPFILE | os.O_RDWR)


@test
def open_virtual_files(t):
    d = start(t)
    locks = d.mnt / '.coterie/locks'
    fd = os.open(d.mnt / ('f' * 200), os.O_CREAT | os.O_RDWR)
    for i in range(2000):
        read_lock(fd, i)
    size, before = len(get(locks)), memory(d)
    with user(NOBODY):
        fds = until_refused(errno.ENFILE, 1000, lambda _: os.open(locks, os.O_RDONLY))
    at_least(len(fds) * size, 15 * MIB, 'bytes of text')
    at_most(memory(d) - before, 22 * MIB, 'bytes of memory')
    for uid in (0, OTHER):
        with user(uid):
            eq(get(locks).count(b'\n'), 2000)
    with user(NOBODY):
        close_and_retry(fds, lambda: get(locks))
    eq(d.log.read_text().count('user 65534 has reached the limit on open virtual files'), 1)


@test
def long_paths_keep_the_lock_list_readable(t):
    d = start(t)
    deep = d.mnt.joinpath(*['\x01' * 250] * 14)
    os.makedirs(deep)
    put(d.mnt / 'short')
    with user(NOBODY), open(d.mnt / 'short') as short:
        with user(0):
            fd = os.open(deep / 'f', os.O_CREAT | os.O_RDWR)
        for i in range(2000):
            read_lock(fd, i)
        read_lock(short, 0)
        text = get(d.mnt / '.coterie/locks')
    eq((text.count(b'\n'), text.count(b'/short')), (2001, 1))
    at_most(len(text), 3 * MIB, 'bytes of text')


@test
def read_locks(t):
    d = start(t)
    d.coterie('set', 'locks_max=1024')
    fds = []

    def take_all(uid):
        fds.append(os.open(d.mnt / str(uid), os.O_CREAT | os.O_RDONLY))
        with user(uid):
            return len(until_refused(errno.ENOLCK, 2000, lambda i: read_lock(fds[-1], i)))
    eq([take_all(uid) for uid in range(1, 132)], [256] * 2 + [2] * 128 + [0])
    eq(take_all(0), 256, "root's reserve")
    for fd in fds:
        os.close(fd)
    eq(take_all(1), 256)


@test
def writes_to_unlinked_files(t):
    d = start(t)
    before = memory(d)
    fds = [tmpfile(d) for _ in range(20)]  # the writer pays even if root opened the file
    with user(NOBODY):
        eq(len(until_refused(errno.EDQUOT, 200, lambda i: os.write(fds[i // 10], DATA))), 63)
        os.pwrite(fds[0], b'y' * MIB, 0)
        put(d.mnt / 'named', DATA * 2)
    at_most(memory(d) - before, 90 * MIB, 'bytes of memory')
    with user(OTHER):
        os.write(tmpfile(d), DATA * 16)
    os.write(fds[-1], DATA * 16)
    with user(NOBODY):
        close_and_retry(fds, lambda: os.write(tmpfile(d), DATA * 16))


@test
def files_unlinked_while_open(t):
    d = start(t)

    def hold(_):
        put(d.mnt / 'new', DATA * 8)
        os.rename(d.mnt / 'new', d.mnt / 'f')
        with user(NOBODY):
            return os.open(d.mnt / 'f', os.O_RDONLY)
    with user(NOBODY):
        early = os.open(d.mnt / 'early', os.O_CREAT | os.O_RDWR)
    fds = until_refused(errno.EDQUOT, 20, hold)
    eq(len(fds), 8)
    with user(OTHER):
        eq(len(get(d.mnt / 'f')), 8 * MIB)
    with user(NOBODY):
        fails(errno.EDQUOT, os.write, early, DATA)
        fails(errno.EDQUOT, put, d.mnt / 'created')
        fails(errno.EDQUOT, tmpfile, d)
        eq([os.read(fd, 1) for fd in fds], [b'x'] * 8)
        close_and_retry(fds[:1], lambda: os.write(early, DATA))


@test
def unlinked_files_held_by_o_path(t):
    d = start(t)
    before, fds = memory(d), []
    with user(NOBODY):
        for _ in range(20):
            put(d.mnt / 'f', DATA * 8)
            fds.append(os.open(d.mnt / 'f', os.O_PATH))
            os.unlink(d.mnt / 'f')

    def is_dropped():  # it counts as open until the release that follows close(2) has arrived
        try:
            get('/proc/self/fd/%d' % fds[-1])
        except OSError as error:
            eq(error.errno, errno.ESTALE)
            return True
        return False
    wait_until(is_dropped, 60, 'ESTALE for the file beyond the limit')
    at_most(memory(d) - before, 90 * MIB, 'bytes of memory')
    # Only now: while this file is open, its place within the limit is free for another.
    eq(len(get('/proc/self/fd/%d' % fds[0])), 8 * MIB)


def put_sparse(path, size, *parts):
    with open(path, 'wb') as f:
        f.truncate(size)
        for offset, data in parts:
            os.pwrite(f.fileno(), data, offset)


@test
def many_sparse_files(t):
    d = start(t)
    before = memory(d)
    for i in range(5000):
        put_sparse(d.mnt / str(i), 0, (16 * MIB - 16384, b'x'))
    at_most(memory(d) - before, 5 * MIB, 'bytes of memory')
    with Meter(d) as m:
        d.sync(checkpoint=True)
    at_most(m['home_bytes'] + m['content_bytes'], 2 * MIB, 'bytes written by the checkpoint')
    t.note('5,000 sparse files: %.1f MB' % ((memory(d) - before) / 1e6))
    d.stop()
    d.start()
    at_most(memory(d) - before, 5 * MIB, 'bytes of memory after a restart')
    eq(get(d.mnt / '4999') == bytes(16 * MIB - 16384) + b'x', True)


@test
def holes_are_not_stored(t):
    d = start(t)
    noise = os.urandom(40000)
    put_sparse(d.mnt / 'empty', 16 * MIB)
    put_sparse(d.mnt / 'ends', 16 * MIB, (0, b'a'), (16 * MIB - 1, b'z'))
    put_sparse(d.mnt / 'noise', 16 * MIB, (MIB + 5, noise), (9 * MIB, noise))
    put(d.mnt / 'zeros', bytes(4 * MIB))
    put(d.mnt / 'zeros-noise', bytes(4 * MIB) + noise)
    for _ in range(2):
        d.sync(checkpoint=True)
        with open(d.mnt / 'zeros-noise', 'ab') as f:
            f.write(b'an edit of a sparse base')
        d.sync()
        wanted = {p: get(p) for p in d.mnt.iterdir()}
        d.kill()
        d.start()
        eq([p for p in wanted if get(p) != wanted[p]], [])
    allocated = sum(p.stat().st_blocks * 512 for p in wanted)
    d.stop()
    d.check()
    with contextlib.closing(sqlite3.connect(d.db)) as db:
        at_most(db.execute('SELECT sum(raw_len) FROM contents').fetchone()[0], allocated, 'stored')


@test
def backups_skip_holes(t):
    d = start(t)
    backup = t.dir / 'tree.backup'
    for i in range(20):
        put_sparse(d.mnt / str(i), 16 * MIB, (i * 100000, b'x' * i))
    d.coterie('backup', backup)
    eq(get(backup)[8], 2)
    at_most(int.from_bytes(get(backup)[-24:-16], 'little'), 20 * 17000, 'bytes of the image')
    for source in (backup, Path(__file__).parent.parent / 'data/backup/sparse-v2.backup'):
        restored = t.daemon(source.stem, start=False)
        d.coterie('restore', source, '--db', restored.db)
        restored.start()
        eq([n for n in ('0', '1', '19') if get(restored.mnt / n) != get(d.mnt / n)], [])


@test
def a_limit_is_logged_by_its_name(t):
    d = start(t)
    shared = d.mnt / 'shared'
    shared.mkdir()
    shared.chmod(0o777)
    put(shared / 'file', b'')

    def as_nobody(function):
        with user(NOBODY):
            function()

    def lock():
        with open(shared / 'file') as f:
            fcntl.flock(f, fcntl.LOCK_EX)

    def many(prefix):
        for i in range(20):
            (shared / ('%s%d' % (prefix, i))).mkdir()

    for setting, number, call in (
            ('file_size_max=1K', errno.EFBIG, lambda: put(shared / 'file', DATA)),
            ('tree_size_max=1M', errno.ENOSPC, lambda: put(shared / 'file', DATA * 2)),
            ('xattr_inode_max=10', errno.ENOSPC, lambda: os.setxattr(shared, 'user.a', b'x' * 20)),
            ('locks_max=0', errno.ENOLCK, lock),
            ('inodes_max=16', errno.ENOSPC, lambda: many('a')),
            ('user_inodes_max=2', errno.EDQUOT, lambda: as_nobody(lambda: many('b'))),
            ('user_size_max=64K', errno.EDQUOT,
             lambda: as_nobody(lambda: put(shared / 'c', DATA)))):
        line = 'refused by the limit %s;' % setting.split('=')[0]
        eq(line in d.log.read_text(), False, line)
        d.coterie('set', setting)
        fails(number, call)
        wait_until(lambda: line in d.log.read_text(), 30, line)
        d.coterie('set', setting.split('=')[0] + '=')
    eq(d.log.read_text().count('refused by the limit'), 7)
