"""Random faults, one after another and overlapping, while every node writes; then all is healed, and nothing acknowledged may be missing.
Some clients keep locks and descriptors across the faults; kept.py says what must hold for them.

The seed is printed, and COTERIE_SEED repeats it."""
import json
import os
import random
import subprocess
import sys
import time
from pathlib import Path

import kept
from direct_port import flapping_firewall
from full_history import full_history
from harness import at_least, eq, group_options, test, volume
from test_faults import Writer

group_options(__name__, seconds=50, long=True, serial_if_soak=True, release=True)

ALL = (1, 2, 3)
TOKEN_MS = 1000  # a cut is noticed soon


def partition(c, r):
    one = r.choice(ALL)
    groups = r.choice(([one], [1, 2, 3]))
    if groups == [one]:
        c.script('partition', one, ','.join(str(n) for n in ALL if n != one))
    else:
        c.script('partition', 1, 2, 3)
    return 'partition %s' % groups, lambda: c.script('heal')


def cut(c, r):
    a, b = r.sample(ALL, 2)
    c.script('cut', a, b)
    return 'cut %d to %d' % (a, b), lambda: c.script('heal')


def kill(c, r, what):
    n = r.choice(ALL)
    c.script('kill', n, what)
    return 'kill %s %d' % (what, n), lambda: c.script('start', n, what)


def stop(c, r, what):
    n = r.choice(ALL)
    c.script('stop', n, what)
    return 'stop %s %d' % (what, n), lambda: c.script('cont', n, what)


def outlasted(fault, what):
    """The fault goes on until the other two have continued without the node, and have had time to take its locks."""
    def begin(c, r):
        c.wait_primary(ALL, 60, synced=3)
        text, undo = fault(c, r, what)
        c.wait_primary([n for n in ALL if n != int(text.split()[-1])], 60, synced=2)
        time.sleep(1)
        return text + ', until it is excluded', undo
    return begin


def kill_all_daemons(c, r):
    for n in ALL:
        c.script('kill', n, 'daemon')
    return 'kill all daemons', lambda: [c.script('start', n, 'daemon') for n in ALL]


FAULTS = [partition, partition, cut, lambda c, r: kill(c, r, 'daemon'), lambda c, r: kill(c, r, 'corosync'), lambda c, r: stop(c, r, 'daemon'),
          lambda c, r: stop(c, r, 'corosync'), kill_all_daemons]
IN_EVERY_RUN = [outlasted(stop, 'corosync'), outlasted(stop, 'daemon'), outlasted(kill, 'corosync')]


class Keepers:
    """keeper.py on every node."""

    def __init__(self, c, seed):
        self.c = c
        (c.mnt(1) / 'kept').mkdir()
        for name in ('%s-%s' % (kind, n) for kind in kept.LOCKS for n in kept.NODES):
            c.write(1, 'kept/' + name, '')
        self.logs = {n: c.dir / ('keeper-%d' % n) for n in ALL}
        self.processes = [subprocess.Popen([sys.executable, Path(__file__).parent / 'workloads/keeper.py', c.mnt(n) / 'kept', str(n), str(seed), log],
                                           stdin=subprocess.PIPE) for n, log in self.logs.items()]

    def end(self):
        for process in self.processes:
            process.stdin.close()
        eq([self.c.wait_ended(process, 'a keeper ends') for process in self.processes], [0] * len(ALL), 'exit statuses of the keepers')

    def check(self, early=None):
        """`early`: a node with `acknowledge = local`, where close(2) confirms nothing."""
        sessions = {s['id']: s for log in self.logs.values() for s in map(json.loads, log.read_text().splitlines())}
        for name, s in sessions.items():
            s['early'] = name.split('.')[1] == str(early)
        for n in ALL:
            def read(name):
                lost = sessions.get(name, {}).get('early') and not (self.c.mnt(n) / 'kept' / name).exists()
                return '' if lost else self.c.read(n, 'kept/' + name)
            found = kept.faults(sessions.values(), read)
            shown = {fault.split()[0]: '%s: %s: %s' % (name, fault, sessions.get(name)) for name, fault in found}
            assert not found, '%d faults on node %d, such as:\n%s' % (len(found), n, '\n'.join(shown.values()))
        for kind in (*kept.LOCKS, 'rewritten'):
            hit = [any(error for _, _, error in s['calls']) for name, s in sessions.items() if name.startswith(kind)]
            self.c.notes.append('%s: %d open files, %d with a failed call' % (kind, len(hit), sum(hit)))
            at_least(min(sum(hit), len(hit) - sum(hit)), 1, '%s: open files with a failed call, and without' % kind)


class Register(Writer):
    """One file, overwritten with ascending numbers; what is read on the same node never goes back behind what it acknowledged."""

    mode = 'register'

    def check(self, nodes=ALL):
        values = {self.c.read(n, self.name) for n in nodes}
        eq(len(values), 1, 'register %s differs' % self.name)
        value = values.pop()
        if self.acknowledged:  # an empty file: the open truncated it and the write was refused
            eq(value == '' or int(value) >= self.acknowledged[-1], True, '%s holds %r, acknowledged was %d' % (self.name, value, self.acknowledged[-1]))


def draw_seed(c):
    seed = int(os.environ.get('COTERIE_SEED') or random.SystemRandom().randrange(1 << 32))
    c.notes.append('seed %d' % seed)
    print('seed %d' % seed, flush=True)
    return seed


def run_faults(c, seed, writers, keepers):
    seconds = volume(15, 90, soak=180)
    r = random.Random(seed)
    began = time.monotonic()
    due = r.sample(IN_EVERY_RUN, len(IN_EVERY_RUN))
    while due or time.monotonic() - began < seconds:
        time.sleep(r.uniform(0.2, 2))
        what, undo = (due.pop() if due else r.choice(FAULTS + IN_EVERY_RUN))(c, r)
        c.notes.append('%6.2f s: %s' % (time.monotonic() - began, what))
        time.sleep(r.choice((0.1, 1, 5, 8)))
        undo()
        if r.random() < 0.5:
            c.wait_primary(ALL, 60, synced=3)
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    for w in writers:
        w.goes_on()
        w.end()
    keepers.end()
    c.wait_equal()


@test(timeout=480)
def anything(c):
    seed = draw_seed(c)
    c.wait_primary(ALL, 30, synced=3)
    writers = [Writer(c, n, 'any%d' % n) for n in ALL] + [Register(c, n, 'reg%d' % n) for n in ALL]
    keepers = Keepers(c, seed)
    run_faults(c, seed, writers, keepers)
    for w in writers:
        w.check()
    keepers.check()
    c.notes.append('%d writes acknowledged, %d refused' % (sum(len(w.acknowledged) for w in writers), sum(w.refused for w in writers)))


@test(timeout=480, tier='full')
def anything_with_direct_port_and_a_full_history(c):
    with flapping_firewall(c), full_history(c):
        anything(c)
