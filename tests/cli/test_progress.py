"""What commands show while they last, on a terminal: nothing for a second, then one line; nothing in a file or with --json."""
import io
import os
import re
import shutil
import signal
import subprocess
import tarfile
import time

from daemon import BIN, preloading, wait_until
from harness import at_least, eq, group_options, test
from terminals import Terminal

group_options(__name__, labels=['asan-nightly'])

SLOW = 'libslowread.so'


class Command:
    """A command with a terminal as its standard error; what it printed there is in .seen, its standard output in .out."""

    def __init__(self, *argv, columns=120, slow_us=None, stdin=subprocess.DEVNULL):
        env = {**os.environ, **preloading(SLOW), 'SLOWREAD_US': str(slow_us)} if slow_us else None
        self.terminal = Terminal(columns)
        self.process = self.terminal.start([str(BIN / 'coterie'), *map(str, argv)], stdin=stdin, stdout=subprocess.PIPE, env=env)
        self.seen = ''

    def read(self):
        self.seen = self.terminal.read_available().decode(errors='replace')
        return self.seen

    def wait_for(self, pattern):
        try:
            return wait_until(lambda: re.search(pattern, self.read()), 100, pattern)
        except AssertionError:
            raise AssertionError('%s: not in %r' % (pattern, self.seen[-500:])) from None

    def end(self):
        wait_until(lambda: self.read() and False or self.process.poll() is not None, 100, 'the end of the command')
        self.out = self.process.stdout.read().decode()
        self.process.stdout.close()
        self.read()
        self.terminal.close()
        return self.process.returncode


def lines(seen):
    return [line.replace('\x1b[K', '') for line in seen.split('\r') if line.replace('\x1b[K', '')]


def database(t, files):
    d = t.daemon()
    for i in range(files):
        (d.mnt / str(i)).write_bytes(bytes([i % 256]) * 3000)
    d.coterie('sync', '--checkpoint')
    d.stop()
    return d


