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
from harness import at_least, eq, group_options, test, volume
from nemesis import ALL, NEMESES, Behind, BehindDaemon, Lagging
from repeats_client import SOURCES, Client, final_step, make_sources
from repeats_model import CHANGES, DONE, REFUSED, UNKNOWN, PowerCut, apply_promises
from repeats_search import explain

group_options(__name__, long=True, serial_if_long=True, seconds=80)

TOKEN_MS = 1000
SECONDS = volume(25, 900)
# For each directory, the mean seconds between the actions of a client. Quick clients collide.
# Slow ones begin a call late in a fault, and leave its result for others to see.
PAUSES = (0.01, 0.05, 0.2, *[0.7] * 8, *[1.5] * 16)
ACTIONS = 100  # of a client in a round, at most
BEHIND = (Behind, Lagging, Behind, BehindDaemon)
# A power cut of all nodes may take back what was not flushed, which cluster.matrix judges.
OTHERS = tuple(n for n in NEMESES.values() if not hasattr(n, 'only'))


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
    def __init__(self, c, acknowledge):
        self.c, self.acknowledge, self.started_with = c, acknowledge, None
        self.seed = int(os.environ.get('COTERIE_SEED') or random.SystemRandom().randrange(1 << 32))
        self.random = random.Random(self.seed)
        self.sources = c.dir.parent / f'sources-{acknowledge}'
        self.processes = multiprocessing.get_context('fork')
        self.outcomes, self.faults, self.states = collections.Counter(), [], 0

    def prepare(self, nemesis):
        options, preload = needs(nemesis)
        if self.started_with != (options, preload):
            self.c.down()
            self.c.up(f'--acknowledge={self.acknowledge}', '--ack-timeout=2s', *options,
                      preload=preload)
            self.started_with = options, preload
        self.c.wait_primary(ALL, 60, synced=3)

    def work(self, node, directory, pause, seed, stop, pipe):
        """The process of one client."""
        c = self.c
        os.umask(0o022)
        os.chdir(c.mnt(node) / directory)
        coterie = ['nsenter', '-t', str(c.init_pid(node)), '-m', '-n', '-u', '-p', '--',
                   str(c.bin / 'coterie')]
        client = Client(node, random.Random(seed), '../.coterie/status', coterie,
                        f'/mnt/{directory}', self.sources)
        pipe.send('ready')
        client.run(pause, ACTIONS, stop.poll)
        pipe.send(client.steps)

    def record(self, nemesis, directories):
        """Returns the steps by directory."""
        stop, stopper = self.processes.Pipe(duplex=False)
        clients, steps = [], {d: [] for d in directories}
        try:
            for directory, pause in zip(directories, PAUSES):
                for node in ALL:
                    ours, theirs = self.processes.Pipe(duplex=False)
                    process = self.processes.Process(target=self.work, args=(
                        node, directory, pause, self.random.random(), stop, theirs))
                    process.start()
                    theirs.close()
                    clients.append((directory, process, ours))
            for _, _, pipe in clients:
                pipe.recv()
            nemesis.pause(0.2, 0.6)
            nemesis.once()
            nemesis.mend()
            self.c.wait_primary(ALL, 90, synced=3)
            nemesis.pause(0.1, 0.4)
            stopper.send('stop')
            for directory, _, pipe in clients:
                assert pipe.poll(90 * FACTOR), f'a client in {directory} hangs'
                steps[directory] += pipe.recv()
        finally:
            for _, process, pipe in clients:
                process.kill()
                process.join(10)
                pipe.close()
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
        directories = [f'{number}-{i}' for i in range(len(PAUSES))]
        for directory in directories:
            shutil.copytree(self.sources / '0', c.mnt(1) / directory)
        self.barrier()
        watch = PowerWatch(c)
        steps = self.record(kind(watch, random.Random(self.random.random())), directories)
        with_records = self.settle()
        every = [step for of_one in steps.values() for step in of_one]
        local = self.acknowledge == 'local' and 'file' not in needs(kind)[0]
        apply_promises(every, local, with_records, watch.power_cuts)
        self.outcomes.update((s.what, s.outcome) for s in every if s.what in CHANGES)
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

    def run(self):
        self.c.notes.append(f'seed {self.seed}')
        print(f'acknowledge = {self.acknowledge}: seed {self.seed}', flush=True)
        os.umask(0o022)
        make_sources(self.sources)
        began = time.monotonic()
        for kind in schedule(self.random):
            if len(self.faults) >= 3 and time.monotonic() - began > SECONDS:
                break
            self.round(kind)
        self.c.notes.append(
            f'{len(self.faults)} rounds ({", ".join(sorted(set(self.faults)))}); changes: '
            + ', '.join(f'{self.count(o)} {o}' for o in (DONE, REFUSED, UNKNOWN))
            + f'; the longest search had {self.states} states')
        for what in CHANGES.keys() - {'early truncation'}:
            at_least(self.outcomes[what, DONE], 1, f'successful calls of the kind {what}')


@test(timeout=volume(300, 1500))
def acknowledge_all(c):
    Run(c, 'all').run()


@test(timeout=volume(300, 1500))
def acknowledge_local(c):
    Run(c, 'local').run()
