"""Each workload under each nemesis, with a history that is checked (client.py, nemesis.py, history.py).

There is one test per nemesis. It runs a few workloads at the same time, each with its own clients and history; with --long, all of them.
The seed is printed, and COTERIE_SEED repeats it. COTERIE_KEEP is a directory for the histories of what failed."""
import os
import random
import subprocess
import sys
import time
from pathlib import Path

import history
from cluster import FACTOR
from direct_port import flapping_firewall
from harness import group_options, test, volume
from nemesis import ALL, NEMESES
from witness import writable_is_true

group_options(__name__, long=True, serial_if_soak=True, seconds=250)

HERE = Path(__file__).resolve().parent
# The workloads of a short run. Any other nemesis strikes once, at `fsynced`.
SHORT = {'partition_of_one': ['files', 'locks', 'own_register'], 'killed_daemon': ['register', 'moves', 'entries'],
         'stopped_daemon': ['append', 'links', 'replaced', 'interrupted'], 'killed_corosync': ['claims', 'leases', 'large', 'fsynced']}
GROUPS = 2
ENOUGH = 10  # changes of a workload that are acknowledged at least
PAUSE = volume(0.12, 0.002)  # of a client, between its steps
TOKEN_MS = 1000  # that what is cut off for a few seconds is missed


def client(c, workload, n):
    log = c.dir / ('history-%s-%d-%d' % (workload, n, time.monotonic_ns()))
    log.touch()
    return log, subprocess.Popen([sys.executable, str(HERE / 'client.py'), workload, str(c.mnt(n)), str(n), str(log), str(PAUSE)], stdin=subprocess.PIPE,
                                 env=dict(os.environ, COTERIE=str(c.bin / 'coterie')))


def prepare(c, nemesis):
    """A tree without the files of the pair before, and daemons with the options that the nemesis wants."""
    options = getattr(NEMESES[nemesis], 'options', [])
    if getattr(c, 'with_options', []) != options or getattr(NEMESES[nemesis], 'preload', False) != getattr(c, 'preloaded', False):
        c.down()
    if not c.is_up:
        c.preloaded = getattr(NEMESES[nemesis], 'preload', False)
        c.with_options = options
        c.up(*options, preload=c.preloaded)
    c.wait_primary(ALL, 30, synced=3)
    subprocess.run(['find', str(c.mnt(1)), '-mindepth', '1', '-not', '-path', '*/.coterie*', '-delete'], check=False, timeout=300)


def end(clients):
    for _, process in clients:
        process.stdin.close()
    for _, process in clients:
        if process.wait(240 * FACTOR) != 0:
            raise AssertionError('a client ended with %d' % process.returncode)


def changes_of(calls):
    return [x for x in calls if x.what not in history.LOOKS]


def acknowledged(calls):
    return sum(x.ok for x in changes_of(calls))


def judge(c, workload, nemesis, logs):
    """The line of this pair, and what is wrong."""
    calls = history.load(logs)
    changes, done = changes_of(calls), acknowledged(calls)
    refused = sum(x.error in history.SAID_NO for x in changes)
    found = history.violations(workload, calls, [c.mnt(n) for n in ALL])
    lost = sum('lost' in text for text in found)
    c.notes.append('pair %s x %s: %d operations acknowledged, %d refused, %d unknown, %d looks of members judged; %d lost, %d violations, digests equal' % (
        workload, nemesis, done, refused, len(changes) - done - refused,
        sum(x.ok and x.epoch > 0 for x in calls if x.what in history.LOOKS), lost, len(found) - lost))
    return found


def keep(logs, seed):
    """Where COTERIE_KEEP says, the histories of what failed stay."""
    where = os.environ.get('COTERIE_KEEP')
    for log in logs if where else ():
        Path(where, '%s-seed-%d' % (log.name, seed)).write_bytes(log.read_bytes())


def pair(c, workloads, nemesis, seed):
    prepare(c, nemesis)
    c.notes.append('seed %d' % seed)
    clients = {w: [client(c, w, n) for n in ALL] for w in workloads}
    logs = {w: [log for log, _ in clients[w]] for w in workloads}
    try:
        try:
            with writable_is_true(c, ALL):
                NEMESES[nemesis](c, random.Random(seed)).run(volume(5 if nemesis in SHORT else 0.5, 5, soak=60))
                c.wait_primary(ALL, 90, synced=3)
            for w in workloads:
                c.wait(lambda: acknowledged(history.load(logs[w])) >= ENOUGH, 60, lambda: '%s: hardly anything was acknowledged: %d' % (w, acknowledged(history.load(logs[w]))))
            time.sleep(0.5)  # all write again
        finally:
            end([x for of_one in clients.values() for x in of_one])
        c.wait_equal()
        found = [text for w in workloads for text in judge(c, w, nemesis, logs[w])]
        if found:
            raise AssertionError('\n'.join(found))
    except BaseException:
        keep([log for w in workloads for log in logs[w]], seed)
        raise


def workloads(nemesis):
    return [w for w in history.CHECKS if w in getattr(NEMESES[nemesis], 'only', history.CHECKS)]


def groups(nemesis):
    """What runs at the same time under this nemesis."""
    every = workloads(nemesis)
    return volume([SHORT.get(nemesis, ['fsynced'])], [every[i::GROUPS] for i in range(GROUPS) if every[i::GROUPS]])


def add(nemesis):
    def run(c):
        for together in groups(nemesis):
            pair(c, together, nemesis, int(os.environ.get('COTERIE_SEED') or random.SystemRandom().randrange(1 << 32)))
    run.__name__ = nemesis
    test(run, timeout=volume(300, 2500))


for name in NEMESES:
    add(name)


@test(timeout=volume(300, 2500))
def with_direct_port(c):
    c.with_options, c.preloaded = [], False  # so that prepare() keeps the cluster
    with flapping_firewall(c):
        for nemesis in volume(['killed_daemon'], SHORT):
            pair(c, SHORT[nemesis], nemesis, int(os.environ.get('COTERIE_SEED') or random.SystemRandom().randrange(1 << 32)))
