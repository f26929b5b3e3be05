"""Nothing grows without a bound while a cluster goes through 1,000 changes of membership.

Each absence of a node makes two changes. All nodes write and lock meanwhile (light_work.py). Node
1's daemon is never restarted. The nodes are sampled after each cycle of absences.
"""
import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from harness import at_least, eq, group_options, test
from machine import need_plain_build
from nemesis import ALL, others

group_options(__name__, tier='nightly', seconds=700)

TOKEN_MS = 500
CHANGES = 1000
WORK = Path(__file__).with_name('light_work.py')
# With their default limits, the change feed, history and cluster log would not fill in time.
OPTIONS = ('--feed-size=64K', '--ack-timeout=2s')
SETTINGS = ('history_bytes_max=64K', 'log_entries_max=16')
KIB = 1 << 10
WINDOW = 5  # samples, of which the lowest counts
# Over about 330 changes. Other sizes may rise by 4 KiB, and other counts by one.
RISE_MAX = {'bytes of heap': 128 * KIB, 'bytes of tree.db': 32 * KIB,
            'bytes of tree.db-journal': 128 * KIB, 'mappings': 6, 'messages of an absence': 6}
# These are still filling in the second half, so they are compared with their limits.
LIMITS = {'bytes of coteried.log': 8192 * KIB,
          'bytes of table history_versions': 64 * KIB,  # history_bytes_max
          'bytes of table history_timeline': 64 * KIB}  # follows from TIMELINE_ERAS_MAX


@contextlib.contextmanager
def stopped(c, node):
    c.coterie(node, 'stop')
    yield
    c.script('start', node, 'daemon')


@contextlib.contextmanager
def killed(c, node, program='daemon'):
    c.script('kill', node, program)
    yield
    c.script('start', node, program)


def without_corosync(c, node):
    return killed(c, node, 'corosync')


@contextlib.contextmanager
def paused(c, node, program='corosync'):
    c.script('stop', node, program)
    yield
    c.script('cont', node, program)


def expelled(c, node):
    return paused(c, node, 'daemon')


@contextlib.contextmanager
def cut_off(c, node):
    c.script('partition', others(node), node)
    yield
    c.script('partition', '1,2,3')


@contextlib.contextmanager
def without_power(c, node):
    c.script('powercut', node)
    yield
    c.boot(node)


def empty_logs(c, nodes):
    for i in range(3):
        c.write(nodes[0], 'mark', str(i))
        for n in nodes:
            c.coterie(n, 'sync', '--checkpoint')


@contextlib.contextmanager
def far_behind(c, node):
    """The others' logs no longer reach back, so the node catches up by difference."""
    with killed(c, node):
        yield
        empty_logs(c, [n for n in ALL if n != node])


# Node 1 is not expelled, because it would wait longer each time before it returns.
CYCLE = (*[(stopped, 2), (killed, 3), (stopped, 3), (killed, 2)] * 3,
         (cut_off, 1), (without_corosync, 3), (paused, 1), (far_behind, 3),
         (without_corosync, 1), (cut_off, 3), (without_power, 2), (expelled, 2))
CYCLES = CHANGES // (2 * len(CYCLE))


def daemon_pid(c):
    return int(c.script('pid', 1, 'daemon').stdout)


def start(c):
    need_plain_build(SimpleNamespace(pid=daemon_pid(c)), 'it has an allocator of its own')
    c.down()
    c.group_preload = str(c.bin / 'libheapfigures.so')
    # Free blocks in the threads' caches would count as used, and those fill slowly.
    with mock.patch.dict(os.environ, GLIBC_TUNABLES='glibc.malloc.tcache_count=0'):
        c.up()
    c.reconfigure(ALL, lambda text: text.replace('token:', 'token_coefficient: 0\ntoken:'))
    for setting in SETTINGS:
        c.coterie(1, 'set', setting)


def run_absence(c, absence, node):
    with absence(c, node):
        c.wait_primary([n for n in ALL if n != node], 60, synced=2)
    c.wait_primary(ALL, 90, synced=3)


