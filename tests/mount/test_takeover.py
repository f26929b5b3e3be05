"""The mount survives its daemon: the next one takes it over."""
import contextlib
import errno
import fcntl
import mmap
import multiprocessing
import os
import random
import resource
import select
import shutil
import signal
import struct
import subprocess
import sys
import time

from daemon import BIN, process_state, wait_until
from harness import eq, fails, group_options, test, volume
from inotify_watch import IN_CREATE, Watch
from machine import run
from model_worker import Worker

group_options(__name__, labels=['asan-nightly'], long=True)

QUICK_S = 2  # a daemon that dies sooner after its start has crashed quickly
KILLS = volume(3, 20, soak=200)
TOOK_OVER = 'took over the mount of the crashed daemon'
WATERMARK_RECORD = struct.pack('<BBHI', 14, 0, 24, 32)
# Dirty data of a test must stay in the daemon's memory.
GATHERING = ['--gather-time', '60s']
# Under emulation, a start can take longer than the default delay.
PATIENT = ['--dead-mount-delay', '1h']


def logged(d, text):
    return d.log_tail(1 << 20).count(text)


def mount_id(d):
    with open('/proc/self/mountinfo') as f:
        found, = [line.split()[0] for line in f if line.split()[4] == str(d.mnt)]
    return found


def waits_for_daemon(pid):
    with open('/proc/%d/stack' % pid) as f:
        return 'fuse' in f.read()


def python(code, *argv):
    return subprocess.Popen([sys.executable, '-c', code, *map(str, argv)], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def crash_and_start(d, number=signal.SIGKILL, *options):
    before = logged(d, TOOK_OVER)
    d.crash(number)
    d.start(*options)
    eq(logged(d, TOOK_OVER), before + 1, d.log_tail())


def crash_table_of(d):
    files = ['/proc/%d/fd/%s' % (d.pid, fd) for fd in os.listdir('/proc/%d/fd' % d.pid)]
    return next(f for f in files if os.path.exists(f) and 'crash-table' in os.readlink(f))


def is_disconnected(d):
    try:
        os.statvfs(d.mnt)
    except OSError as e:
        return e.errno in (errno.ENOTCONN, errno.ECONNABORTED)
    return False


def what_is_in_use_goes_on(t, number):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'd').mkdir()
    (d.mnt / 'd/below').mkdir()
    (d.mnt / 'd/f').write_text('content')
    (t.dir / 'bound').mkdir()
    run('mount', '--bind', d.mnt / 'd', t.dir / 'bound')
    run('mount', '-t', 'tmpfs', 'none', d.mnt / 'd/below')
    (d.mnt / 'd/below/mark').touch()
    os.chdir(d.mnt / 'd')
    reader, listing = os.open('f', os.O_RDONLY), os.open('.', os.O_RDONLY)
    watch, mount = Watch(d.mnt / 'd', IN_CREATE), mount_id(d)
    crash_and_start(d, number)
    eq(mount_id(d), mount)
    eq(os.read(reader, 100), b'content')
    eq(sorted(os.listdir(listing)), ['below', 'f'])
    eq(os.listdir('below'), ['mark'])
    (t.dir / 'bound/new').write_text('new')
    eq(((d.mnt / 'd/new').read_text(), watch.read()), ('new', ['new']))
    (d.mnt / 'd/f').write_text('changed')
    eq(os.pread(reader, 100, 0), b'changed')
    os.close(reader)
    os.close(listing)
    os.chdir('/')
    run('umount', t.dir / 'bound', d.mnt / 'd/below')
    d.stop()
    eq((d.check().returncode, d.run_dir.exists() and os.listdir(d.run_dir).count('keeper.sock')),
       (0, 0))


@test
def after_a_kill(t):
    what_is_in_use_goes_on(t, signal.SIGKILL)


@test
def after_an_abort_with_a_core_dump(t):
    resource.setrlimit(resource.RLIMIT_CORE, (4096, 4096))
    what_is_in_use_goes_on(t, signal.SIGABRT)


