"""Temporary names on one node: what each call costs, and what real programs gain."""
import contextlib
import errno
import fcntl
import os
import re
import subprocess

from daemon import Control, Meter, wait_until
from harness import eq, fails, group_options, test
from machine import need_program
from replacing import costs, description, operations, prepare, replace, reserve_numbers, start
from syscalls import RENAME_EXCHANGE, RENAME_NOREPLACE, as_user, renameat2

group_options(__name__, labels=['asan'])


def begin(t, patterns='*.tmp.*', **kw):
    d = t.daemon(options=['--gather-time', '60s'], **kw)
    d.coterie('set', 'temp_names=' + patterns)
    reserve_numbers(d.mnt)
    return d


def run(*argv, **kw):
    return subprocess.run(list(map(str, argv)), check=True, capture_output=True, text=True, **kw)


def contents(directory):
    return {p.name: p.read_bytes() for p in directory.iterdir() if p.is_file()}


@test
def other_names_are_ordinary_by_default(t):
    d = t.daemon(options=['--gather-time', '60s'])
    eq(d.coterie('get', 'temp_names').stdout, '\n')
    with costs(d.mnt, create=1, write=1, setattr=2, rename=1):
        replace(d.mnt / 'f', b'x')


@test
def bad_patterns_are_refused(t):
    d = begin(t)
    for value, cause in (('a,,b', 'empty'), ('a, b', 'space'), ('etc/*.new', 'slash'),
                         ('x[', 'bracket'), ('*', 'wildcards'), ('x' * 256, '255 bytes')):
        done = d.coterie('set', 'temp_names=' + value, check=False)
        eq((done.returncode, cause in done.stderr), (2, True), done.stderr)
    eq(d.coterie('get', 'temp_names').stdout, '*.tmp.*\n')


@test
def a_temporary_file_behaves_like_any_other(t):
    d = begin(t)
    sub = d.mnt / 'sub'
    (sub / 'other').mkdir(parents=True)
    (d.mnt / 'empty').mkdir()
    path = sub / 'f.tmp.1'
    with costs(d.mnt, rmdir=1):
        f = start(path, b'one two three')
        ino = os.fstat(f.fileno()).st_ino
        os.rmdir(sub / 'other')
        fails(errno.EEXIST, prepare, path, b'')
        fails(errno.EEXIST, os.mkdir, path)
        os.truncate(path, 7)
        os.setxattr(path, 'user.a', b'b')
        os.chmod(path, 0o640)
        os.chown(path, 5, 6)
        os.utime(path, (1, 2))
        eq(path.read_bytes(), b'one two')
        eq([(e.name, e.inode(), e.is_file()) for e in os.scandir(sub)], [('f.tmp.1', ino, True)])
        fails(errno.ENOTEMPTY, os.rmdir, sub)
        fails(errno.ENOTEMPTY, os.rename, d.mnt / 'empty', sub)
    with costs(d.mnt, adopt=1):
        f.close()
    d.kill()
    d.start()
    eq(description(path)[:7], (ino, 0o100640, 5, 6, 1, 7, 2 * 10**9))
    eq((path.read_bytes(), os.getxattr(path, 'user.a')), (b'one two', b'b'))


@test
def unlinking_costs_nothing(t):
    d = begin(t)
    free = os.statvfs(d.mnt)
    with costs(d.mnt):
        with start(d.mnt / 'f.tmp.1', b'x' * 100000) as f:
            used = os.statvfs(d.mnt)
            eq((free.f_ffree - used.f_ffree, free.f_bfree - used.f_bfree in (24, 25)), (1, True))
            os.unlink(d.mnt / 'f.tmp.1')
            os.fsync(f.fileno())
            eq((os.fstat(f.fileno()).st_nlink, len(os.pread(f.fileno(), 200000, 0))), (0, 100000))
        d.sync()
    eq((os.listdir(d.mnt), os.statvfs(d.mnt)), ([], free))


