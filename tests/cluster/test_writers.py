"""Several nodes write the same things at the same time, and read what others write."""
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from harness import at_least, eq, group_options, test, volume
from shared_files import line

group_options(__name__, labels=['tsan'], long=True, serial_if_soak=True)

ALL = (1, 2, 3)
# However slow the machine is: a file that is open for long is not written before it is closed, and nobody is expelled.
OPTIONS = ['--gather-time=60s', '--ack-timeout=60s']
APPENDS = volume(150, 1500, soak=10000)
CLAIMS = volume(150, 600, soak=2000)
READS = volume(750, 10000, soak=100000)
PROGRAM = Path(__file__).parent / 'shared_files.py'


def start(c, role, node, directory, *arguments):
    return subprocess.Popen([sys.executable, str(PROGRAM), role, str(c.mnt(node) / directory), str(node), *map(str, arguments)],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def end(process):
    """What it printed."""
    out, _ = process.communicate()
    eq(process.returncode, 0, 'a process of the test')
    return json.loads(out)


def fresh(c, name):
    c.wait_primary(ALL, 30, synced=3)
    os.mkdir(c.mnt(1) / name)
    return name


def whole_and_all_there(c, path, lengths, count):
    """Each line is one that was written, and each that was written is there once and in its writer's order, on every node."""
    for n in ALL:
        lines = (c.mnt(n) / path).read_bytes().splitlines(keepends=True)
        found = {node: [x for x in lines if x.startswith(b'%d ' % node)] for node in lengths}
        for node, least in lengths.items():
            eq(found[node] == [line(str(node), i, least) for i in range(count)], True, 'lines of node %d, seen on node %d: %d' % (node, n, len(found[node])))
        eq(len(lines), count * len(lengths), 'lines')


@test(timeout=60 + APPENDS // 4)
def appended_lines_are_whole(c):
    """Two nodes append to one file, each line by an open, a write and a close; then all three through one descriptor each, with fsync."""
    d, began = fresh(c, 'appends'), time.monotonic()
    writers = [start(c, 'append', 1, d, APPENDS, 10), start(c, 'append', 2, d, APPENDS, 60)]
    for w in writers:
        end(w)
    whole_and_all_there(c, d + '/appended', {1: 10, 2: 60}, APPENDS)
    c.notes.append('2 x %d appends in %.0f s' % (APPENDS, time.monotonic() - began))
    for w in [start(c, 'keep', n, d, APPENDS) for n in ALL]:
        end(w)
    whole_and_all_there(c, d + '/kept', {n: 20 for n in ALL}, APPENDS)
    c.wait_equal()


@test(timeout=60 + CLAIMS)
def one_exclusive_creator_wins(c):
    """Two processes on one node and one on each other want the same names: each name has one owner, and his number in it everywhere."""
    d = fresh(c, 'claims')
    claimers = [(n, start(c, 'claim', n, d, CLAIMS)) for n in (1, 1, 2, 3)]
    won = [(n, end(p)) for n, p in claimers]
    winners = {}
    for n, names in won:
        for i in names:
            winners.setdefault(i, []).append(n)
    eq({i: len(w) for i, w in winners.items()}, {i: 1 for i in range(CLAIMS)}, 'winners of each name')
    for n in ALL:
        eq([(c.mnt(n) / d / ('c%d' % i)).read_text() for i in range(CLAIMS)], [str(winners[i][0]) for i in range(CLAIMS)], 'on node %d' % n)
    c.notes.append('%d names: %s' % (CLAIMS, ', '.join('node %d won %d' % (n, len(names)) for n, names in won)))


@test(timeout=60 + READS // 4)
def replaced_files_are_whole(c):
    """Files that are replaced by rename all the time are never torn, missing or older than before, on any node, by read(2) or mmap(2)."""
    d = fresh(c, 'replaced')
    sizes = {4000: READS * 5 // 36, 1 << 20: READS // 36}  # three nodes, two ways each
    writers = {size: start(c, 'replace', 1, d, size) for size in sizes}
    try:
        for size in sizes:
            c.wait(lambda path=c.mnt(3) / d / ('replaced-%d' % size): path.exists(), 20, 'the first version')
        readers = [(n, size, how, start(c, 'check', n, d, size, count, how)) for size, count in sizes.items() for n in ALL for how in ('read', 'mmap')]
        total = {}
        for n, size, how, process in readers:
            seen = end(process)
            eq((seen['torn'], seen['missing'], seen['backwards']), (0, 0, 0), '%d bytes by %s on node %d: %s' % (size, how, n, seen))
            for k, v in seen.items():
                total[k] = total.get(k, 0) + v
    finally:
        for w in writers.values():
            w.stdin.close()
    versions = {size: json.loads(w.stdout.read()) for size, w in writers.items()}
    eq([c.wait_ended(w, 'the writer ends') for w in writers.values()], [0, 0])
    for size, count in versions.items():
        at_least(count, 5, 'versions of %d bytes' % size)
    c.notes.append('%s; versions written: %s' % (total, versions))


@test(timeout=60)
def in_place_changes_come_once(c):
    """A file rewritten in place, in several writes, is the old one on other nodes until it is closed: one operation each."""
    path = fresh(c, 'in-place') + '/file'
    c.write(1, path, 'version 0 \n')
    before, early, late = c.status(3)['counters']['content_operations'], [], []
    for i in range(1, 21):
        with open(c.mnt(1) / path, 'w', buffering=1) as f:
            for part in range(4):
                f.write('version %d %d\n' % (i, part))
                early += [(c.mnt(n) / path).read_text().split()[1] != str(i - 1) for n in (2, 3)]
        late += [(c.mnt(n) / path).read_text() != ''.join('version %d %d\n' % (i, part) for part in range(4)) for n in ALL]
    eq(sum(early), 0, 'looks before the close that show the new content')
    eq(c.status(3)['counters']['content_operations'] - before, 20, 'operations that wrote content')
    eq(sum(late), 0, 'looks after the close that do not show all of the new content')


@test(timeout=60)
def tail_follows(c):
    """tail -f on one node shows what the others append."""
    d = fresh(c, 'tail')
    path = d + '/log'
    c.write(1, path, 'begin\n')
    out = c.dir / 'tail-out'
    with open(out, 'w') as f:
        tail = subprocess.Popen(['nsenter', '-t', str(c.init_pid(3)), '-m', '-n', '-u', '-p', '--', 'tail', '-n', '+1', '-s', '0.1', '-f', '/mnt/' + path],
                                stdout=f, stdin=subprocess.DEVNULL)
    try:
        want = ['begin']
        for i in range(30):
            n = i % 3 + 1
            with open(c.mnt(n) / path, 'a') as f:
                f.write('line %d of node %d\n' % (i, n))
            want.append('line %d of node %d' % (i, n))
        c.wait(lambda: out.read_text().splitlines() == want, 15, 'everything is shown')
    finally:
        tail.kill()
        tail.wait()


@test(timeout=60)
def signals_are_no_errors(c):
    """A program that is signalled all the time, and goes on after each signal, meets no EINTR while its calls wait for other nodes."""
    errors, signals = end(start(c, 'signalled', 1, fresh(c, 'signals'), 100))
    eq(errors, [], 'errors, among %d signals' % signals)
    at_least(signals, 100, 'signals')
