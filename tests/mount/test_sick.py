"""A stalled disk, a hung thread or a kill at a bad moment does not cost the mount."""
import contextlib
import ctypes
import os
import signal
import socket
import subprocess
import time
from pathlib import Path

import stalled
from daemon import BIN, process_state, wait_until
from harness import eq, group_options, test, volume
from machine import Skip, run
from test_crash import datagrams, guardians
from test_takeover import PATIENT, QUICK_S, TOOK_OVER, crash_and_start, is_disconnected, logged
from threads import threads_of

group_options(__name__, labels=['asan-nightly'], long=True)

STRICT = ['--hang-report', '400ms', '--hang-kill', '2s']
KILLED = 'has hung for too long'
PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 0x4206, 0x4207, 0x40000000


@contextlib.contextmanager
def manager(t, d):
    """Starts the daemon under a mock service manager, and yields its socket."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as s:
        s.bind(str(t.dir / 'notify'))
        d.start(env=dict(os.environ, NOTIFY_SOCKET=str(t.dir / 'notify')))
        yield s


def on_own_disk(t, **kw):
    disk = t.image(size=256 << 20)
    return disk, t.daemon(db=Path(disk.directory) / 'tree.db', **kw)


def held_file(d):
    (d.mnt / 'held').write_text('content')
    return os.open(d.mnt / 'held', os.O_RDONLY | os.O_DIRECT)


def command(d, *words):
    return subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, *words],
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def threads(d, name):
    """A new thread has its name only once it has run."""
    return [thread.id for thread in threads_of(d.pid) if thread.name == name]


def through_a_freeze(t, seconds, options, *commands):
    disk, d = on_own_disk(t, options=STRICT + options)
    stalled.prepare(d.mnt)
    with disk.frozen():
        waiting = [command(d, *words) for words in commands]
        time.sleep(0.3)
        writers = stalled.start_writers(d.mnt)
        stalled.keep_reading(d.mnt, seconds, lambda: (d.status(), d.ask('metrics')))
        eq({writer.poll() for writer in writers}, {None})
    eq({process.wait() for process in writers + waiting}, {0})
    eq((logged(d, 'hangs'), (d.mnt / 'written/0').stat().st_size), (0, stalled.SIZE), d.log_tail())
    d.stop()
    eq(d.check().returncode, 0)


@test(timeout=volume(100, 500))
def reads_go_on_beside_blocked_writers(t):
    through_a_freeze(t, volume(2, 300), [])


@test
def reads_go_on_beside_a_blocked_checkpoint_and_scrub(t):
    through_a_freeze(t, 2, ['--sync-level=file', '--threads=1'],
                     ['sync', '--checkpoint'], ['scrub'])


@test
def a_transaction_that_waits_for_the_disk_is_read_whole(t):
    disk, d = on_own_disk(t, options=['--sync-level=file'])
    source, tree = t.dir / 'source', d.mnt / 'conf'
    source.mkdir()
    for name in ('first', 'second', 'removed'):
        (source / name).write_text('old')
    d.coterie('apply', source, '--to', tree)
    eq({path.read_text() for path in tree.iterdir()}, {'old'})
    (source / 'removed').rename(source / 'created')
    for path in source.iterdir():
        path.write_text('new')
    with disk.frozen():
        applying = command(d, 'apply', source, '--to', tree, '--delete')
        wait_until(lambda: (tree / 'first').read_text() == 'new', 60, 'the new file')
        eq({path.name: path.read_text() for path in tree.iterdir()},
           {'first': 'new', 'second': 'new', 'created': 'new'})
        eq(((tree / 'removed').exists(), applying.poll()), (False, None))
    eq(applying.wait(), 0)


@test
def blocked_commands_leave_the_control_socket_free(t):
    (t.dir / 'source').mkdir()
    (t.dir / 'source/large').write_bytes(os.urandom(6 << 20))
    through_a_freeze(t, 1, [], ['apply', t.dir / 'source'], ['set', 'locks_max=999'])


@test
def the_manager_hears_of_a_daemon_that_waits_for_its_disk(t):
    disk, d = on_own_disk(t, start=False)

    def expect(prefix):
        for _ in range(8):
            wait_until(lambda: any(m.startswith(prefix) for m in datagrams(s)), 30, prefix)

    with manager(t, d) as s:
        (d.mnt / 'new').mkdir()
        with disk.frozen():
            d.expect_alive = False
            d.signal(signal.SIGTERM)
            expect('EXTEND_TIMEOUT_USEC=')
    d.wait_gone()
    eq(d.check().returncode, 0)


def seize(stopped):
    for thread in stopped:
        for request in PTRACE_SEIZE, PTRACE_INTERRUPT:
            eq(ctypes.CDLL(None).ptrace(request, thread, None, None), 0)
        os.waitpid(thread, WAIT_ALL)


@test
def a_hung_daemon_that_ignores_the_abort_is_killed(t):
    d = t.daemon(options=STRICT + PATIENT)
    held = held_file(d)
    d.wait_idle()
    others = [thread.id for thread in threads_of(d.pid) if thread.id != d.pid]
    seize(others + [d.pid])
    for thread in others + [d.pid]:
        eq(os.waitpid(thread, WAIT_ALL)[1], signal.SIGKILL)
    d.start()
    eq((logged(d, KILLED), os.read(held, 9)), (1, b'content'))


@test
def hung_threads_are_noticed(t):
    for name, part in ('fuse', 'request handling'), ('engine', 'engine'):
        d = t.daemon(name, options=STRICT + PATIENT)
        d.wait_idle()
        stopped = threads(d, name)
        seize(stopped)
        caller = subprocess.Popen(['stat', '-f', d.mnt], stdout=subprocess.DEVNULL)
        for thread in stopped:
            eq(os.WTERMSIG(os.waitpid(thread, WAIT_ALL)[1]), signal.SIGABRT)
        d.start()
        eq((logged(d, 'its %s has made no progress' % part), caller.wait()), (1, 0), d.log_tail())


@test
def a_pause_of_the_whole_machine_is_no_hang(t):
    d = t.daemon(options=STRICT)
    d.wait_idle()
    link, = threads(d, 'guardian-link')
    guardian = int(Path('/proc/%d/task/%d/children' % (d.pid, link)).read_text())
    d.freeze()
    time.sleep(0.1)  # so that no heartbeat is left to be read
    os.kill(guardian, signal.SIGSTOP)
    time.sleep(2.5)
    os.kill(guardian, signal.SIGCONT)
    time.sleep(0.3)
    d.signal(signal.SIGCONT)
    d.status()
    eq(logged(d, KILLED), 0)


def has_ended(d):
    try:
        return d.thread_states() <= set('ZX')
    except (FileNotFoundError, ProcessLookupError):
        return True


def waits_for_own_mount(d):
    """The descriptors of a thread that waits for the daemon's answer, if there is one."""
    for task in Path(f'/proc/{d.pid}/task').iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (task / 'wchan').read_text() == 'request_wait_answer':
                return [os.readlink(fd) for fd in (task / 'fd').iterdir()]
    return None