@test
def after_the_guardian_has_killed_a_hung_daemon(t):
    d = t.daemon(options=PATIENT + ['--hang-report', '300ms', '--hang-kill', '1s'])
    (d.mnt / 'f').write_text('content')
    d.freeze()
    d.expect_alive = False
    d.wait_gone()
    d.start()
    eq((logged(d, TOOK_OVER), (d.mnt / 'f').read_text()), (1, 'content'))


@test
def the_next_daemon_may_start_at_once(t):
    d = t.daemon(options=PATIENT)
    for i in range(8):  # it takes a moment to give so much memory back
        (d.mnt / str(i)).write_bytes(os.urandom(1 << 20))
    run('sh', '-c', 'kill -9 %d; exec "$@"' % d.pid, 'sh', *d.command())
    d.pid = d.read_pid()
    eq(logged(d, TOOK_OVER), 1, d.log_tail())


@test
def new_calls_wait(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')
    os.stat(d.mnt / 'f')
    d.crash()
    wait_until(lambda: logged(d, 'wait up to 3600000 ms for the next daemon'), 100, 'the log line')
    # A failed start leaves the mount to the next one.
    eq(d.try_start('--db', t.dir / 'missing/tree.db').returncode, 1)
    callers = [subprocess.Popen(argv, stdout=subprocess.PIPE, text=True)
               for argv in (['cat', d.mnt / 'f'], ['stat', '-c', '%s', d.mnt / 'f'],
                            ['mkdir', d.mnt / 'new'])]
    for caller in callers:
        wait_until(lambda pid=caller.pid: waits_for_daemon(pid), 100, 'the call waits')
    killed = subprocess.Popen(['mkdir', d.mnt / 'never'])
    wait_until(lambda: waits_for_daemon(killed.pid), 100, 'the call waits')
    killed.terminate()
    eq(killed.wait(100), -signal.SIGTERM)
    d.start()
    eq((logged(d, TOOK_OVER), (d.mnt / 'never').exists()), (1, False))
    eq([(c.communicate()[0], c.returncode) for c in callers], [('content', 0), ('7\n', 0), ('', 0)])


@test
def the_service_manager_does_not_wait(t):
    """It could not start the next daemon. This process plays its part."""
    d = t.daemon(start=False, options=PATIENT)
    daemon = subprocess.Popen(d.command('--foreground'), env={'NOTIFY_SOCKET': '/nowhere'})
    wait_until(lambda: logged(d, 'mounted'), 100, 'the mount')
    (d.mnt / 'f').write_text('content')
    daemon.kill()
    daemon.wait()
    fails(errno.ENOTCONN, os.statvfs, d.mnt)
    d.start()
    eq((logged(d, TOOK_OVER), (d.mnt / 'f').read_text()), (1, 'content'))


@test
def calls_under_way_fail_once(t):
    d = t.daemon(options=PATIENT)
    reader = python('import os, sys\n'
                    'fd = os.open(sys.argv[1], os.O_RDONLY)\n'
                    'print(flush=True)\n'
                    'try: os.read(fd, 4096)\n'
                    'except OSError as e: sys.exit(e.errno)', d.mnt / '.coterie/events')
    reader.stdout.readline()
    wait_until(lambda: waits_for_daemon(reader.pid), 100, 'the read waits')
    events = os.open(d.mnt / '.coterie/events', os.O_RDONLY | os.O_NONBLOCK)
    with select.epoll() as poller:
        poller.register(events, select.EPOLLIN)
        eq(poller.poll(0), [])
        d.crash()
        eq(reader.wait(100), errno.ECONNABORTED)
        d.start()
        eq(poller.poll(100), [(events, select.EPOLLERR)], 'a poll does not wait for ever')
    fails(errno.EIO, os.read, events, 4096)


@test
def lost_writes_are_reported(t):
    d = t.daemon(options=PATIENT + GATHERING)
    for name in ('written', 'unlinked'):
        (d.mnt / name).write_text('old')
    # In another process: each child of this one would close the descriptor, and so flush it.
    writer = python('import errno, os, sys\n'
                    'fd = os.open(sys.argv[1], os.O_RDWR | os.O_TRUNC)\n'
                    'os.write(fd, b"new, and longer")\n'
                    'print(flush=True)\n'
                    'input()\n'
                    'for call in (lambda: os.write(fd, b"x"), lambda: os.ftruncate(fd, 1),\n'
                    '             lambda: os.fsync(fd), lambda: os.close(fd)):\n'
                    '    try: call(); print("ok")\n'
                    '    except OSError as e: print(errno.errorcode[e.errno])', d.mnt / 'written')
    writer.stdout.readline()
    eq((d.mnt / 'written').read_text(), 'new, and longer')
    unlinked = os.open(d.mnt / 'unlinked', os.O_RDONLY)
    os.unlink(d.mnt / 'unlinked')
    eq(os.pread(unlinked, 9, 0), b'old')
    crash_and_start(d)
    eq(((d.mnt / 'written').read_text(), os.stat(d.mnt / 'written').st_size), ('old', 3))
    fails(errno.ESTALE, os.pread, unlinked, 9, 0)
    os.close(unlinked)
    d.coterie('restart')
    crash_and_start(d)
    eq(writer.communicate('\n')[0].split(), ['EIO'] * 4)
    eq((d.mnt / 'written').read_text(), 'old')


@test
def a_truncation_does_not_outlive_its_open(t):
    """The kernel sends O_TRUNC as a request of its own, which looks like truncate(2)."""
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')
    fd = os.open(d.mnt / 'f', os.O_WRONLY)
    crash_and_start(d)
    fails(errno.EIO, os.truncate, d.mnt / 'f', 0)
    eq((d.mnt / 'f').read_text(), 'content')
    (d.mnt / 'f').write_text('new')
    fails(errno.EIO, os.close, fd)
    eq((d.mnt / 'f').read_text(), 'new')


@test
def lost_locks_are_reported(t):
    d = t.daemon(options=PATIENT + ['--posix-locks', 'cluster'])
    (d.mnt / 'f').write_text('content')
    locked, unlocked, refused = (os.open(d.mnt / 'f', os.O_RDONLY) for _ in range(3))
    fcntl.flock(unlocked, fcntl.LOCK_EX)
    fcntl.flock(unlocked, fcntl.LOCK_UN)
    fcntl.flock(locked, fcntl.LOCK_EX)
    fails(errno.EAGAIN, fcntl.flock, refused, fcntl.LOCK_EX | fcntl.LOCK_NB)
    d.coterie('restart')
    crash_and_start(d)
    fails(errno.EIO, os.read, locked, 9)
    fails(errno.EIO, fcntl.flock, locked, fcntl.LOCK_EX)
    eq([os.read(fd, 9) for fd in (unlocked, refused)], [b'content'] * 2)
    fcntl.flock(refused, fcntl.LOCK_EX | fcntl.LOCK_NB)


@test
def what_the_log_lacks_is_forgotten(t):
    """The database is put back to an earlier moment, as if the last operations had been applied
    but not yet written."""
    d = t.daemon(options=PATIENT)
    (d.mnt / 'changed').write_text('old')
    d.sync()
    shutil.copytree(d.db.parent, t.dir / 'earlier')
    (d.mnt / 'changed').write_text('new')
    (d.mnt / 'made').write_text('secret')
    made, number = os.open(d.mnt / 'made', os.O_RDONLY), os.stat(d.mnt / 'made').st_ino
    eq(sorted(os.listdir(d.mnt)), ['changed', 'made'])
    table = open(crash_table_of(d), 'r+b', buffering=0)
    d.crash()
    with table:
        os.pwrite(table.fileno(), b'\0', table.read().index(WATERMARK_RECORD))  # a free record
    shutil.copytree(t.dir / 'earlier', d.db.parent, dirs_exist_ok=True)
    d.start()
    eq(logged(d, TOOK_OVER), 1, d.log_tail())
    eq((d.mnt / 'made').exists(), False)
    eq({p.name: p.read_text() for p in d.mnt.iterdir()}, {'changed': 'old'})
    (d.mnt / 'other').write_text('another file')
    eq(os.stat(d.mnt / 'other').st_ino, number)
    fails(errno.EIO, os.read, made, 99)  # the kernel has given up the old inode
    crash_and_start(d)
    eq((d.mnt / 'other').read_text(), 'another file')


@test
def an_older_database_is_not_shown_to_open_files(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('old')
    d.sync()
    shutil.copytree(d.db.parent, t.dir / 'earlier')
    (d.mnt / 'f').write_text('new')
    reader = os.open(d.mnt / 'f', os.O_RDONLY)
    d.crash()
    shutil.copytree(t.dir / 'earlier', d.db.parent, dirs_exist_ok=True)
    d.start()
    eq(logged(d, 'the database lacks changes that it had written'), 1, d.log_tail())
    fails(errno.ENOTCONN, os.read, reader, 9)


@test
def an_old_mapping_stores_nothing(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')
    old = python('import mmap, os, sys\n'
                 'm = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)\n'
                 'print(flush=True)\n'
                 'input()\n'
                 'm[:5] = b"stale"\n'
                 'try: m.flush()\n'
                 'except OSError as e: sys.exit(e.errno)', d.mnt / 'f')
    old.stdout.readline()
    crash_and_start(d)
    with open(d.mnt / 'f', 'r+b') as new:
        fails(errno.ENODEV, mmap.mmap, new.fileno(), 0)
    eq((d.mnt / 'f').read_text(), 'content')  # so the store finds the page
    old.communicate('\n')
    eq(old.returncode in (errno.EIO, -signal.SIGBUS), True, 'status %d' % old.returncode)
    wait_until(lambda: (d.mnt / 'f').read_text() == 'content', 100, 'the page is dropped')

    def maps():
        with open(d.mnt / 'f', 'r+b') as f, contextlib.suppress(OSError):
            return mmap.mmap(f.fileno(), 0)[:] == b'content'
    wait_until(maps, 100, 'the file can be mapped again')


@test
def the_mount_point_may_have_dots(t):
    d = t.daemon(start=False, options=PATIENT)
    command = [*d.command()[:-1], '%s/../mnt/.' % d.mnt]
    for took_over in (0, 1):
        run(*command)
        d.pid = d.read_pid()
        eq(logged(d, TOOK_OVER), took_over, d.log_tail())
        d.crash()


@test(timeout=1800)
def kills_under_load_leave_no_stale_name(t):
    d = t.daemon(options=PATIENT)
    rng, done = random.Random(1), multiprocessing.RawValue('b', 0)
    workers = [Worker(t, d.mnt, i) for i in range(2)]
    names = ['f%d' % i for i in range(300)]
    (t.dir / 'source').mkdir()
    for name in names:
        (t.dir / 'source' / name).touch()
    for kill in range(KILLS):
        target = d.mnt / ('applied%d' % kill)
        target.mkdir()
        eq(any((target / name).exists() for name in names), False)
        done.value = 0
        for w in workers:
            w.start(kill, until=lambda: done.value, interruptions=(errno.EIO, errno.ESTALE))
        apply = subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, 'apply',
                                  t.dir / 'source', '--to', target],
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        time.sleep(rng.uniform(0, 0.08))
        crash_and_start(d)
        done.value = 1
        apply.communicate()
        for w in workers:
            w.wait()
            w.check()
        found = {name for name in names if (target / name).exists()}
        eq(found, set(os.listdir(target)), 'kill %d' % kill)
        d.coterie('restart')  # the next crash does not count as a quick one


APPENDER = '''
import contextlib, os, select, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND)
print(flush=True)
while not select.select([0], [], [], 0.001)[0]:
    with contextlib.suppress(OSError):
        os.write(fd, b'line')
'''


@test
def writes_that_arrive_during_a_takeover_do_not_block_it(t):
    """Such a write keeps its page locked, and the new daemon has to drop that page."""
    d = t.daemon(options=PATIENT)
    writers = [python(APPENDER, d.mnt / ('log%d' % i)) for i in range(8)]
    for writer in writers:
        writer.stdout.readline()
    for _ in range(2):
        crash_and_start(d)
    for writer in writers:
        writer.communicate()
        eq(writer.returncode, 0)


@test
def the_default_delay_is_ten_seconds(t):
    d = t.daemon()
    d.crash()
    wait_until(lambda: logged(d, 'wait up to 10000 ms for the next daemon'), 100, 'the log line')
    d.start()


@test
def nobody_comes(t):
    d = t.daemon(options=['--dead-mount-delay', '300ms'])
    (d.mnt / 'f').write_text('content')
    d.crash()
    eq(is_disconnected(d), True)
    wait_until(lambda: logged(d, 'no daemon has taken over within 300 ms'), 100, 'the log line')
    d.start('--dead-mount', 'detach')
    eq(((d.mnt / 'f').read_text(), logged(d, TOOK_OVER)), ('content', 0))
    d.crash()
    wait_until(lambda: str(d.mnt) not in open('/proc/mounts').read(), 100, 'the mount is detached')
    d.start('--dead-mount-delay', '0')
    d.crash()
    eq(is_disconnected(d), True)
    wait_until(lambda: logged(d, 'was killed: its mount at'), 100, 'the log line')


@test
def three_quick_crashes_end_the_mount(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')

    def crash_quickly():
        began = time.monotonic()
        d.start()
        d.crash()
        return time.monotonic() - began < QUICK_S

    d.crash()
    quick = 0
    while quick < 2:  # on a slow machine, a crash may not have been quick
        quick = quick + 1 if crash_quickly() else 0
        if logged(d, 'after three crashes'):
            break
    eq(is_disconnected(d), True)
    wait_until(lambda: logged(d, 'after three crashes in quick succession'), 100, 'the log line')
    eq(logged(d, TOOK_OVER) >= 2, True, d.log_tail())
    d.start()
    eq((d.mnt / 'f').read_text(), 'content')


@test
def a_successor_that_dies_leaves_the_mount_to_the_next(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')
    reader = os.open(d.mnt / 'f', os.O_RDONLY)
    d.crash()
    done = d.try_start(env=dict(os.environ, COTERIE_FAILPOINTS='recover.kill=EIO@1'))
    eq(done.returncode, 1, done.stderr)
    d.start()
    eq(os.read(reader, 9), b'content')


@test
def a_mount_that_does_not_fit_is_replaced(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')
    for options, reason, names in ((['--exec=no'], 'the option exec has changed', ['f']),
                                   (['--exec=no', '--db', t.dir / 'other.db'],
                                    'the database has been replaced', [])):
        held = os.open(d.mnt, os.O_PATH)
        d.crash()
        d.start(*options)
        eq((logged(d, reason), os.listdir(d.mnt)), (1, names), d.log_tail())
        fails(errno.ENOTCONN, os.fstatvfs, held)
    held = os.open(d.mnt, os.O_PATH)
    d.crash()
    run('umount', '--lazy', d.mnt)
    d.start('--exec=no', '--db', t.dir / 'other.db')
    eq((logged(d, 'it is not at the mount point'), logged(d, TOOK_OVER)), (1, 0), d.log_tail())
    fails(errno.ENOTCONN, os.fstatvfs, held)


@test
def a_daemon_with_another_run_directory_mounts_anew(t):
    d = t.daemon(options=PATIENT)
    other = t.daemon('other', start=False, db=d.db, mnt=d.mnt)
    (d.mnt / 'f').write_text('content')
    d.crash()
    other.start()
    eq(((d.mnt / 'f').read_text(), logged(other, 'detached the dead mount')), ('content', 1))


@test
def the_mount_helper_takes_over_too(t):
    d = t.daemon(options=PATIENT)
    (d.mnt / 'f').write_text('content')
    reader = os.open(d.mnt / 'f', os.O_RDONLY)
    d.crash()
    run(BIN / 'mount.coterie', d.db, d.mnt, '-o',
        'standalone,run_dir=%s,log_file=%s' % (d.run_dir, d.log))
    d.pid = d.read_pid()
    eq((os.read(reader, 9), logged(d, TOOK_OVER)), (b'content', 1))


@test
def unmounting_ends_the_wait(t):
    d = t.daemon(options=PATIENT)
    with open('/proc/%d/task/%d/children' % (d.pid, sorted(
            map(int, os.listdir('/proc/%d/task' % d.pid)))[1])) as f:
        guardian = int(f.read())
    d.crash()
    run('umount', d.mnt)
    wait_until(lambda: process_state(guardian) is None, 100, 'end of the guardian')
