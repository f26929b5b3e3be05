"""A cluster on this machine through tools/cluster.sh, as the tests see it: nodes, their mounts, what breaks and what heals."""
import collections
import errno
import json
import os
import subprocess
import time
from pathlib import Path

import faults
from daemon import CONFINED, Control, confined, pause
from machine import need_program

ROOT = Path(__file__).resolve().parent.parent.parent
SCRIPT = ROOT / 'tools' / 'cluster.sh'
# A node's coterie, in its namespaces: exit codes as coterie(1) has them.
NO_QUORUM = 4
# All limits of time only end what hangs: on a slow machine everything may take its time.
FACTOR = float(os.environ.get('COTERIE_TIMEOUT_FACTOR', '3'))


class Running:
    """Seconds in which this machine ran: a step in which it stood still counts as ten at most, and makes nobody late."""

    def __init__(self):
        self.ran, self.last = 0, time.monotonic()

    def now(self):
        now = time.monotonic()
        self.ran, self.last = self.ran + min(now - self.last, 10), now
        return self.ran

    def sleep(self, seconds):
        until = self.now() + seconds
        while self.now() < until:
            time.sleep(max(0, min(0.1, until - self.ran)))


# quorum: 'KEY=VALUE' for corosync's quorum section; votes: quorum_votes by node; device: whether there is a quorum device;
# token_ms: corosync's token timeout, if not that of the group.
Layout = collections.namedtuple('Layout', 'count quorum votes device token_ms', defaults=((), (), False, None))
TWO_NODE = Layout(2, quorum=('two_node=1',))
TWO_AND_DEVICE = Layout(2, device=True)


def on(layout):
    """Decorates a test that needs this layout. Consecutive tests with the same one share a cluster."""
    def decorate(test):
        test.layout = layout
        return test
    return decorate


