"""Stopping and dying: what SIGTERM promises, what kill -9 must not lose, and starts under odd circumstances."""
import ctypes
import errno
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from daemon import BIN, wait_until
from harness import Skip, at_most, eq, fails, group_options, test, volume
from machine import need_program, run
from model_worker import Worker
from workload import difference, snapshot

group_options(__name__, seconds=50, long=True)

KILLS = volume(30, 300, soak=3000)
PTRACE_SEIZE, PTRACE_INTERRUPT = 0x4206, 0x4207


@test(timeout=900)
def kill_at_any_moment_loses_nothing(t):
    t.on_coterie()
    d = t.daemon()
    rng = random.Random(20)
    workers = [Worker(t, d.mnt, i) for i in range(2)]
    d.sync()
    for kill in range(KILLS):
        for w in workers:
            w.start(kill)
        time.sleep(rng.uniform(0.005, 0.08))
        if rng.random() < 0.15:
            subprocess.Popen([os.environ.get('COTERIE_BIN', '') + '/coterie', '--run-dir', d.run_dir, 'sync', '--checkpoint'],
                             stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            time.sleep(rng.uniform(0, 0.02))
        d.kill()
        for w in workers:
            w.wait()
        d.start()
        for w in workers:
            try:
                w.check()
            except AssertionError as e:
                raise AssertionError('kill %d, worker %d: %s' % (kill, w.index, e)) from None
    t.note('%d kills, %d operations' % (KILLS, sum(w.operations for w in workers)))
    d.stop()
    eq(d.check().returncode, 0, 'coterie check after all kills')


# A stop waits for none of these: longer than it may take on any machine.
SLOW_TIMERS = ['--gather-time', '60s', '--commit-interval', '10min']
STOP_MAX = 50


@test
def truncate_by_path_survives_a_kill_while_the_file_is_open(t):
    d = t.daemon(options=SLOW_TIMERS)
    holders, sizes = [], {}
    for size in (0, 3):
        for name, redirect in (('reader', '<'), ('writer', '>>')):
            path = d.mnt / ('%s%d' % (name, size))
            path.write_bytes(b'content')
            holders.append(subprocess.Popen(['sh', '-c', 'exec 3%s"$0"; echo; read x' % redirect, path], stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE))
            holders[-1].stdout.readline()
            sizes[path] = size
    own = d.mnt / 'own'
    own.write_bytes(b'content')
    os.write(os.open(own, os.O_WRONLY), b'more')
    sizes[own] = 0
    for path, size in sizes.items():
        os.truncate(path, size)
    rewritten = d.mnt / 'rewritten'
    rewritten.write_bytes(b'content')
    os.open(rewritten, os.O_WRONLY | os.O_TRUNC)
    sizes[rewritten] = 7  # O_TRUNC waits for the new content
    d.kill()
    for holder in holders:
        holder.communicate()
    d.start()
    eq({path.name: path.stat().st_size for path in sizes}, {path.name: size for path, size in sizes.items()})


@test
def term_commits_unmounts_and_ends(t):
    d = t.daemon(options=SLOW_TIMERS)
    (d.mnt / 'f').write_bytes(b'x' * 100000)
    fd = os.open(d.mnt / 'open', os.O_CREAT | os.O_WRONLY)
    os.write(fd, b'gathered, never closed')
    worst = 0
    for _ in range(5):
        took = d.stop(STOP_MAX)
        worst = max(worst, took)
        eq(os.listdir(d.mnt), [], 'mount point after the stop')
        eq([p.name for p in d.run_dir.glob('*')] if d.run_dir.exists() else [], [] if fd is None else ['incomplete-files'],
           'run directory after the stop')
        d.start()
        eq((d.mnt / 'f').stat().st_size, 100000)
        eq((d.mnt / 'open').read_bytes(), b'gathered, never closed')
        if fd is not None:
            try:
                os.close(fd)
            except OSError:
                pass
            fd = None
            (d.mnt / 'open').write_bytes(b'gathered, never closed')
    t.note('slowest of 5 stops: %.0f ms' % (worst * 1000))


@test
def busy_writers_do_not_hold_up_a_stop(t):
    d = t.daemon(options=SLOW_TIMERS)
    loop = 'while :; do echo x > "$0/$1/f" && mv "$0/$1/f" "$0/$1/g"; done'
    for i in range(4):
        (d.mnt / ('w%d' % i)).mkdir()
    writers = [subprocess.Popen(['sh', '-c', loop, d.mnt, 'w%d' % i], stderr=subprocess.DEVNULL) for i in range(4)]
    worst = 0
    for _ in range(3):
        begun = d.status()['sequence']
        wait_until(lambda: d.status()['sequence'] > begun + 50, 100, 'writers at work')
        worst = max(worst, d.stop(STOP_MAX))
        d.start()
    for w in writers:
        w.kill()
        w.wait()
    t.note('slowest of 3 stops under load: %.0f ms' % (worst * 1000))


@test
def exit_status_of_a_stop_is_zero(t):
    d = t.daemon(start=False)
    process = subprocess.Popen(d.command('-f'), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    wait_until(lambda: os.path.ismount(d.mnt), 100, 'the mount')
    (d.mnt / 'f').write_text('content')
    process.send_signal(signal.SIGTERM)
    eq(process.wait(100), 0)
    eq(os.path.ismount(d.mnt), False)


@test
def stop_while_a_process_sits_in_the_mount(t):
    d = t.daemon()
    (d.mnt / 'd').mkdir()
    sitter = subprocess.Popen(['sleep', '1000'], cwd=d.mnt / 'd')
    d.stop()
    eq(os.listdir(d.mnt), [])
    sitter.kill()
    sitter.wait()
    d.start()
    eq(os.listdir(d.mnt), ['d'])


@test
def start_over_a_dead_mount(t):
    d = t.daemon()
    (d.mnt / 'd').mkdir()
    (d.mnt / 'd' / 'f').write_text('content')
    sitter = subprocess.Popen(['sleep', '1000'], cwd=d.mnt / 'd')
    d.kill()
    try:
        os.statvfs(d.mnt)  # stat may be answered from the kernel's cache
        raise AssertionError('the mount is not dead')
    except OSError:
        pass
    d.start()
    eq((d.mnt / 'd' / 'f').read_text(), 'content')
    with open('/proc/mounts') as f:
        eq(sum(line.split()[1] == str(d.mnt) for line in f), 1, 'mounts on the mount point')
    sitter.kill()
    sitter.wait()


def guardians(d):
    """The processes that call themselves the guardian of this mount."""
    found = []
    for pid in filter(str.isdigit, os.listdir('/proc')):
        try:
            with open('/proc/%s/cmdline' % pid, 'rb') as f:
                title = f.read().split(b'\0')[0].decode()
        except OSError:
            continue
        if title.startswith('coteried: guardian of ') and str(d.mnt).startswith(title[22:]):
            found.append(int(pid))
    return found


def guardian_ends(d):
    wait_until(lambda: not guardians(d), 100, 'end of the guardian')


@test
def guardian_comes_and_goes_with_its_daemon(t):
    d = t.daemon()
    guardian, = guardians(d)
    eq(os.getsid(guardian) != os.getsid(d.pid), True, 'a session of its own')
    with open('/proc/%d/status' % guardian) as f:
        resident = int(next(line.split()[1] for line in f if line.startswith('RssAnon')))
    t.note('the guardian has %d KiB of its own' % resident)
    at_most(resident, 2048, 'KiB')
    held = sorted(os.readlink('/proc/%d/fd/%s' % (guardian, fd)).split(':')[0] for fd in os.listdir('/proc/%d/fd' % guardian))
    eq([x for x in held if x not in ('/dev/null', 'pipe', 'socket', '/dev/fuse', '/memfd', str(d.log)) and not x.endswith('/abort')], [], 'descriptors')
    os.killpg(os.getpgid(d.pid), signal.SIGHUP)
    os.kill(guardian, signal.SIGTERM)
    (d.mnt / 'f').write_text('content')
    eq(guardians(d), [guardian])
    d.stop()
    guardian_ends(d)
    eq('is disconnected' in d.log_tail(), False)
    d.start()
    d.kill()
    guardian_ends(d)
    eq(d.log_tail().count('was killed: calls on %s wait up to' % d.mnt), 1, d.log_tail())
    d.start()
    for number in (signal.SIGSEGV, signal.SIGABRT):
        guardian, = guardians(d)
        d.crash(number)
        d.start()
        wait_until(lambda: guardian not in guardians(d), 100, 'end of the guardian')
        eq('crashed (signal %d' % number in d.log_tail(), True, d.log_tail())
    eq((d.mnt / 'f').read_text(), 'content')


@test
def failed_start_leaves_no_guardian(t):
    d = t.daemon(start=False)
    d.db.write_text('this is no database')
    eq(d.try_start().returncode, 1)
    guardian_ends(d)


@test
def dead_mount_stays_until_the_new_one_is_at_hand(t):
    """In an empty directory programs would find no configuration, and might write one that the next mount hides."""
    d = t.daemon()
    (d.mnt / 'f').write_text('content')
    d.kill()
    guardian_ends(d)
    done = d.try_start('--db', t.dir / 'no-such-directory' / 'tree.db')
    eq((done.returncode, 'no-such-directory' in done.stderr), (1, True), done.stderr)
    fails(errno.ENOTCONN, (d.mnt / 'other').write_text, 'x')
    d.start()
    eq(os.listdir(d.mnt), ['f'])
    d.stop()
    eq(os.listdir(d.mnt), [], 'below the mount')


@test
def a_sealed_mount_point_takes_no_writes(t):
    d = t.daemon()

    def coteried(option):
        return subprocess.run([BIN / 'coteried', option, d.mnt], capture_output=True, text=True)

    d.stop()
    d.mnt.chmod(0o755)
    need_program('chattr')
    if subprocess.run(['sh', '-c', 'chattr +i "$0" && chattr -i "$0"', d.mnt]).returncode != 0:
        raise Skip('needs a filesystem with the immutable flag')
    try:
        d.start()
        eq(coteried('--seal').returncode, 0)
        (d.mnt / 'f').touch()
        d.stop()
        fails(errno.EPERM, (d.mnt / 'lost').touch)
        d.start()
    finally:
        eq(coteried('--unseal').returncode, 0)
    d.stop()
    (d.mnt / 'hidden').touch()
    assert 'not empty' in coteried('--seal').stderr
    (d.mnt / 'hidden').unlink()


@test
def dead_mount_can_be_detached(t):
    d = t.daemon(options=['--dead-mount', 'detach'])
    (d.mnt / 'f').write_text('content')
    d.kill()
    guardian_ends(d)
    eq(os.listdir(d.mnt), [], 'below the mount')
    d.start()
    eq((d.mnt / 'f').read_text(), 'content')


@test
def hanging_is_reported_and_may_be_ended(t):
    d = t.daemon(options=['--hang-report', '300ms'])
    d.signal(signal.SIGSTOP)
    wait_until(lambda: 'is stopped: it received SIGSTOP' in d.log_tail(), 100, 'a line in the log')
    d.signal(signal.SIGCONT)
    wait_until(lambda: 'resumed after' in d.log_tail(), 100, 'another one')
    time.sleep(1)
    eq(d.log_tail().count('is stopped'), 1, d.log_tail())
    d.stop()
    d.options = ['--hang-report', '300ms', '--hang-kill', '8s']  # longer than any machine lets it wait
    d.start()
    (d.mnt / 'f').write_text('content')
    d.expect_alive = False
    d.signal(signal.SIGSTOP)
    d.wait_gone()
    eq('has hung for too long; killing it' in d.log_tail(), True, d.log_tail())
    eq('SIGABRT' in (d.run_dir / 'trace.txt').read_text(), True)
    d.start()
    eq((d.mnt / 'f').read_text(), 'content')


@test
def a_hang_is_ended_without_the_guardian(t):
    d = t.daemon(options=['--hang-kill', '8s'])
    (d.mnt / 'f').write_text('content')
    guardian, = guardians(d)
    os.kill(guardian, signal.SIGKILL)
    wait_until(lambda: 'guardian process has exited' in d.log_tail(), 100, 'a line in the log')
    d.expect_alive = False
    for request in PTRACE_SEIZE, PTRACE_INTERRUPT:  # stops the main thread, and no other
        eq(ctypes.CDLL(None).ptrace(request, d.pid, None, None), 0)
    wait_until(lambda: os.WIFSIGNALED(os.waitpid(d.pid, os.WNOHANG)[1]), 100, 'the abort')
    eq('SIGABRT' in (d.run_dir / 'trace.txt').read_text(), True)
    d.start()
    eq((d.mnt / 'f').read_text(), 'content')


def datagrams(s):
    got = []
    while True:
        try:
            got += s.recv(4096).decode().splitlines()
        except BlockingIOError:
            return got


@test
def service_watchdog_is_switched_off(t):
    d = t.daemon(start=False)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as s:
        s.bind(str(t.dir / 'notify'))
        env = dict(os.environ, NOTIFY_SOCKET=str(t.dir / 'notify'), WATCHDOG_USEC='800000')
        eq(d.try_start(env=env).returncode, 0)
        said = datagrams(s)
        eq('WATCHDOG_USEC=0' in said[:said.index('READY=1')], True, said)
        d.stop()
        eq('STOPPING=1' in datagrams(s), True)


@test
def start_over_files(t):
    d = t.daemon(start=False)
    for name in ('one', 'two'):
        (d.mnt / name).write_text('below')
    done = d.try_start()
    eq(done.returncode, 0, done.stderr)
    said = done.stderr + d.log_tail()
    eq(('one' in said, 'two' in said), (True, True), 'names in the warning: %r' % said)
    eq(os.listdir(d.mnt), [])
    d.stop()
    eq(sorted(os.listdir(d.mnt)), ['one', 'two'])


@test
def start_without_a_host_name_that_resolves(t):
    d = t.daemon(start=False)
    need_program('unshare')
    script = 'hostname no-such-host-anywhere 2>/dev/null || echo no-such-host-anywhere >/proc/sys/kernel/hostname; exec "$@"'
    done = subprocess.run(['unshare', '--uts', 'sh', '-c', script, 'sh', *d.command()], capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=100)
    eq((done.returncode, done.stderr), (0, ''))
    d.pid, d.expect_alive = d.read_pid(), True
    eq(os.listdir(d.mnt), [])


@test
def start_without_any_network(t):
    d = t.daemon(start=False)
    done = subprocess.run(['unshare', '--net', *d.command()], capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=100)
    eq((done.returncode, done.stderr), (0, ''))
    d.pid, d.expect_alive = d.read_pid(), True
    (d.mnt / 'f').write_text('x')
    d.sync()


@test(timeout=120)
def start_is_quick(t):
    d = t.daemon()
    for i in range(100):
        (d.mnt / ('d%02d' % i)).mkdir()
        for j in range(100):
            (d.mnt / ('d%02d' % i) / ('file%02d' % j)).write_text('content of file %d in directory %d\n' % (j, i) * 8)
    d.stop()
    best = 1e9
    for _ in range(5):
        began = time.monotonic()
        d.start()
        (d.mnt / 'd50' / 'file50').read_text()
        best = min(best, time.monotonic() - began)
        d.stop()
    t.note('start to first read with 10,000 files: %.0f ms (best of 5)' % (best * 1000))
    at_most(best, 30, 'seconds from start to first read')  # a time: reported, bounded only against the absurd


@test
def second_daemon_on_the_same_database(t):
    d = t.daemon()
    (d.mnt / 'f').write_text('first')
    other = t.daemon('other', start=False, db=d.db)
    done = other.try_start()
    eq(done.returncode, 1, 'exit status of the second daemon')
    eq(done.stderr.count('\n'), 1, 'lines of %r' % done.stderr)
    eq(os.path.ismount(other.mnt), False)
    eq((d.mnt / 'f').read_text(), 'first')
    (d.mnt / 'f').write_text('still writable')
    d.stop()
    other.start()
    eq((other.mnt / 'f').read_text(), 'still writable')


@test
def second_daemon_on_the_same_run_directory(t):
    d = t.daemon()
    other = t.daemon('other', start=False)
    other.run_dir = d.run_dir
    done = other.try_start()
    eq(done.returncode, 1, 'exit status of the second daemon: %s' % done.stderr)
    eq(os.path.ismount(other.mnt), False)
    eq(d.status()['mode'] != '', True)


@test
def copied_database_files_are_a_backup(t):
    """After a clean stop the database is all there is: copied elsewhere, it mounts with the same content."""
    d = t.daemon()
    (d.mnt / 'small').write_text('s')
    (d.mnt / 'large').write_bytes(os.urandom(500000))
    wanted = snapshot(d.mnt)
    d.stop()
    other = t.daemon('other', start=False)
    for path in d.db.parent.glob(d.db.name + '*'):
        shutil.copy(path, other.db.parent / path.name)
    other.start()
    eq(difference(snapshot(other.mnt), wanted), '')


@test
def plain_sqlite_reads_the_home(t):
    need_program('sqlite3')
    d = t.daemon()
    (d.mnt / 'a name to find').write_text('text to find')
    d.stop()
    dump = run('sqlite3', d.db, '.dump').stdout
    eq('a name to find' in dump, True, 'the name in a dump of the database')


@test
def plain_sqlite_reads_small_files_wherever_they_are(t):
    """With the query that internals/format.md shows."""
    need_program('sqlite3', 'zstd')
    query = re.search(r'SELECT form, writefile.*?;', (Path(__file__).parents[2] / 'docs/internals/format.md').read_text(), re.S)[0]
    d = t.daemon()
    generator = random.Random(1)
    files = {}
    for i, size in enumerate((1, 100, 1023, 1024, 3000, 4095) * 10):
        files['random%d' % i] = generator.randbytes(size)
        files['text%d' % i] = generator.randbytes(size).hex().encode()[:size]
    for name, data in files.items():
        (d.mnt / name).write_bytes(data)
    d.stop()
    smallest = run('sqlite3', d.db, 'SELECT min(size) FROM inodes JOIN contents USING (ino) WHERE data IS NULL').stdout
    eq(int(smallest), 1024, 'the smallest file outside the database')
    out = t.dir / 'out'
    query = query.replace('tree.db', str(d.db)).replace("'out'", "'%s'" % out)
    for name, data in list(files.items())[::5]:
        form = run('sqlite3', d.db, query.replace('example', name)).stdout.split('|')[0]
        eq(subprocess.check_output(['zstd', '-dc', out]) if form == '1' else out.read_bytes(), data, name)
