"""Samples the memory of a daemon that is never restarted, under mixed work and faults.

In a round, all nodes work (soak_work.py) through one fault, and once more when it is over. Then
node 1's daemon is sampled. A cycle has one round for each fault. The samples are printed in KiB.

The resident size cannot show a small leak, because it also rises when old buffers are first
touched. So the tests go by the bytes that the allocator has handed out (heapfigures.c).
"""
import collections
import os
import random
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import nemesis
from harness import at_most, eq
from machine import need_plain_build
from nemesis import ALL

PROGRAMS = ('inotifywait', 'setpriv', 'fsfreeze', 'flock')
WORK = Path(__file__).with_name('soak_work.py')
KIB, MIB = 1 << 10, 1 << 20
# With their default limits, the history and the cluster log would take hours to fill.
SETTINGS = ('history_bytes_max=4M', 'log_entries_max=64', 'temp_names=*.tmp')
# A round has some 1,500 operations, and the smallest allocation takes 32 bytes.
GROWTH_PER_ROUND_MAX = 4 * KIB
# The slowest to fill are the 4,096 touches of the lineage, and the free runs of the content file.
CALM_ROUNDS = 70
ZSTD_MAX = 3 * MIB  # two idle contexts. They grow and shrink in steps, so they are counted apart
OVERHEAD_MAX = 2 * MIB  # data of the libraries, and free parts of the heap's pages

Sample = collections.namedtuple('Sample', 'resident anonymous file shared stacks '
                                'in_use free mapped zstd descriptors threads')


class Aimed(random.Random):
    """Makes a nemesis choose this node."""
    node = 0

    def choice(self, seq):
        return self.node if seq is ALL else super().choice(seq)


class FarBehind(nemesis.Behind):
    """The others' logs no longer reach back, so the node catches up by difference."""

    def while_behind(self, node):
        donors = [n for n in ALL if n != node]
        for _ in range(3):
            self.c.write(donors[0], 'missed', str(self.r.random()))
            for n in donors:
                self.c.coterie(n, 'sync', '--checkpoint')


COMMON_FAULTS = ((nemesis.Killed, 2), (nemesis.PartitionOfOne, 1), (nemesis.SlowDisk, 3),
                 (nemesis.KilledCorosync, 1), (nemesis.Killed, 3), (nemesis.BehindDaemon, 1),
                 (FarBehind, 2), (nemesis.SlowDisk, 1), (nemesis.KilledCorosync, 3))
WITH_TAKEOVER = (*COMMON_FAULTS, (FarBehind, 1))
WITHOUT_TAKEOVER = (*COMMON_FAULTS, (nemesis.PartitionOfOne, 2))
CYCLE = len(WITH_TAKEOVER)


def daemon_pid(c):
    return int(c.script('pid', 1, 'daemon').stdout)


def stack_bytes(smaps):
    """A thread's stack is an unnamed mapping that follows a guard page."""
    total, guarded = 0, False
    for access, name, kib in re.findall(
            r'(?ms)^\w+-\w+ (\S+) \S+ \S+ \d+ *(.*?)$.*?^Anonymous: +(\d+)', smaps):
        if name == '[stack]' or (guarded and not name):
            total += int(kib) * KIB
        guarded = access == '---p' and not name
    return total