@test
def every_way_to_an_ordinary_name(t):
    d = begin(t)
    m = d.mnt
    (m / 'sub').mkdir()
    files = [start(m / (name + '.tmp.1'), name.encode()) for name in 'abcde']
    with costs(m, adopt=1, rename=1):
        renameat2(m / 'a.tmp.1', m / 'a', RENAME_NOREPLACE)
    fails(errno.EEXIST, renameat2, m / 'b.tmp.1', m / 'a', RENAME_NOREPLACE)
    fails(errno.EISDIR, os.rename, m / 'b.tmp.1', m / 'sub')
    with costs(m, adopt=1, link=1):
        os.link(m / 'b.tmp.1', m / 'b')
    eq((m / 'b.tmp.1').stat().st_nlink, 2)
    os.unlink(m / 'b.tmp.1')
    with costs(m, adopt=1, rename=1):
        renameat2(m / 'c.tmp.1', m / 'a', RENAME_EXCHANGE)
    os.rename(m / 'b', m / 'd.tmp.1')
    with costs(m, adopt=1, rename=1):
        os.rename(m / 'e.tmp.1', m / 'c.tmp.1')
    with costs(m):
        for f in files:
            f.close()
    eq(contents(m), {'a': b'c', 'c.tmp.1': b'e', 'd.tmp.1': b'b'})
    with costs(m, adopt=1, rename=1, write=1), open(m / 'open.tmp.1', 'wb', buffering=0) as f:
        f.write(b'before')
        fcntl.flock(f, fcntl.LOCK_EX)
        os.rename(m / 'open.tmp.1', m / 'sub/open')
        with open(m / 'sub/open') as other:
            fails(errno.EAGAIN, fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB)
        f.write(b' and after')
    eq(contents(m / 'sub'), {'open': b'before and after'})


@test
def what_publishes_a_file(t):
    d = begin(t)

    def sync_directory():
        fd = os.open(d.mnt, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)

    wanted = {}
    for name, action in (('close', lambda: f.close()), ('fsync', lambda: os.fsync(f.fileno())),
                         ('directory', sync_directory), ('sync', d.sync)):
        reserve_numbers(d.mnt)
        with costs(d.mnt, adopt=1):
            f = start(d.mnt / (name + '.tmp.1'), name.encode())
            action()
        wanted[name + '.tmp.1'] = name.encode()
        d.kill()
        with contextlib.suppress(OSError):
            f.close()
        d.start()
        eq(contents(d.mnt), wanted)
    f = start(d.mnt / 'killed.tmp.1', b'given up')
    d.kill()
    d.start()
    with contextlib.suppress(OSError):
        f.close()
        raise AssertionError('the close of a lost file has succeeded')
    eq(contents(d.mnt), wanted)


@test
def a_file_that_stays_open_is_published(t):
    d = begin(t, '')
    path = d.mnt / ('f.tmp.%d' % os.getpid())
    with costs(d.mnt, adopt=1, write=1, **{'reserve-ino': 1}), open(path, 'xb', buffering=0) as f:
        f.write(b'bytes')
        wait_until(lambda: operations(d.mnt).get('adopt'), 100, 'the publication')
    eq(path.read_bytes(), b'bytes')


@test
def the_kernel_learns_of_a_publication(t):
    d = begin(t)
    with start(d.mnt / 'f.tmp.1', b'x'):
        before = [description(p) for p in (d.mnt, d.mnt / 'f.tmp.1')]
    wait_until(lambda: d.mnt.stat().st_mtime_ns == (d.mnt / 'f.tmp.1').stat().st_ctime_ns
               > before[1][7], 100, 'new times')
    eq((os.listdir(d.mnt), description(d.mnt / 'f.tmp.1')[:7]), (before[0][8], before[1][:7]))


@test
def long_listings_have_every_name_once(t):
    d = begin(t)
    names = ['%s-%d%s' % ('n' * 200, i, '.tmp.1' * (i % 2)) for i in range(600)]
    with contextlib.ExitStack() as files:
        for name in names:
            files.enter_context(start(d.mnt / name, b''))
        eq(sorted(os.listdir(d.mnt)), sorted(names))