@test
def a_daemon_that_is_killed_with_its_guardian_ends(t):
    """It asks its own mount for new owners: by path, or with that capability by file handle."""
    source = t.dir / 'source'
    source.mkdir()
    for i in range(500):
        (source / str(i)).write_text('content')
    for name, caps in ('path', ''), ('handle', '+dac_read_search'):
        d = t.daemon(name, start=False)
        d.caps = caps
        d.start()
        d.coterie('apply', source, '--to', d.mnt / 'app')
        guardian, = guardians(d)
        held = None
        for owner in range(1000, 1100):
            eq({path.read_text() for path in (d.mnt / 'app').iterdir()}, {'content'})
            applying = command(d, 'apply', source, '--to', d.mnt / 'app', f'--owner={owner}',
                               '--expose')
            while held is None and applying.poll() is None:
                held = waits_for_own_mount(d)
            if held is not None:
                break
            eq(applying.wait(), 0)
        if held is None:
            raise Skip('the kernel does not show where threads wait')
        os.kill(guardian, signal.SIGKILL)
        try:
            d.crash()
            wait_until(lambda: has_ended(d), 30, 'the end of all threads')
        finally:
            subprocess.run(['umount', '-f', '-l', d.mnt], check=False)
        applying.wait()
        eq('/dev/fuse' in held, False, held)