class Soak:
    """Starts the cluster anew, and runs rounds on it."""

    def __init__(self, c):
        need_plain_build(SimpleNamespace(pid=daemon_pid(c)), 'it has an allocator of its own')
        c.down()
        c.group_preload = str(c.bin / 'libheapfigures.so')
        # Free blocks in the threads' caches would count as used, and those fill slowly.
        with mock.patch.dict(os.environ, GLIBC_TUNABLES='glibc.malloc.tcache_count=0'):
            c.up()
        for setting in SETTINGS:
            c.coterie(1, 'set', setting)
        self.c, self.pid, self.r, self.rounds = c, daemon_pid(c), Aimed(1), 0
        self.run_dir = c.mnt(1).parent / 'run'
        print('round operations', *Sample._fields)

    def work(self, weather, meanwhile=lambda: None):
        c = self.c
        with ThreadPoolExecutor(len(ALL)) as pool:
            workers = [pool.submit(c.inside, n, sys.executable, WORK, c.bin / 'coterie', n,
                                   self.rounds, weather) for n in ALL]
            meanwhile()
        for worker in workers:
            worker.result()
        c.wait_primary(ALL, 90, synced=3)
        c.wait_equal()

    def sample(self):
        proc, figures = Path('/proc', str(self.pid)), self.run_dir / 'heap-figures'
        self.c.coterie(1, 'sync', '--checkpoint')
        figures.write_text('')
        operations = self.c.status(1)['sequence']  # the connection makes the daemon fill it
        status = dict(re.findall(r'(\w+):\s+(\d+)', (proc / 'status').read_text()))
        sizes = [int(status[key]) * KIB for key in ('VmRSS', 'RssAnon', 'RssFile', 'RssShmem')]
        sizes += [stack_bytes((proc / 'smaps').read_text()), *map(int, figures.read_text().split())]
        counts = len(os.listdir(proc / 'fd')), int(status['Threads'])
        print(self.rounds, operations, *(size // KIB for size in sizes), *counts, flush=True)
        return Sample(*sizes, *counts)

    def warm_up(self, faults):
        """Fills the tables that have a limit. Rounds without a fault do most of that sooner."""
        for _ in range(CALM_ROUNDS):
            self.rounds += 1
            self.work('calm')
            if self.rounds % 2 == 0:
                self.c.coterie(1, 'sync', '--checkpoint')
        self.run(faults)

    def run(self, faults, leak_bytes=0):
        """Returns a sample for each fault."""
        samples = []
        for kind, self.r.node in faults:
            self.rounds += 1
            self.work('faulty', lambda: (time.sleep(1), kind(self.c, self.r).once()))
            self.work('calm')
            (self.run_dir / 'heap-leak').write_bytes(bytes(leak_bytes))
            samples.append(self.sample())
        eq(daemon_pid(self.c), self.pid, "node 1's daemon")
        return samples

    def catch_ups(self, by):
        return (self.run_dir / 'coterie/coteried.log').read_text().count(' by ' + by)


def allocated(sample):
    return sample.in_use + sample.mapped


def growth_per_round(values):
    """From the mean of the first cycle to that of the last."""
    return (sum(values[-CYCLE:]) - sum(values[:CYCLE])) // CYCLE // (len(values) - CYCLE)


def rise(values):
    """By how much all of the last cycle lies above all of the first."""
    return min(values[-CYCLE:]) - max(values[:CYCLE])


def assert_level(c, samples):
    heap, series = [allocated(s) - s.zstd for s in samples], Sample(*zip(*samples))
    c.notes.append(f'{len(samples)} rounds: {min(heap)} to {max(heap)} bytes allocated, '
                   f'{growth_per_round(heap):+} per round')
    at_most(growth_per_round(heap), GROWTH_PER_ROUND_MAX, 'bytes kept per round')
    at_most(max(series.zstd), ZSTD_MAX, 'bytes of compression contexts')
    at_most(max(s.anonymous - s.stacks - allocated(s) for s in samples), OVERHEAD_MAX,
            'resident bytes that are neither allocated nor stacks')
    at_most(rise(series.shared), 256 * KIB, 'rise of the shared bytes')
    at_most(rise(series.stacks), 256 * KIB, 'rise of the bytes in stacks')
    # Some threads start at their first use. What leaks once per cycle rises by two.
    at_most(rise(series.threads), 1, 'rise of the threads')
    at_most(rise(series.descriptors), 1, 'rise of the descriptors')


def soak_of(c):
    if not hasattr(c, 'soak') or c.soak.pid != daemon_pid(c):
        c.soak = Soak(c)
        c.soak.warm_up(WITH_TAKEOVER * 2)
    return c.soak