def leave_unpublished(d, path):
    """The limit changes without a child process, which would close a copy of the descriptor."""
    f = start(path, b'x' * 5000)
    os.fchmod(f.fileno(), 0o600)  # ends the gathering
    Control(d.run_dir).ask('set', 'file_size_max', '1000')
    fails(errno.EFBIG, f.close)


@test
def a_restart_keeps_them(t):
    d = begin(t)
    leave_unpublished(d, d.mnt / 'large.tmp.1')
    with open(d.mnt / 'open.tmp.1', 'wb', buffering=0) as f:
        f.write(b'before')
        d.coterie('restart', '--within', 120, timeout=140)
        d.read_pid()
        f.write(b' and after')
    d.sync()
    d.coterie('set', 'file_size_max=')
    os.rename(d.mnt / 'large.tmp.1', d.mnt / 'large')
    os.rename(d.mnt / 'open.tmp.1', d.mnt / 'open')
    eq(contents(d.mnt), {'large': b'x' * 5000, 'open': b'before and after'})
    eq('is lost' in d.log_tail(), False)


@test
def a_file_that_cannot_be_published_is_logged(t):
    d = begin(t)
    leave_unpublished(d, d.mnt / 'large.tmp.1')
    with open(d.mnt / 'large.tmp.1') as f:
        fails(errno.EFBIG, os.fsync, f.fileno())
    fails(errno.EFBIG, os.rename, d.mnt / 'large.tmp.1', d.mnt / 'large')
    d.stop()
    eq(re.findall(r'large.tmp.1" (cannot be published|is lost)', d.log_tail()),
       ['cannot be published', 'is lost'])


@test
def default_acls_and_groups_are_inherited(t):
    need_program('setfacl', 'getfacl')
    d = begin(t)
    os.chown(d.mnt, 0, 77)
    os.chmod(d.mnt, 0o2775)
    run('setfacl', '-d', '-m', 'u:1000:rw', d.mnt)
    (d.mnt / 'plain').touch()
    with costs(d.mnt, adopt=1, rename=1):
        (d.mnt / 'f.tmp.1').touch()
        os.rename(d.mnt / 'f.tmp.1', d.mnt / 'f')
    d.stop()
    d.start()
    plain, renamed = (run('getfacl', '-n', name, cwd=d.mnt).stdout.splitlines()[1:]
                      for name in ('plain', 'f'))
    eq((renamed, '# group: 77' in plain, 'user:1000:rw-' in plain), (plain, True, True))


@test
def limits_are_met_by_create_and_write(t):
    d = begin(t)
    os.chmod(d.mnt, 0o777)
    d.coterie('set', 'user_size_max=1M', 'user_inodes_max=3', 'tree_size_max=4M')
    os.chdir(d.mnt)

    def put(name, size):
        with open(name, 'wb') as f:
            f.write(b'x' * size)
    as_user(1000, lambda: put('a.tmp.1', 700000))
    for name in ('b.tmp.1', 'plain'):
        fails(errno.EDQUOT, as_user, 1000, lambda: put(name, 700000))
        os.truncate(name, 0)
    for name in ('c.tmp.1', 'more'):
        fails(errno.EDQUOT, as_user, 1000, lambda: put(name, 0))
    as_user(1000, lambda: [os.rename(name + '.tmp.1', name) for name in 'ab'])
    put('root.tmp.1', 3000000)
    fails(errno.ENOSPC, put, 'root.tmp.2', 1000000)
    os.rename('root.tmp.1', 'root')
    os.chdir('/')


@test
def a_replace_costs_two_flushes_at_level_file(t):
    d = begin(t, level='file')
    replace(d.mnt / 'f', b'first')
    with Meter(d) as m, costs(d.mnt, adopt=20, rename=20):
        for _ in range(20):
            replace(d.mnt / 'f', os.urandom(1024))
    eq((m['log_flushes'], m['content_flushes'], m['home_flushes']), (40, 0, 0))


