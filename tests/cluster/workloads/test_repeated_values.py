"""Clients on three mounts repeat a few values under faults, and one order must explain them.

Numbered values cannot show a change that was dropped because it looked like no change. A run has
rounds, each with one fault and new directories. In each directory, one client per node works
(repeats_client.py). When the cluster is at rest, repeats_search.py judges each directory.

The seed is printed. COTERIE_SEED repeats the faults and choices, but not the timing. COTERIE_KEEP
is a directory for the steps of a round that failed."""
import collections
import json
import multiprocessing
import os
import pickle
import random
import shutil
import time
from pathlib import Path

from cluster import FACTOR
from direct_port import OPTION
from harness import eq, group_options, test, volume
from nemesis import ALL, NEMESES, Behind, BehindDaemon, Lagging
from repeats_client import SOURCES, Client, final_step, make_directory, make_sources
from repeats_model import CHANGES, DONE, REFUSED, UNKNOWN, PowerCut, apply_promises
from repeats_search import explain

group_options(__name__, long=True, serial_if_soak=True, seconds=80)

TOKEN_MS = 1000
SECONDS = volume(10, 90, soak=900)
ROUNDS_MAX = 12  # to which a short run is extended until each kind of call has succeeded
# How the clients of a directory work. `pause`: the mean seconds between their actions.
Pace = collections.namedtuple('Pace', 'pause actions name_weights on_cue',
                              defaults=((6, 2, 1), False))
# Quick clients collide, and slow ones leave their results for others to see. Both are soon stuck in
# a call if their node is behind. So some begin only on a cue: first the others, then that node.
PACES = (Pace(0.01, 100), Pace(0.05, 100), Pace(0.2, 100), *[Pace(1, 100)] * volume(3, 9),
         *[Pace(0.05, 2, (1, 0, 0), on_cue=True)] * volume(10, 24))
BEHIND = (Behind, Lagging, Behind, BehindDaemon)
# A power cut of all nodes may take back what was not flushed, which cluster.matrix judges.
OTHERS = tuple(n for n in NEMESES.values() if not hasattr(n, 'only'))

Worker = collections.namedtuple('Worker', 'node directory pace process pipe')


def tell(workers, word):
    for w in workers:
        w.pipe.send(word)
    return workers


def needs(nemesis):
    return getattr(nemesis, 'options', []), getattr(nemesis, 'preload', False)


def schedule(r):
    """Two rounds of three leave a node behind. The third has each other fault in turn."""
    while True:
        for other in r.sample(OTHERS, len(OTHERS)):
            yield Behind
            yield r.choice(BEHIND)
            yield other


class PowerWatch:
    """The cluster as a nemesis sees it; notes when nodes lose power."""

    def __init__(self, c):
        self.c, self.power_cuts = c, []

    def __getattr__(self, name):
        return getattr(self.c, name)

    def script(self, command, *words):
        begun = time.monotonic()
        self.c.script(command, *words)
        if command == 'powercut':
            self.power_cuts += [PowerCut(n, begun, time.monotonic()) for n in words]


