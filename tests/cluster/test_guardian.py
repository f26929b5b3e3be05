"""A daemon that is killed while it tells the kernel of a change cannot end by itself; its guardian lets everybody go."""
import errno
import os
import signal
import subprocess
import sys

from harness import eq, test
from machine import Skip
from threads import threads_of

ALL = (1, 2, 3)
# Says with which errno it ended.
MAKER = 'import os, sys\ntry: os.mkdir(sys.argv[1])\nexcept OSError as e: sys.exit(e.errno)'


def anew(c):
    """A member that does not answer stays in the view for as long as the test needs it."""
    c.down()
    c.up('--ack-timeout=60s')
    c.wait_primary(ALL, 30, synced=3)


def processes(c, node):
    """pid, name and states of the threads of every process of the node."""
    want = os.readlink('/proc/%d/ns/pid' % c.init_pid(node))
    found = []
    for pid in filter(str.isdigit, os.listdir('/proc')):
        try:
            if os.readlink('/proc/%s/ns/pid' % pid) != want:
                continue
            with open('/proc/%s/comm' % pid) as f:
                name = f.read().strip()
            states = ''.join(thread.state for thread in threads_of(pid))
            found.append((int(pid), name, states))
        except OSError:
            continue
    return found


def daemon_of(c, node):
    return next(pid for pid, name, states in processes(c, node) if name == 'coteried' and set(states) - set('ZX'))


def waits_in(pid, *functions):
    """A thread of the process waits in the kernel, in these functions."""
    try:
        for task in os.listdir('/proc/%d/task' % pid):
            with open('/proc/%d/task/%s/stack' % (pid, task)) as f:
                stack = f.read()
                if all(name in stack for name in functions):
                    return True
    except OSError:
        pass
    return False


def is_notifying(pid):
    """A thread waits for a directory, to tell the kernel of a change."""
    return waits_in(pid, 'fuse_reverse_inval_entry')


def nobody_is_stuck(c, node):
    """State D is also that of a process that is read from a disk: for a moment."""
    c.wait(lambda: not [p for p in processes(c, node) if 'D' in p[2]], 20, lambda: 'no process in state D: %s' % processes(c, node))


def get_stuck(c, node):
    """A process on the node holds a directory's lock and waits for the daemon, which waits for node 3, which is stopped; and the daemon waits
    for the directory, as another node changed it meanwhile. Returns both processes."""
    os.makedirs(c.mnt(1) / 'd', exist_ok=True)
    c.write(1, 'd/y', 'known')
    eq(c.read(node, 'd/y'), 'known')
    c.script('stop', 3, 'daemon')
    maker = subprocess.Popen(['nsenter', '-t', str(c.init_pid(node)), '-m', '-p', '--', sys.executable, '-c', MAKER, '/mnt/d/x'],
                             stdin=subprocess.DEVNULL)
    c.wait(lambda: any(waits_in(pid, 'mkdirat', 'fuse') for pid, _, _ in processes(c, node)), 20, 'it waits, and holds the directory')
    other = subprocess.Popen([sys.executable, '-c', 'import os, sys; os.unlink(sys.argv[1])', str(c.mnt(1) / 'd' / 'y')], stdin=subprocess.DEVNULL)
    c.wait(lambda: is_notifying(daemon_of(c, node)), 10, 'a thread of the daemon waits for the directory')
    return maker, other


def let_go(c, node, number, name):
    anew(c)
    maker, other = get_stuck(c, node)
    victim = daemon_of(c, node)
    os.kill(victim, number)
    took = c.wait(lambda: all(p[1] != 'coteried' or set(p[2]) <= set('ZX') for p in processes(c, node)), 20,
                  lambda: 'the daemon has ended: %s' % processes(c, node))
    eq(c.wait_ended(maker, 'who waited goes on') in (errno.ENOTCONN, errno.ECONNABORTED), True, 'errno of the process that waited: %d' % maker.returncode)
    nobody_is_stuck(c, node)
    log = (c.mnt(node).parent / 'run/coterie/coteried.log').read_text()
    eq((log.count('for the next daemon'), name in log), (1, True), log[-500:])
    c.notes.append('all had gone %.2f s after the signal' % took)
    c.script('cont', 3, 'daemon')
    eq(c.wait_ended(other, 'who made the change ends'), 0)
    c.script('start', node, 'daemon')
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()
    eq('took over the mount' in (c.mnt(node).parent / 'run/coterie/coteried.log').read_text(), True)
    eq(sorted(os.listdir(c.mnt(node) / 'd')) in (['x'], []), True)


@test(timeout=60)
def killed(c):
    let_go(c, 2, signal.SIGKILL, 'was killed')


@test(timeout=60)
def crashed(c):
    let_go(c, 2, signal.SIGSEGV, 'crashed')


@test(timeout=60)
def without_it(c):
    """That the test would notice: with the guardian gone the daemon does not end, and the next start cuts it off. So on Linux 6.18;
    7.3 ends it by itself."""
    anew(c)
    maker, other = get_stuck(c, 2)
    victim = daemon_of(c, 2)
    for pid, name, _ in processes(c, 2):
        if name == 'mount-guardian':
            os.kill(pid, signal.SIGKILL)
    os.kill(victim, signal.SIGKILL)
    c.wait(lambda: all(states[:1] in 'ZX' for pid, _, states in processes(c, 2) if pid == victim), 20, 'it has been killed')
    stuck = maker.poll() is None and is_notifying(victim)
    c.script('cont', 3, 'daemon')
    c.script('start', 2, 'daemon')
    eq(c.wait_ended(maker, 'who waited goes on') in (errno.ENOTCONN, errno.ECONNABORTED), True)
    eq(c.wait_ended(other, 'who made the change ends'), 0)
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()
    nobody_is_stuck(c, 2)
    if not stuck:
        eq(os.uname().release.startswith('6.18.'), False, 'on Linux 6.18 the daemon must hang without its guardian')
        raise Skip('this kernel ends a killed daemon that waits in a notification by itself')