@test
def sed_and_rsync_send_no_create_by_default(t):
    """If the timer comes before the close, the calls after it are operations, as for any file."""
    need_program('sed', 'rsync')
    d = t.daemon()
    (d.mnt / 'f').write_text('0\n')
    source = d.mnt.parent / 'source'
    source.mkdir()
    (source / '.hidden').write_text('text')
    os.utime(source / '.hidden', (1, 2))

    def cheapest(*argv):
        def once():
            before = operations(d.mnt)
            run(*argv)
            return {k: n - before.get(k, 0) for k, n in operations(d.mnt).items()
                    if n != before.get(k)}
        runs = [once() for _ in range(20)]
        eq([spent for spent in runs if 'create' in spent], [])
        return min(runs, key=lambda spent: sum(spent.values()))
    eq(cheapest('sed', '-i', 's/$/x/', d.mnt / 'f'), {'adopt': 1, 'rename': 1})
    eq(cheapest('rsync', '-aI', source / '.hidden', d.mnt), {'adopt': 1, 'setattr': 2, 'rename': 1})
    eq(contents(d.mnt), {'f': b'0' + b'x' * 20 + b'\n', '.hidden': b'text'})
    run('rsync', '-a', source / '.hidden', d.mnt / 'new')
    eq('changed: mode' in d.coterie('history', d.mnt).stdout, False, 'a version of its own')


@test
def rsync_with_preallocate_makes_an_equal_copy(t):
    need_program('rsync')
    d = t.daemon()
    source = d.mnt.parent / 'source'
    source.mkdir()
    for size in (1, 3, 99, 4095, 5001):
        (source / str(size)).write_bytes(os.urandom(size))
    run('rsync', '-aS', '--preallocate', '%s/' % source, d.mnt / 'copy')
    eq(contents(d.mnt / 'copy'), contents(source))
    run('fallocate', '-l', 102400, d.mnt / 'allocated')
    d.coterie('restart', '--within', 120, timeout=140)
    d.read_pid()
    os.utime(d.mnt / 'allocated')  # the kernel asks again
    eq((d.mnt / 'allocated').stat().st_blocks, 200)


@test
def dpkg_sends_no_create(t):
    need_program('dpkg', 'dpkg-deb')
    d = begin(t, 'common')
    package, admin = d.mnt.parent / 'package', d.mnt.parent / 'admin'
    (package / 'DEBIAN').mkdir(parents=True)
    (package / 'DEBIAN/control').write_text(
        'Package: p\nVersion: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n')
    for i in range(10):
        (package / ('f%d' % i)).write_text(str(i))
    run('dpkg-deb', '--root-owner-group', '-b', package)
    for name, flag in (('unsafe', '--force-unsafe-io'), ('safe', '--refuse-unsafe-io')):
        for directory in (d.mnt / name / 'other', admin / name / 'updates', admin / name / 'info'):
            directory.mkdir(parents=True)
        (admin / name / 'status').touch()
        before = operations(d.mnt)
        run('dpkg', '--instdir', d.mnt / name, '--admindir', admin / name, '--log=/dev/null',
            flag, '-i', '%s.deb' % package)
        spent = {kind: n - before.get(kind, 0) for kind, n in operations(d.mnt).items()}
        eq([spent.get(kind, 0) for kind in ('adopt', 'rename', 'create')], [10, 10, 0])
        eq(contents(d.mnt / name), contents(package))


@test
def ansible_sends_no_create(t):
    need_program('ansible')
    d = begin(t, 'common')
    (d.mnt / 'f').write_text('old')
    home = d.mnt.parent / 'home'
    before = operations(d.mnt)
    run('ansible', 'localhost', '-c', 'local', '-m', 'copy', '-a',
        'content=new dest=%s' % (d.mnt / 'f'), stdin=subprocess.DEVNULL,
        env=dict(os.environ, HOME=str(home), LC_ALL='C.UTF-8', ANSIBLE_REMOTE_TMP=str(home)))
    eq(([operations(d.mnt).get(kind, 0) - before.get(kind, 0) for kind in ('adopt', 'create')],
        contents(d.mnt)), ([1, 0], {'f': b'new'}))
