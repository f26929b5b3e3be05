"""One coteried under test: started, asked, stopped, killed."""
import contextlib
import json
import os
import platform
import signal
import socket
import struct
import subprocess
import time
from pathlib import Path
from signal import SIGKILL

import faults
from threads import threads_of

BIN = Path(os.environ.get('COTERIE_BIN', Path(__file__).resolve().parents[2] / 'build' / 'bin'))
CONFINED = str(Path(__file__).resolve().parents[2] / 'tools/confined.sh')


def confined(command, caps=''):
    """The command, run with the capabilities of the daemon's unit. `caps` changes them, as COTERIE_CAPS does."""
    return [*(['env', 'COTERIE_CAPS=' + caps] if caps else []), CONFINED, 'daemon', *command]


def preloading(library):
    """The variables that preload a library in BIN. LD_PRELOAD cannot name a path with a space."""
    path = filter(None, (str(BIN), os.environ.get('LD_LIBRARY_PATH')))
    asan = filter(None, (os.environ.get('ASAN_OPTIONS'), 'verify_asan_link_order=0'))
    return {'LD_PRELOAD': library, 'LD_LIBRARY_PATH': ':'.join(path), 'ASAN_OPTIONS': ':'.join(asan)}


def process_state(pid, proc='/proc'):
    """The state letter of a process, None if there is none; a zombie counts as none, once its other threads are gone as well."""
    try:
        with open('%s/%d/stat' % (proc, pid)) as f:
            state = f.read().rpartition(')')[2].split()[0]
        return None if state in 'ZX' and len(os.listdir('%s/%d/task' % (proc, pid))) <= 1 else state
    except (FileNotFoundError, ProcessLookupError):
        return None


CALLS = {'x86_64': {'read': 0, 'recvfrom': 45, 'fcntl': 72, 'flock': 73}, 'aarch64': {'fcntl': 25, 'flock': 32, 'read': 63, 'recvfrom': 207}}


def waits_in(pid, *names):
    """Whether the process waits in one of these system calls."""
    try:
        with open('/proc/%d/syscall' % pid) as f:
            words = f.read().split()
    except (FileNotFoundError, ProcessLookupError):
        return False
    return words[0] in [str(CALLS[platform.machine()][name]) for name in names]


def pause(waited, least):
    """Sleeps between two tries. Many conditions start a process, so a long wait tries less often."""
    time.sleep(min(max(waited / 10, least), 0.1))


def wait_until(condition, timeout, what):
    began = time.monotonic()
    end = began + timeout
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError('%s: not within %g s' % (what, timeout))
        pause(time.monotonic() - began, 0.002)


def varint(n):
    out = b''
    while n > 127:
        out += bytes([n & 127 | 128])
        n >>= 7
    return out + bytes([n])


def read_varint(data, at):
    value = shift = 0
    while True:
        value |= (data[at] & 127) << shift
        shift += 7
        at += 1
        if data[at - 1] < 128:
            return value, at


def receive(s, n):
    data = b''
    while len(data) < n:
        piece = s.recv(n - len(data))
        if not piece:
            raise ConnectionResetError('the daemon closed the control connection')
        data += piece
    return data


@contextlib.contextmanager
def mount_refused(run_dir):
    """If the daemon is dead at the end, its guardian has disconnected the mount, as for a daemon that cannot take it over."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
        kept = s.connect_ex(os.path.join(run_dir, 'keeper.sock')[:107]) == 0
        with contextlib.suppress(OSError):
            s.send(b'X\0')
        yield
        with contextlib.suppress(ConnectionError):
            while kept and s.recv(2):
                pass


class Control:
    """A daemon's control socket."""

    def __init__(self, run_dir):
        self.run_dir = run_dir

    def ask(self, *words, timeout=100):
        """A request over the control socket, as src/ctl/protocol.h has it; returns the body. No process is started for it: a copy of an open
        file that is closed there would end the gathering of writes."""
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(timeout)
            s.connect(str(self.run_dir / 'control.sock'))
            body = b'\x01\x01' + varint(len(words)) + b''.join(varint(len(w)) + w for w in map(str.encode, words))
            s.sendall(struct.pack('<I', len(body)) + body)
            while True:
                answer = receive(s, struct.unpack('<I', receive(s, 4))[0])
                if answer[1] == 3:
                    break
        length, at = read_varint(answer, 3)
        if answer[2] != 0:
            raise AssertionError('%s: status %d: %s' % (' '.join(words), answer[2], answer[at:at + length].decode(errors='replace')))
        return answer[at + length:].decode()

    def status(self):
        return json.loads(self.ask('status'))