def takeover_in_a_freeze(t, blocked):
    disk, d = on_own_disk(t, options=['--dead-mount-delay', '2s'])
    held = held_file(d)
    with disk.frozen():
        if blocked:
            command(d, 'sync', '--checkpoint')
            wait_until(lambda: 'D' in map(process_state, threads(d, 'store-db')), 30,
                       'a blocked thread')
        d.signal(signal.SIGKILL)
        successor = subprocess.Popen(d.command())
        time.sleep(3)
        eq(successor.poll(), None)
    eq(successor.wait(), 0)
    d.pid = d.read_pid()
    eq((logged(d, TOOK_OVER), os.read(held, 9)), (1, b'content'), d.log_tail())


@test
def the_guardian_waits_for_a_slow_successor(t):
    takeover_in_a_freeze(t, blocked=False)


@test
def the_guardian_waits_for_a_daemon_that_cannot_exit(t):
    takeover_in_a_freeze(t, blocked=True)


@test
def the_guardian_does_not_wait_for_a_silent_successor(t):
    d = t.daemon(options=['--dead-mount-delay', '500ms'])
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
        s.connect(str(d.run_dir / 'keeper.sock'))
        s.send(b'P\0')
        d.crash()
        eq(is_disconnected(d), True)


@test
def a_kill_at_each_step_of_a_restart(t):
    steps = [('restart', n) for n in range(1, 6)] + [('resume', 1), ('commit', 1), ('commit', 2)]
    for step in steps:
        d = t.daemon('%s%d' % step, start=False, options=PATIENT)
        d.start(env=dict(os.environ, COTERIE_FAILPOINTS='%s.kill=EIO@%d' % step))
        held = held_file(d)
        restart = command(d, 'restart')
        d.wait_gone()
        d.try_start()  # refused if the standby has taken over
        restart.wait()
        eq(os.read(held, 9), b'content', step)
        d.pid = d.read_pid()
        eq(logged(d, TOOK_OVER), int(step not in (('restart', 5), ('resume', 1))), d.log_tail())
        (d.mnt / 'after').mkdir()
        os.close(held)
        d.stop()


@test
def a_takeover_keeps_what_was_set(t):
    config = t.dir / 'coterie.conf'
    config.write_text('')
    d = t.daemon(options=PATIENT + ['--config', str(config)])

    def after_a_crash():
        crash_and_start(d)
        return [d.status()[name] for name in ('sync_level', 'commit_bytes', 'commit_interval')]

    d.coterie('set', 'sync_level=file', 'commit_bytes=2M')
    config.write_text('commit_interval = 7s\n')
    for _ in range(2):
        eq(after_a_crash(), ['file', '2M', '7s'])
    d.signal(signal.SIGHUP)
    time.sleep(QUICK_S)
    wait_until(lambda: d.status()['commit_bytes'] != '2M', 30, 'the reload')
    eq(after_a_crash()[0], 'filesystem')


@test
def an_aborted_connection_is_a_failure(t):
    d = t.daemon(start=False)
    bound = t.dir / 'bound'
    bound.mkdir()
    for target, status in (d.mnt, 0), (bound, 1):
        daemon = subprocess.Popen(d.command('--foreground'))
        wait_until(lambda n=status: logged(d, 'info: mounted') > n, 100, 'the mount')
        (d.mnt / 'f').write_text('content')
        if target == bound:
            run('mount', '--bind', d.mnt, bound)
        run('umount', '--force', target)
        eq((daemon.wait(), is_disconnected(d)), (status, bool(status)), d.log_tail())
    d.start()
    eq((d.mnt / 'f').read_text(), 'content')


@test
def the_control_group_may_appear_later(t):
    groups = t.dir / 'group'
    groups.write_text('root:x:0:\n')
    run('mount', '--bind', groups, '/etc/group')
    try:
        d = t.daemon(options=['--control-group', 'latecomers'])
        d.coterie('restart')
        control = d.run_dir / 'control.sock'
        eq((control.stat().st_mode & 0o777, logged(d, 'is not known yet')), (0o600, 2))
        groups.write_text('root:x:0:\nlatecomers:x:4242:\n')
        wait_until(lambda: 'group:4242:rw-\n' in run('getfacl', '-n', control).stdout, 30,
                   'access for the group')
    finally:
        run('umount', '--lazy', '/etc/group')