class Run:
    def __init__(self, c, acknowledge, *options):
        self.c, self.acknowledge, self.started_with = c, acknowledge, None
        self.options = options
        self.seed = int(os.environ.get('COTERIE_SEED') or random.SystemRandom().randrange(1 << 32))
        self.random = random.Random(self.seed)
        self.sources = c.dir.parent / f'sources-{acknowledge}-{len(options)}'
        self.processes = multiprocessing.get_context('fork')
        self.outcomes, self.faults, self.states = collections.Counter(), [], 0
        self.checks = collections.Counter()

    def prepare(self, nemesis):
        options, preload = needs(nemesis)
        if self.started_with != (options, preload):
            self.c.down()
            self.c.up(f'--acknowledge={self.acknowledge}', '--ack-timeout=2s', *options,
                      *self.options, preload=preload)
            self.started_with = options, preload
        self.c.wait_primary(ALL, 60, synced=3)

    def work(self, node, directory, pace, seed, pipe):
        """The process of one client."""
        c = self.c
        os.chdir(c.mnt(node) / directory)
        coterie = ['nsenter', '-t', str(c.init_pid(node)), '-m', '-n', '-u', '-p', '--',
                   str(c.bin / 'coterie')]
        client = Client(node, random.Random(seed), '../.coterie/status', coterie,
                        f'/mnt/{directory}', self.sources)
        for name in os.listdir():
            os.lstat(name)  # the kernel caches its owner
        pipe.send('ready')
        pipe.recv()
        client.run(pace.pause, pace.actions, pace.name_weights, stop=pipe.poll)
        pipe.send(client.steps)
        time.sleep(3600)  # until it is killed, so that its pipe stays open

    def start_worker(self, node, directory, pace):
        ours, theirs = self.processes.Pipe()
        process = self.processes.Process(
            target=self.work, args=(node, directory, pace, self.random.random(), theirs))
        process.start()
        theirs.close()
        return Worker(node, directory, pace, process, ours)

    def strike(self, nemesis, workers):
        """Lets the workers begin, and has the fault come and go."""
        cued = [w for w in workers if w.pace.on_cue and isinstance(nemesis, Behind)]

        def while_behind(node):
            ahead = tell([w for w in cued if w.node != node], 'begin')
            self.c.wait(lambda: all(w.pipe.poll() for w in ahead), 30, 'the others make changes')
            tell([w for w in cued if w.node == node], 'begin')
            nemesis.pause(0.7, 1.2)

        nemesis.while_behind = while_behind
        tell([w for w in workers if w not in cued], 'begin')
        nemesis.pause(0.2, 0.6)
        nemesis.once()
        nemesis.mend()
        self.c.wait_primary(ALL, 90, synced=3)
        nemesis.pause(0.1, 0.4)

    def record(self, nemesis, directories):
        """Returns the steps by directory."""
        workers, steps = [], {d: [] for d in directories}
        try:
            for directory, pace in zip(directories, PACES):
                for node in ALL:
                    workers.append(self.start_worker(node, directory, pace))
            for w in workers:
                w.pipe.recv()
            self.strike(nemesis, workers)
            for w in tell(workers, 'stop'):
                assert w.pipe.poll(90 * FACTOR), f'node {w.node} hangs in {w.directory}'
                steps[w.directory] += w.pipe.recv()
        finally:
            for w in workers:
                w.process.kill()
            for w in workers:
                w.process.join(1)
                w.pipe.close()
        return steps

    def settle(self):
        """Waits until all nodes are equal. Returns those that had conflict records."""
        c = self.c
        c.wait_primary(ALL, 90, synced=3)
        c.wait_equal()
        with_records = [n for n in ALL if json.loads(c.coterie(n, 'conflicts', '--json').stdout)]
        for n in with_records:
            c.coterie(n, 'conflicts', 'drop', '--all')
        self.barrier()
        return with_records

    def barrier(self):
        """Afterwards, all nodes show all changes."""
        self.c.wait(lambda: self.c.coterie(1, 'sync', check=False).returncode == 0, 60,
                    'coterie sync succeeds')
        self.c.wait_equal()

    def round(self, kind):
        c, number = self.c, len(self.faults)
        self.faults.append(kind.__name__)
        self.prepare(kind)
        directories = [f'{number}-{i}' for i in range(len(PACES))]
        for directory in directories:
            make_directory(c.mnt(1) / directory, SOURCES[0])
        self.barrier()
        watch = PowerWatch(c)
        steps = self.record(kind(watch, random.Random(self.random.random())), directories)
        with_records = self.settle()
        every = [step for of_one in steps.values() for step in of_one]
        local = self.acknowledge == 'local' and 'file' not in needs(kind)[0]
        apply_promises(every, local, with_records, watch.power_cuts)
        self.outcomes.update((s.what, s.outcome) for s in every if s.what in CHANGES)
        self.checks.update(s.args for s in every if s.what == 'permits')
        for directory in directories:
            self.judge(directory, steps[directory])
            shutil.rmtree(c.mnt(1) / directory)

    def judge(self, directory, steps):
        final, *others = [final_step(self.c.mnt(n) / directory) for n in ALL]
        try:
            for other in others:
                eq(other.args, final.args, 'the tree on another node')
            self.states = max(self.states, explain(SOURCES[0], steps, final))
        except AssertionError as e:
            if keep := os.environ.get('COTERIE_KEEP'):
                Path(keep, f'repeats-{self.seed}-{directory}.pickle').write_bytes(
                    pickle.dumps((SOURCES[0], steps, final)))
            raise AssertionError(f'directory {directory}, under {self.faults[-1]}: {e}') from None

    def count(self, outcome):
        return sum(n for (_, o), n in self.outcomes.items() if o == outcome)

    def untried(self):
        """What chance has left out so far."""
        kinds = CHANGES.keys() - {'early truncation'}
        return [*(f'a successful {what}' for what in kinds if not self.outcomes[what, DONE]),
                *(f'a chmod by the user with {granted=}' for granted in (True, False)
                  if not self.checks['chmod', granted])]

    def run(self):
        self.c.notes.append(f'seed {self.seed}')
        print(f'acknowledge = {self.acknowledge}: seed {self.seed}', flush=True)
        os.umask(0o022)
        make_sources(self.sources)
        began = time.monotonic()
        for kind in schedule(self.random):
            rounds = ROUNDS_MAX if self.untried() else 3
            if len(self.faults) >= rounds and time.monotonic() - began > SECONDS:
                break
            self.round(kind)
        self.c.notes.append(
            f'{len(self.faults)} rounds ({", ".join(sorted(set(self.faults)))}); changes: '
            + ', '.join(f'{self.count(o)} {o}' for o in (DONE, REFUSED, UNKNOWN))
            + f'; {self.checks.total()} checks of permissions'
            + f'; the longest search had {self.states} states')
        eq(self.untried(), [], 'what never happened')


@test(timeout=volume(300, 1500))
def acknowledge_all(c):
    Run(c, 'all').run()


@test(tier='nightly', timeout=volume(300, 1500))
def acknowledge_local(c):
    Run(c, 'local').run()


@test(timeout=volume(300, 1500))
def acknowledge_local_with_direct_port(c):
    Run(c, 'local', OPTION).run()