class Cluster:
    def __init__(self, directory, binaries, count=3, options=(), token_ms=3000):
        """`options`: what its daemons are always started with."""
        self.dir, self.bin, self.count, self.options, self.token_ms = Path(directory), Path(binaries).resolve(), count, options, token_ms
        self.is_up, self.preload, self.group_preload = False, '', ''
        self.layout = Layout(count)

    # --- life
    def script(self, *argv, timeout=240, check=True):
        self.announce(*argv)
        done = subprocess.run([str(SCRIPT), '--dir', str(self.dir), *map(str, argv)], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=timeout * FACTOR,
                              env=dict(os.environ, COTERIE_BIN=str(self.bin), COTERIE_PRELOAD=self.preload, COTERIE_TOKEN_MS=str(self.layout.token_ms or self.token_ms)))
        if check and done.returncode != 0:
            raise AssertionError('cluster.sh %s: exit %d: %s' % (' '.join(map(str, argv)), done.returncode, (done.stdout + done.stderr)[-1500:]))
        return done

    def announce(self, command, *words):
        """Tells the shared checks about a command of cluster.sh that is a fault, or ends a split."""
        if command in ('partition', 'cut', 'heal'):
            faults.before(*self.nodes())
        elif command in ('kill', 'stop'):
            faults.before(self.node(words[0]))
        elif command in ('powercut', 'shutdown'):
            faults.before(*map(self.node, words), orderly=command == 'shutdown')

    def up(self, *options, preload=False):
        """`preload`: the daemons have a wall clock that jumps (clockjump.c)."""
        began = time.monotonic()
        self.preload = str(self.bin / 'libclockjump.so') if preload else self.group_preload
        flags = [word for line in self.layout.quorum for word in ('--quorum', line)]
        if self.layout.votes:
            flags += ['--votes', ','.join(map(str, self.layout.votes))]
        if self.layout.device:
            need_program('corosync-qdevice', 'corosync-qnetd')
            flags.append('--device')
        self.script('up', self.count, *flags, '--', *self.options, *options)
        self.is_up = True
        return time.monotonic() - began

    def down(self):
        done = self.script('down', check=False)
        print(done.stderr, end='')
        self.is_up = False

    def use(self, layout):
        """Sets the layout for up(). A running cluster with another one is taken down."""
        if self.is_up and layout != self.layout:
            self.down()
        self.layout, self.count = layout, layout.count

    def shutdown(self, *nodes):
        self.script('shutdown', *nodes)

    def boot(self, *nodes):
        """After shutdown() or a power cut. Does not wait for a quorum."""
        self.script('boot', *nodes)

    def reconfigure(self, nodes, edit):
        """Passes the text of corosync.conf through `edit` on these nodes, and reloads it."""
        for n in nodes:
            path = self.dir / ('node%d/etc/corosync.conf' % n)
            path.write_text(edit(path.read_text()))
        self.inside(nodes[0], 'corosync-cfgtool', '-R')

    # --- one node
    def init_pid(self, node):
        return int((self.dir / ('node%d' % node) / 'init.pid').read_text())

    def mnt(self, node):
        """The node's mount, reached from here: one process sees them all, so its clock orders what it does."""
        return Path('/proc/%d/root/mnt' % self.init_pid(node))

    def enter(self, node):
        return 'nsenter', '-t', str(self.init_pid(node)), '-m', '-n', '-u', '-p', '--'

    def node(self, node):
        return faults.Node('node %s' % node, str(self.bin / 'coterie'), root=str(self.mnt(int(node)).parent), enter=self.enter(int(node)))

    def nodes(self):
        return [self.node(n) for n in range(1, self.count + 1) if (self.dir / ('node%d/init.pid' % n)).exists()]

    def inside(self, node, *argv, check=True, timeout=120):
        done = subprocess.run([*self.enter(node), *map(str, argv)],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout * FACTOR)
        if check and done.returncode != 0:
            raise AssertionError('node %d: %s: exit %d: %s' % (node, ' '.join(map(str, argv)), done.returncode, done.stdout + done.stderr))
        return done

    def start_daemon(self, node, *argv, caps='', herald=True, env=(), **kw):
        """Starts the node's daemon as its units do, with these arguments in place of the cluster's options."""
        program = self.bin / 'coteried'
        command = ['env', *env, program, '--db', '/var/lib/coterie/tree.db', '--run-dir', '/run/coterie', *argv, '/mnt']
        done = self.inside(node, *confined(command, caps), **kw)
        if herald and done.returncode == 0:
            self.inside(node, CONFINED, 'herald', program, '/run/coterie')
        return done

    def coterie(self, node, *argv, **kw):
        faults.before_command(self.node(node), argv)
        return self.inside(node, self.bin / 'coterie', *argv, **kw)

    def status(self, node):
        """None if no daemon answers. Waits call this many times a second, so it starts no process."""
        control = Control(self.mnt(node).parent / 'run/coterie')
        try:
            return json.loads(control.ask('status', timeout=60))
        except (OSError, AssertionError):
            return None

    def stacks(self, node):
        """Where the threads of the node's daemon wait in the kernel."""
        done = self.inside(node, 'sh', '-c', 'for t in /proc/[0-9]*/task/*; do grep -qs "^coteried$" ${t%/task/*}/comm && '
                           'echo "$t $(cat $t/comm) $(sed -n s/^State://p $t/status | head -1): $(sed s/+.*// $t/stack | tr "\\n" " ")"; done', check=False)
        return done.stdout

    def short_stacks(self):
        """The same of all nodes, a line for all threads that wait at the same place."""
        out = []
        for n in range(1, self.count + 1):
            seen = collections.Counter()
            for line in self.stacks(n).splitlines():
                thread, _, stack = line.partition(': ')
                seen[' '.join([*thread.split()[1:3], ':', *stack.replace('[<0>]', '').split()[:5]])] += 1
            out += ['node %d: %d x %s' % (n, count, what) for what, count in sorted(seen.items())]
        return out

    def logs(self):
        out = []
        for n in range(1, self.count + 1):
            for name, path in (('start', self.dir / ('node%d/daemon.log' % n)), ('coteried', self.mnt(n).parent / 'run/coterie/coteried.log'), ('corosync', self.dir / ('node%d/corosync.log' % n))):
                try:
                    lines = path.read_text(errors='replace').splitlines()[-25:]
                except OSError:
                    continue
                out.append('--- node %d, %s\n%s' % (n, name, '\n'.join(lines)))
            out.append('--- node %d, daemon\n%s' % (n, self.stacks(n)))
            try:
                trace = self.coterie(n, 'trace', check=False, timeout=3)
                out.append('--- node %d, trace\n%s' % (n, '\n'.join(trace.stdout.splitlines()[-25:])))
            except subprocess.TimeoutExpired:
                out.append('--- node %d, trace: no answer' % n)
        return '\n'.join(out)

    # --- waiting; returns how long it took
    def wait(self, condition, seconds, what):
        clock = Running()
        while not condition():
            if clock.now() > seconds * FACTOR:
                raise AssertionError('not within %g s: %s' % (seconds * FACTOR, what() if callable(what) else what))
            pause(clock.now(), 0.02)
        return clock.now()

    def is_primary(self, node, synced=None):
        s = self.status(node)
        return bool(s and s['primary'] and (synced is None or sum(m['synced'] for m in s['members']) == synced))

    def wait_primary(self, nodes, seconds, synced=None):
        return max(self.wait(lambda: self.is_primary(n, synced), seconds, lambda: 'node %d is primary%s: %s' % (
            n, '' if synced is None else ' with %d synced members' % synced, self.reason(n))) for n in nodes)

    def wait_not_primary(self, node, seconds):
        def gone():
            s = self.status(node)
            return s is not None and not s['primary'] and not s['writable']
        return self.wait(gone, seconds, 'node %d is read-only' % node)

    def reason(self, node):
        s = self.status(node)
        return 'no daemon' if s is None else s['reason'] or 'primary'

    def wait_ended(self, process, what, seconds=30):
        """The exit status of a process that has nothing left to do but to end."""
        try:
            return process.wait(seconds * FACTOR)
        except subprocess.TimeoutExpired:
            raise AssertionError('not within %g s: %s' % (seconds * FACTOR, what)) from None

    def wait_equal(self, nodes=None, seconds=20):
        """All have the same position and digest."""
        nodes = nodes or range(1, self.count + 1)
        seen = []

        def equal():
            seen[:] = [(s['epoch'], s['sequence'], s['digest']) if s else None for s in map(self.status, nodes)]
            return None not in seen and len(set(seen)) == 1
        try:
            self.wait(equal, seconds, 'positions and digests are equal')
        except AssertionError as e:
            raise AssertionError('%s: %s' % (e, seen)) from None
        return seen[0]

    # --- writing and reading
    def write(self, node, name, text):
        (self.mnt(node) / name).write_text(text)

    def read(self, node, name):
        return (self.mnt(node) / name).read_text()

    def is_refused(self, node):
        """A write is refused for want of a quorum."""
        try:
            self.write(node, 'refused-%d' % node, 'x')
        except OSError as e:
            return e.errno == errno.EROFS
        return False