class Daemon(Control):
    """Database, run directory and mount point are made below `base`, unless told otherwise."""

    def __init__(self, base, db=None, mnt=None, level=None, options=(), caps=''):
        self.base = Path(base)
        self.mnt = Path(mnt) if mnt else self.base / 'mnt'
        self.db = Path(db) if db else self.base / 'db' / 'tree.db'
        super().__init__(self.base / 'run')
        self.log = self.base / 'coteried.log'
        self.level, self.options, self.caps = level, list(options), caps
        self.expect_alive = False
        self.pid = None
        for directory in (self.base, self.mnt, self.db.parent):
            directory.mkdir(parents=True, exist_ok=True)
        faults.watch(lambda: [self.node()])

    def node(self):
        return faults.Node(self.base.name, str(BIN / 'coterie'), str(self.run_dir), str(self.log))

    def command(self, *extra):
        argv = [str(BIN / 'coteried'), '--standalone', '--db', str(self.db), '--run-dir', str(self.run_dir), '--log-file', str(self.log)]
        if self.level:
            argv += ['--sync-level', self.level]
        return argv + self.options + [str(a) for a in extra] + [str(self.mnt)]

    def try_start(self, *extra, timeout=100, **kw):
        """Starts without expecting success; returns the finished process of the starter."""
        done = subprocess.run(confined(self.command(*extra), self.caps), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout, **kw)
        if done.returncode == 0:
            self.pid = self.read_pid()
            self.expect_alive = True
        return done

    def start(self, *extra, **kw):
        done = self.try_start(*extra, **kw)
        if done.returncode != 0:
            raise AssertionError('coteried did not start (exit %d): %s\n%s' % (done.returncode, done.stderr.strip(), self.log_tail()))
        if not os.path.ismount(self.mnt):
            raise AssertionError('coteried returned, but %s is no mount point\n%s' % (self.mnt, self.log_tail()))
        return self

    def read_pid(self):
        for path in self.run_dir.glob('*.pid'):
            return int(path.read_text())
        raise AssertionError('no pid file in %s' % self.run_dir)

    def log_tail(self, size=3000):
        try:
            return self.log.read_text(errors='replace')[-size:]
        except OSError:
            return ''

    def alive(self):
        return self.pid is not None and process_state(self.pid) is not None

    def signal(self, number):
        os.kill(self.pid, number)

    def freeze(self):
        """SIGSTOP; returns when none of its threads runs any more."""
        faults.before(self.node())
        self.signal(signal.SIGSTOP)
        wait_until(lambda: self.thread_states() == {'T'}, 100, 'stop of every thread of coteried %d' % self.pid)

    def thread_states(self):
        return {thread.state for thread in threads_of(self.pid)}

    def wait_idle(self):
        """Until every thread sleeps. Looks twice, because a thread can pass its work to one that was already looked at."""
        wait_until(lambda: self.thread_states() == self.thread_states() == {'S'}, 100, 'idle coteried %d' % self.pid)

    def wait_gone(self, timeout=100):
        wait_until(lambda: not self.alive(), timeout, 'end of coteried %d' % self.pid)

    def stop(self, timeout=100):
        """SIGTERM; returns the seconds until the process was gone."""
        faults.before(self.node(), orderly=True)
        self.expect_alive = False
        began = time.monotonic()
        self.signal(signal.SIGTERM)
        self.wait_gone(timeout)
        took = time.monotonic() - began
        if os.path.ismount(self.mnt):
            raise AssertionError('coteried ended, but %s is still mounted' % self.mnt)
        return took

    def kill(self):
        """kill -9, and no daemon takes over: the dead mount stays for the next start to clear away."""
        faults.before(self.node())
        with mount_refused(self.run_dir):
            self.end_with(SIGKILL)

    def crash(self, number=SIGKILL):
        """The guardian keeps the mount for the next start."""
        faults.before(self.node())
        self.end_with(number)

    def end_with(self, number):
        self.expect_alive = False
        self.signal(number)
        self.wait_gone()

    def detach(self):
        subprocess.run(['umount', '-l', str(self.mnt)], stdin=subprocess.DEVNULL, capture_output=True)

    def coterie(self, *argv, check=True, timeout=100):
        faults.before_command(self.node(), argv)
        done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(self.run_dir), *map(str, argv)], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=timeout)
        if check and done.returncode != 0:
            raise AssertionError('coterie %s: exit %d: %s' % (' '.join(map(str, argv)), done.returncode, (done.stderr + done.stdout).strip()))
        return done

    def counters(self):
        return self.status()['counters']

    def sync(self, checkpoint=False):
        self.ask('sync', *(['checkpoint'] if checkpoint else []))

    def check(self):
        """`coterie check` of the database; the daemon must be down."""
        return self.coterie('check', self.db, check=False)


class Meter:
    """Counters between two moments: with Meter(daemon) as m: …; m['fuse_write_calls']."""

    def __init__(self, daemon):
        self.daemon = daemon

    def __enter__(self):
        self.before = self.daemon.counters()
        return self

    def __exit__(self, kind, *_):
        if kind is None:
            after = self.daemon.counters()
            self.values = {name: after[name] - self.before.get(name, 0) for name in after}

    def __getitem__(self, name):
        return self.values[name]
