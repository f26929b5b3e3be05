"""What a node stores in the README's idle day (bench/cluster/idle_day.py), with lazy_paths.

Checkpoints are half an hour apart, so the updates come without pauses, and the timers' work is
done for them: the filesystem commits after each turn, and the daemon flushes as often as it would.

A checkpoint takes far less than the 5 s between two commits, so each commit waits until the daemon
is idle. Otherwise several would fall into one checkpoint, and each would add 16 KiB or more.
"""
import os
import random
import time

import peer
from machine import syncfs
from measure import KIB, MIB, PARTS, Place, Result, write_file

AGENTS = ('agent0', 'agent1', 'agent2')
FILES = 1000  # as in the benchmark; pmxcfs writes 30 % less with an otherwise empty tree
TURN_SECONDS = 5
FLUSH_SECONDS = 57  # a twentieth before the default lazy_interval ends
TURNS_PER_DAY = 24 * 3600 // TURN_SECONDS
PMXCFS_PER_DAY = 3062 * MIB  # as in the README; used unless a pmxcfs is given
OPTIONS = ['--lazy-paths=/*/status,/priv/lock', '--lazy-interval=1h']


def prepare(place):
    for name in ('priv/lock', 'files', 'names'):
        os.makedirs(f'/proc/self/fd/{place.fd}/{name}', exist_ok=True)
    for i in range(FILES):
        write_file(place, f'files/{i}', random.Random(i).randbytes(KIB), os.O_CREAT)
        write_file(place, f'names/{i}', b'', os.O_CREAT)
    for writer in (*AGENTS, 'manager'):
        os.mkdir(writer, dir_fd=place.fd)
        os.mkdir(f'priv/lock/{writer}', dir_fd=place.fd)


def turn(place, number, seconds=0):
    writers = (*AGENTS, 'manager') if number % 2 else AGENTS
    for writer in writers:
        new = f'{writer}/status.tmp.1'
        os.utime(f'priv/lock/{writer}', (0, int(time.time()) + number), dir_fd=place.fd)
        write_file(place, new, random.Random(f'{writer} {number}').randbytes(KIB), os.O_CREAT)
        os.rename(new, f'{writer}/status', src_dir_fd=place.fd, dst_dir_fd=place.fd)
        time.sleep(seconds / len(writers))


def pmxcfs_per_day(program, directory):
    """Five minutes at their real pace, because its bytes depend on the kernel's timers."""
    result = peer.measure(program, directory, 'ext4', 60, KIB,
                          lambda p, i: turn(p, i, TURN_SECONDS), prepare)
    return result['bytes'] * TURNS_PER_DAY


def day(directory, cycles, pmxcfs=None):
    """An update is one turn. They go on until the daemon has made `cycles` checkpoints."""
    with Place(directory, size=512 * MIB, options=OPTIONS) as place:
        prepare(place)
        place.settle()
        first = last = place.reading()
        n = 0
        while last['checkpoints'] < first['checkpoints'] + cycles:
            n += 1
            turn(place, n)
            place.daemon.wait_idle()
            if n * TURN_SECONDS % FLUSH_SECONDS < TURN_SECONDS:
                os.fsync(place.fd)
                last = place.reading()
            syncfs(place.image.directory)
        place.image.settle()
        each = {name: (value - first[name]) / n for name, value in place.reading().items()}
    parts = {part: each[part + '_bytes'] for part in PARTS}
    theirs = pmxcfs_per_day(pmxcfs, directory + '-pmxcfs') if pmxcfs else PMXCFS_PER_DAY
    return Result(n=n, size=0, fs='ext4', bytes=each['device'], flushes=each['flushes'],
                  amplification=None, rest=each['device'] - sum(parts.values()), **parts,
                  percent_of_pmxcfs=100 * each['device'] * TURNS_PER_DAY / theirs)
