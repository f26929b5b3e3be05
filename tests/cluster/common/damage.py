"""Damaging a node's files, and seeing what becomes of it."""
import json
import os
import signal

from daemon import process_state
from faults import before as before_fault
from harness import eq

ALL = (1, 2, 3)
DB = '/var/lib/coterie/tree.db'
OPTIONS = ['--log-size=1M', '--heal-pause=0']
HEALED = 'healed a damaged database'


def file_of(c, node, suffix=''):
    return c.mnt(node).parent / (DB[1:] + suffix)


def run_dir(c, node):
    return c.mnt(node).parent / 'run/coterie'


def flip(path, offset, bit=0):
    before_fault()
    with open(path, 'r+b') as f:
        byte = os.pread(f.fileno(), 1, offset)[0]
        os.pwrite(f.fileno(), bytes([byte ^ 1 << bit]), offset)


def flip_in(path, part):
    flip(path, path.read_bytes().index(part))


def status(c, node):
    """Quicker than the command. None without a daemon."""
    try:
        return json.loads((c.mnt(node) / '.coterie/status').read_text())
    except OSError:
        return None


def start(c, node, *options, failpoints=''):
    """Returns the exit code and the message."""
    done = c.start_daemon(node, *c.options, *options, env=['COTERIE_FAILPOINTS=' + failpoints],
                          check=False)
    return done.returncode, done.stderr


def start_ok(c, node, *options, **how):
    eq(start(c, node, *options, **how), (0, ''))


def stop(c, *nodes):
    for node in nodes:
        c.coterie(node, 'stop')


def is_running(c, node):
    """A killed daemon keeps its database locked until its last thread has ended."""
    pid = int((run_dir(c, node) / 'coteried.pid').read_text())
    return process_state(pid, c.mnt(node).parent / 'proc') is not None


def kill(c, node):
    before_fault(c.node(node))
    pid = (run_dir(c, node) / 'coteried.pid').read_text().strip()
    c.inside(node, 'kill', '-%d' % signal.SIGKILL, pid)
    c.wait(lambda: not is_running(c, node), 10, 'the daemon has ended')


def wait_whole(c, nodes=ALL):
    """All are writable, with equal digests."""
    seen = []

    def whole():
        seen[:] = [s and (s['primary'], s['reason'], s['sequence'], s['digest'])
                   for s in (status(c, n) for n in nodes)]
        return len(set(seen)) == 1 and seen[0] and seen[0][0]
    c.wait(whole, 20, lambda: 'equal digests: %s' % seen)


def wait_reason(c, node, text):
    c.wait(lambda: text in (status(c, node) or {}).get('reason', ''), 20,
           lambda: 'node %d says "%s": %s' % (node, text, c.reason(node)))


def wait_reported(c, node):
    """The node's healing is in the cluster log."""
    c.wait(lambda: not file_of(c, node, '-aside/ready').exists(), 20, 'the healing is reported')
    eq(HEALED in c.read(node, '.coterie/log'), True)


def conflicts(c, node):
    return json.loads(c.coterie(node, 'conflicts', '--json').stdout)


def apply_contested(c, node):
    """`apply --all` refuses until the paths that both sides have changed are decided."""
    done = c.coterie(node, 'conflicts', 'apply', '--all', check=False)
    eq((done.returncode, 'nothing was changed, because both sides' in done.stderr), (1, True))
    paths = [record['path'] for record in conflicts(c, node) if record['contested']]
    c.coterie(node, 'conflicts', 'apply', *paths)
    return paths


def faults(c, node):
    """Those of doctor, as one text."""
    lines = c.coterie(node, 'doctor', check=False).stdout.splitlines()
    return '\n'.join(line for line in lines if not line.startswith('ok'))
