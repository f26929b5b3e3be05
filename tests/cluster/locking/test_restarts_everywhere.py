"""Corosync is restarted on all nodes, as by an upgrade, under 18 busy writers."""
import json
import random
import sqlite3
import subprocess
import sys
from contextlib import ExitStack, closing
from pathlib import Path

from harness import eq, group_options, test, volume
from nemesis import (ALL, CorosyncEverywhere, CorosyncInALoop, CorosyncUnitEverywhere,
                     CorosyncUnitInAFastLoop, CorosyncUnitInALoop)
from open_files import Process

group_options(__name__, seconds=30, long=True, serial_if_soak=True)

RUNS = volume(1, 3, soak=20)
OPTIONS = ['--ack-timeout=60s']
KINDS = ('sqlite', 'sqlite', 'holder', 'unlocker', 'closer', 'plain')


def start(c, stack, node, kind, name):
    process = subprocess.Popen(
        ['nsenter', '-t', str(c.init_pid(node)), '-m', '-p', '--', sys.executable, '-S', '-c',
         Path(__file__).with_name('busy_writer.py').read_text(), kind, '/mnt/' + name],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.callback(process.stdin.close)
    return process


def stored(c, kind, name):
    if kind != 'sqlite':
        return [int(line) for line in c.read(1, name).split()]
    for path in c.mnt(1).glob(name + '*'):
        (c.dir / path.name).write_bytes(path.read_bytes())
    with closing(sqlite3.connect(c.dir / name)) as db:
        return [row[0] for row in db.execute('SELECT v FROM t')]


def takeovers(c):
    logs = {n: c.mnt(n).parent / 'run/coterie/coteried.log' for n in ALL}
    return {n: log.read_text().count('by difference') for n, log in logs.items()}


def run_once(c, nemesis, run):
    """Returns the nodes that caught up by difference, and the writers that came to harm."""
    c.wait_primary(ALL, 60, synced=3)
    before, harmed = takeovers(c), []
    with ExitStack() as stack:
        keys = [(n, kind, f'{run}-{n}-{i}') for n in ALL for i, kind in enumerate(KINDS)]
        writers = {key: start(c, stack, *key) for key in keys}
        eq({process.stdout.readline() for process in writers.values()}, {'ready\n'})
        nemesis.once()
        c.wait_primary(ALL, 90, synced=3)
    errors = set()
    for (node, kind, name), process in writers.items():
        report = json.loads(process.stdout.read())
        process.wait()
        found = stored(c, kind, name)
        eq(found, sorted(set(found)), name)
        errors |= {f'{kind}: {error}' for error in report['errors']}
        missing = set(report['accepted']) - set(found)
        if missing or not report['goes_on']:
            harmed.append((node, kind, len(missing), report['goes_on']))
    for path in c.mnt(1).glob(run + '-*'):
        path.unlink()
    replaced = [n for n, count in takeovers(c).items() if count > before[n]]
    print(f'{run}: by difference {replaced}, harmed {harmed}, errors {sorted(errors)}', flush=True)
    return replaced, harmed


def writers_go_on(c, fault):
    nemesis = fault(c, random.Random(1))
    runs = [run_once(c, nemesis, f'{fault.__name__}{i}') for i in range(RUNS)]
    c.notes.append(f'{len(runs)} runs, {sum(bool(r) for r, _ in runs)} with a catch-up by '
                   f'difference, {sum(bool(h) for _, h in runs)} with lost locks')
    eq([h for replaced, harmed in runs for h in harmed if h[0] not in replaced or h[1] == 'plain'],
       [], 'node, kind of writer, missing lines, and whether it goes on')
    return runs


def no_lock_is_lost(c, fault):
    """One run in twenty may fail: a leave needs a ring that works, and a lock a quorum in time."""
    if RUNS < 20:  # none of these may fail, so they must not depend on the machine's speed
        for n in ALL:
            c.coterie(n, 'set', 'read_only_grace=300s')
            c.coterie(n, 'set', 'stall_timeout=300s')
    runs = writers_go_on(c, fault)
    spoiled = [run for run in runs if run != ([], [])]
    eq(spoiled[len(runs) // 20:], [], 'nodes that caught up by difference, and harmed writers')


class LastNodeIsAhead:
    """Node 3 alone applies its writers' last operations, and misses the next epoch."""

    def __init__(self, c):
        self.c = c

    def once(self):
        c = self.c
        for n in 1, 2:
            c.script('stop', n, 'daemon')
        before = c.status(3)['sequence']
        with Process(c, 3, 'chmod', '600', '/mnt/idle'):
            c.wait(lambda: c.status(3)['sequence'] > before, 30, 'node 3 is ahead')
            for n in 3, 1, 2:
                c.script('kill', n, 'corosync')
            for n in 1, 2:
                c.script('cont', n, 'daemon')
                c.script('start', n, 'corosync')
            c.wait_primary((1, 2), 90, synced=2)
            c.script('start', 3, 'corosync')


@test(timeout=240)
def the_last_node_keeps_its_locks(c):
    for n in ALL:
        c.coterie(n, 'set', 'read_only_grace=300s')
    c.write(3, 'idle', '')
    replaced, harmed = run_once(c, LastNodeIsAhead(c), 'ahead')
    eq((replaced, harmed), ([3], []))


@test(timeout=240)
def a_node_that_dies_after_the_restart_loses_its_locks(c):
    """It was in the view after the reconnection, so the others have no reason to wait for it."""
    c.coterie(1, 'set', 'read_only_grace=300s')  # which is how long it would spare node 3
    c.write(3, 'held', '')
    with Process(c, 3, 'flock', '/mnt/held', 'sh', '-c', 'echo held; read end') as holder:
        eq(holder.hear(), 'held')
        c.script('kill', 1, 'corosync')
        c.wait_primary((2, 3), 60, synced=2)
        c.script('start', 1, 'corosync')
        c.wait_primary(ALL, 90, synced=3)
        c.script('kill', 3, 'daemon')
        c.inside(2, 'flock', '--timeout', 60, '/mnt/held', 'true')
    c.boot(3)
    c.wait_primary(ALL, 90, synced=3)


@test(timeout=volume(240, 2400))
def at_once(c):
    writers_go_on(c, CorosyncEverywhere)


@test(timeout=volume(240, 2400))
def in_a_loop(c):
    writers_go_on(c, CorosyncInALoop)


@test(timeout=volume(240, 2400))
def by_the_unit_in_a_fast_loop(c):
    no_lock_is_lost(c, CorosyncUnitInAFastLoop)


@test(tier='nightly', timeout=volume(240, 2400))
def by_the_unit_in_a_loop(c):
    no_lock_is_lost(c, CorosyncUnitInALoop)


@test(tier='nightly', timeout=volume(240, 2400))
def by_the_unit_at_once(c):
    no_lock_is_lost(c, CorosyncUnitEverywhere)