@test
def check_has_a_bar(t):
    d = database(t, 400)
    pages = d.db.stat().st_size // 4096
    done = Command('check', d.db, slow_us=3000000 // pages)
    eq(done.end(), 0, done.seen)
    eq('no errors' in done.out, True, done.out)
    bars = [m for m in (re.fullmatch(r"check: ([a-zA-Z' ]+) \((\d) of 6\) \[(#*)(\.*)\] +(\d+)%, (\d+) s", line) for line in lines(done.seen)) if m]
    at_least(len(bars), 5, done.seen)
    steps = [int(m[2]) for m in bars]
    eq(steps, sorted(steps), done.seen)
    for m in bars:
        eq((len(m[3] + m[4]), len(m[3]), int(m[6]) >= 1), (20, int(m[5]) * 20 // 100, True), m[0]) if int(m[5]) % 5 else None
    for step in set(steps):
        shares = [int(m[5]) for m in bars if int(m[2]) == step]
        eq(shares, sorted(shares), step)
    at_least(len({m[5] for m in bars}), 3, 'it moves')
    eq(done.seen.endswith('\r\x1b[K'), True, 'it is taken away')


@test
def nothing_in_a_file_or_beside_json(t):
    d = database(t, 20)
    done = Command('check', d.db, '--json', slow_us=100000)
    eq((done.end(), done.seen), (0, ''))
    env = {**os.environ, **preloading(SLOW), 'SLOWREAD_US': '100000'}
    done = subprocess.run([str(BIN / 'coterie'), 'check', str(d.db)], capture_output=True, env=env)
    eq((done.returncode, done.stderr), (0, b''))

    def within_a_second():
        began = time.monotonic()
        done = Command('check', d.db)
        code = done.end()
        return time.monotonic() - began < 1 and (code, done.seen)
    eq(wait_until(within_a_second, 100, 'a check that is too short for a progress bar'), (0, ''))


@test
def a_narrow_terminal(t):
    d = database(t, 20)
    done = Command('check', d.db, slow_us=200000, columns=30)
    eq(done.end(), 0)
    eq({len(line) <= 29 for line in lines(done.seen)}, {True}, done.seen)


@test
def sync_and_others_of_a_daemon_that_does_not_answer(t):
    d = t.daemon()
    d.freeze()
    patient = ['--run-dir', d.run_dir, '--timeout', '1000']
    sync = Command(*patient, 'sync')
    home = Command(*patient, 'sync', '--checkpoint')
    get = Command(*patient, 'get', 'sync_level')
    doctor = Command(*patient, 'doctor')
    stop = Command(*patient, 'stop')
    sync.wait_for(r'sync: flushing to disk, \d+ s; the daemon is not responding')
    home.wait_for(r'sync: checkpointing, \d+ s; the daemon is not responding')
    get.wait_for(r'get: waiting for the daemon, \d+ s')
    doctor.wait_for(r'doctor: waiting for the daemon, \d+ s')
    stop.wait_for(r'stop: waiting for the daemon to exit, \d+ s')
    d.expect_alive = False
    d.signal(signal.SIGCONT)
    for done in (sync, home, get, stop):
        eq((done.process.args[5], done.end() in (0, 3)), (done.process.args[5], True), done.seen)
    doctor.end()
    # The line is wiped; if `stop` came first, that is told behind it.
    eq(bool(re.search(r'\r\x1b\[K(coterie get: the daemon closed the connection.*\n)?\Z', get.seen)), True, get.seen)


@test
def sync_says_what_is_left(t):
    """The disk takes nothing for a while."""
    image = t.image('volume', 1 << 28)
    d = t.daemon(db=os.path.join(str(image.directory), 'tree.db'), options=['--commit-interval', '1h'])
    (d.mnt / 'a').write_text('x')
    subprocess.run(['fsfreeze', '-f', str(image.directory)], check=True)
    writer = subprocess.Popen(['sh', '-c', 'echo y > %s/b' % d.mnt])
    try:
        sync = Command('--run-dir', d.run_dir, 'sync')
        sync.wait_for(r'sync: flushing to disk, \d+ s; [2-5] operations are not on disk yet')
    finally:
        subprocess.run(['fsfreeze', '-u', str(image.directory)], check=True)
    eq((sync.end(), writer.wait()), (0, 0), sync.seen)


@test
def lock_says_who_has_it(t):
    d = t.daemon()
    odd = t.dir / '\x1b[5mcat'  # what a program is called is its user's affair, what a terminal does is not
    odd.symlink_to(shutil.which('cat'))
    holder = subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'lock', 'name', '--', str(odd)], stdin=subprocess.PIPE)
    wait_until(lambda: 'name' in d.ask('locks'), 100, 'the lease')
    waiter = Command('--run-dir', d.run_dir, 'lock', 'name', '--wait', '--', 'echo', 'mine')
    waiter.wait_for(r'lock: waiting for the lease, \d+ s; held by \S+ \(process %d, "\\x1b\[5mcat"\) for \d+ s' % holder.pid)
    holder.stdin.close()
    eq((holder.wait(), waiter.end(), waiter.out), (0, 0, 'mine\n'))
    eq(waiter.seen.endswith('\r\x1b[K'), True, waiter.seen)


@test
def load_from_a_pipe(t):
    """How much there will be is not known; and a problem has a line of its own."""
    d = t.daemon()
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode='w') as tar:
        for name, size in (('first', 300000), ('too large', 17 << 20), ('last', 300000)):
            entry = tarfile.TarInfo(name)
            entry.size = size
            tar.addfile(entry, io.BytesIO(bytes(size)))
    data = archive.getvalue()
    load = Command('--run-dir', d.run_dir, 'load', stdin=subprocess.PIPE)
    load.process.stdin.write(data[:200000])
    load.process.stdin.flush()
    load.wait_for(r'load: unpacking, \d+ s, \d+\.\d KiB')
    load.process.stdin.write(data[200000:])
    load.process.stdin.flush()
    load.wait_for(r'\r\x1b\[Kcoterie load: "too large": Write failed: File too large\r\n')
    load.process.stdin.close()
    eq(load.end(), 1, load.seen)
    eq((d.mnt / 'last').stat().st_size, 300000)
    eq(re.search(r'(\n|\r\x1b\[K)coterie load: 1 problem, see above\r\n$', load.seen) is not None, True, load.seen)