def run_cycle(c):
    with contextlib.ExitStack() as stack:
        workers = [subprocess.Popen([sys.executable, WORK, c.mnt(n), str(n)],
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE) for n in ALL]
        for worker in workers:
            stack.callback(worker.kill)
        for absence, node in CYCLE:
            run_absence(c, absence, node)
        for worker in workers:
            at_least(int(worker.communicate()[0]), 1, 'saves under a lock')
    c.wait_primary(ALL, 90, synced=3)
    c.wait_equal()


def sample_daemon(c):
    proc, figures = Path('/proc', str(daemon_pid(c))), c.mnt(1).parent / 'run/heap-figures'
    figures.write_text('')
    c.status(1)  # the connection makes the daemon fill it
    in_use, _, mapped, zstd = map(int, figures.read_text().split())
    return {'bytes of heap': in_use + mapped - zstd,
            'descriptors': len(os.listdir(proc / 'fd')),
            'threads': len(os.listdir(proc / 'task')),
            'mappings': (proc / 'maps').read_text().count('\n')}


def sample_node(c, node):
    """Conflict records are left out, because they stay until somebody drops them."""
    root, found = c.mnt(node).parent, {}
    for directory in ('var/lib/coterie', 'run/coterie'):
        paths = [path for path in (root / directory).rglob('*') if '-conflicts' not in str(path)]
        found[f'files in /{directory}'] = len(paths)
        for path in paths:
            with contextlib.suppress(FileNotFoundError):
                found[f'bytes of {path.name}'] = path.lstat().st_size
    tables = c.inside(node, 'sqlite3', 'file:/var/lib/coterie/tree.db?immutable=1',
                      'SELECT name, sum(payload) FROM dbstat GROUP BY name')
    for table, size in (line.split('|') for line in tables.stdout.splitlines()):
        found[f'bytes of table {table}'] = int(size)
    found['bytes of status'] = len(json.dumps(c.status(node)))
    found['bytes of metrics'] = len(c.read(node, '.coterie/metrics'))
    found['mounts'] = (root / 'proc/1/mounts').read_text().count('\n')
    return found


def messages_of_an_absence(c):
    """Those that node 1 receives while nobody writes."""
    before = c.status(1)['counters']['messages_delivered']
    run_absence(c, stopped, 2)
    c.wait_equal()
    return c.status(1)['counters']['messages_delivered'] - before


def sample(c):
    """Returns the figures by node and name."""
    found = {(1, 'messages of an absence'): messages_of_an_absence(c)}
    empty_logs(c, ALL)
    found.update({(1, name): value for name, value in sample_daemon(c).items()})
    for n in ALL:
        found.update({(n, name): value for name, value in sample_node(c, n).items()})
    return found


def grows(name, values):
    """Compares the start of the second half with the end. In the first, the lineage fills."""
    if name in LIMITS:
        return max(values) > LIMITS[name]
    rise = min(values[-WINDOW:]) - min(values[len(values) // 2:][:WINDOW])
    return rise > RISE_MAX.get(name, 4 * KIB if name.startswith('bytes') else 1)


@test
def growth_is_told_from_filling(_):
    for name, step in (('descriptors', 1), ('bytes of status', KIB), ('bytes of heap', 20 * KIB)):
        eq(grows(name, [step * i for i in range(CYCLES)]), True, name)
        eq(grows(name, [step * min(i, CYCLES // 2) for i in range(CYCLES)]), False, name)


@test(timeout=1800, programs=('sqlite3',))
def nothing_grows_without_a_bound(c):
    start(c)
    pid, samples = daemon_pid(c), []
    for _ in range(CYCLES):
        run_cycle(c)
        samples.append(sample(c))
        print(f'epoch {c.status(1)["epoch"]}', flush=True)
    eq(daemon_pid(c), pid, "node 1's daemon")
    at_least(c.status(1)['epoch'], CHANGES, 'epochs')
    series = {key: [s.get(key, 0) for s in samples] for key in sorted(samples[-1])}
    for (node, name), values in series.items():
        print(f'node {node}, {name}:', *values)
    eq([key for key, values in series.items() if grows(key[1], values)], [], 'what keeps growing')
