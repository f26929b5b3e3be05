"""Transactions on three nodes."""
import fcntl
import json
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from cluster import NO_QUORUM, TWO_NODE, Cluster, on
from daemon import wait_until
from harness import at_least, at_most, eq, test
from transactions import CONTENT_MAX, assert_equal, fill, snapshot
from versions import undo_last
from watching import Watcher

ALL = (1, 2, 3)
OPTIONS = ['--stall-timeout=3600s']
BACKGROUND = 5  # operations of the daemons themselves
INCREMENTS = 20
INCREMENT = '''
done=0 lost=0
while [ $done -lt $1 ]; do
    old=$(cat /mnt/counter)
    status=0
    echo $((old + 1)) | "$0" put /mnt/counter --if-sha256 $(echo $old | sha256sum | cut -c-64) \\
        2>/dev/null || status=$?
    case $status in 0) done=$((done + 1)) ;; 5) lost=$((lost + 1)) ;; *) exit $status ;; esac
done
echo $lost'''


def source(c: Cluster, files: dict[str, str]) -> Path:
    root = c.dir / 'source'
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir()
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return root


def counters(c: Cluster) -> dict[int, dict[str, int]]:
    return {n: c.status(n)['counters'] for n in ALL}


@test(timeout=120)
def every_node_sees_each_path_at_once(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(1, 'apply', source(c, {'gone': '', 'text': '1', 'type/f': ''}), '--to', '/mnt/a')
    for n in ALL:  # fill the kernels' caches
        snapshot(c.mnt(n) / 'a')
        eq((c.mnt(n) / 'a/new').exists(), False)
    src = source(c, {'new': 'n', 'text': '22', 'type': 'a file'})
    since = '{epoch}.{sequence}'.format(**c.status(1))
    c.coterie(2, 'apply', src, '--to', '/mnt/a', '--delete')
    for n in ALL:
        assert_equal(c.mnt(n) / 'a', src)
    feeds = [c.coterie(n, 'watch', '--since', since, '--count', 6, '--json').stdout for n in ALL]
    eq(len(set(feeds)), 1)
    events = [json.loads(line) for line in feeds[0].splitlines()]
    eq([(e['kind'], e['path']) for e in events],
       [('delete', '/a/type/f'), ('delete', '/a/type'), ('delete', '/a/gone'),
        ('create', '/a/new'), ('write', '/a/text'), ('create', '/a/type')])
    eq(len({e['position'] for e in events}), 1)


@test(timeout=120)
def what_readers_see_during_transactions(c: Cluster) -> None:
    """No error, nothing older than what has returned, no path goes back; under a lock, one set."""
    names, returned, ended = [str(n) for n in range(10, 30)], 0, False

    def publish(version: int) -> None:
        c.inside(1, 'flock', '/mnt/set.lock', c.bin / 'coterie', 'apply',
                 source(c, dict.fromkeys(names, str(version))), '--to', '/mnt/set')

    def read(node: int, locked: bool) -> None:
        seen, last = dict.fromkeys((names[0], names[-1]), 0), False
        while not last:
            last = ended
            with open(c.mnt(node) / 'set.lock', 'rb') as lock:
                if locked:
                    fcntl.flock(lock, fcntl.LOCK_SH)
                for name, before in seen.items():
                    floor = max(before, returned)
                    seen[name] = int(c.read(node, 'set/' + name))
                    at_least(seen[name], floor, f'{name} on node {node}')
                fcntl.flock(lock, fcntl.LOCK_UN)
            if locked:
                eq(len(set(seen.values())), 1, seen)

    c.wait_primary(ALL, 30, synced=3)
    publish(0)
    with ThreadPoolExecutor(3) as pool:
        readers = [pool.submit(read, n, n == 3) for n in ALL]
        try:
            while returned < 30:
                publish(returned + 1)
                returned += 1
        finally:
            ended = True
    for reader in readers:
        reader.result()


@test(timeout=120)
def watchers_on_all_nodes_hear_of_each_path(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(1, 'apply', source(c, {'gone': '', 'text': '1', 'mode': ''}), '--to', '/mnt/w')
    src = source(c, {'new': 'n', 'text': '22', 'mode': '', 'dir/f': ''})
    (src / 'mode').chmod(0o600)
    with ExitStack() as stack:
        watchers = [stack.enter_context(Watcher(c, n, 'w')) for n in ALL]
        c.coterie(2, 'apply', src, '--to', '/mnt/w', '--delete', '--restrict')
        for w in watchers:
            for flag, name in (('DELETE', 'gone'), ('CREATE', 'dir'), ('ATTRIB', 'mode'),
                               ('CREATE', 'new'), ('CLOSE_WRITE', 'new'), ('CLOSE_WRITE', 'text')):
                w.wait_for(flag, name, 30)


@test(timeout=600)
def compare_and_swap_loses_nothing(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'counter', '0\n')
    with ThreadPoolExecutor() as pool:
        lost = list(pool.map(lambda n: int(c.inside(n, 'sh', '-ec', INCREMENT, c.bin / 'coterie',
                                                    INCREMENTS, timeout=600).stdout), ALL))
    eq([c.read(n, 'counter') for n in ALL], [f'{3 * INCREMENTS}\n'] * 3)
    at_least(sum(lost), 1, 'races that a node lost')
    c.notes.append(f'{3 * INCREMENTS} increments, {sum(lost)} failed conditions')


@test(timeout=120)
def a_node_without_quorum_refuses_and_catches_up(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    c.script('partition', '1,2', '3')
    c.wait_not_primary(3, 60)
    c.wait_primary([1, 2], 60, synced=2)
    src = source(c, {})
    fill(src, 200, 1 << 20)
    for argv in (['put', '/mnt/b'], ['apply', src, '--to', '/mnt/b']):
        done = c.coterie(3, *argv, check=False)
        eq((done.returncode, done.stdout, done.stderr.count('\n'), 'quorum' in done.stderr),
           (NO_QUORUM, '', 1, True), done.stderr)
    eq((c.mnt(3) / 'b').exists(), False)
    c.coterie(1, 'apply', src, '--to', '/mnt/b')
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    assert_equal(c.mnt(3) / 'b', src)


@test(timeout=120)
@on(TWO_NODE)
def a_lost_transaction_has_a_conflict_record_per_path(c: Cluster) -> None:
    c.wait_primary([1, 2], 60, synced=2)
    files = {'gone/f': '', 'text': '1', 'mode': '', 'same': ''}
    c.coterie(1, 'apply', source(c, files), '--to', '/mnt/a')
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 60, synced=1)
    src = source(c, {'new/f': 'n', 'text': '2', 'mode': '', 'same': ''})
    (src / 'mode').chmod(0o600)
    c.coterie(2, 'apply', src, '--to', '/mnt/a', '--delete', '--restrict')
    for i in range(150):
        c.write(1, 'winner', str(i))
    c.script('heal')
    c.wait_primary([1, 2], 60, synced=2)
    eq(sorted(r['path'] for r in json.loads(c.coterie(2, 'conflicts', '--json').stdout)),
       ['/a/gone', '/a/gone/f', '/a/mode', '/a/new', '/a/new/f', '/a/text'])
    c.coterie(2, 'conflicts', 'apply', '--all')
    assert_equal(c.mnt(1) / 'a', src)


@test(tier='nightly', timeout=300)
def ten_thousand_paths_and_64_mib(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    src = source(c, {})
    fill(src, 10000, CONTENT_MAX)
    (c.mnt(1) / 'large/d99').mkdir(parents=True)
    with Watcher(c, 2, 'large/d99') as watcher:
        status, before, began = c.status(1), counters(c), time.monotonic()
        changes = c.coterie(1, 'apply', src, '--to', '/mnt/large').stdout.count(' /')
        c.notes.append(f'{changes} paths in {time.monotonic() - began:.1f} s')
        for i in range(9900, 10000):  # the last of the transaction
            watcher.wait_for('CLOSE_WRITE', f'f{i}', 30)
    eq(c.wait_equal()[0], status['epoch'], 'nobody was expelled')
    assert_equal(c.mnt(3) / 'large', src)
    since = '{epoch}.{sequence}'.format(**status)
    feed = c.coterie(2, 'watch', '--since', since, '--count', changes, '--json').stdout
    eq([json.loads(line)['part'] for line in feed.splitlines()], list(range(1, changes + 1)))
    for n in ALL:
        c.coterie(n, 'sync', '--checkpoint')
    for n, after in counters(c).items():
        written = [after[k] - before[n][k] for k in ('content_bytes', 'log_bytes', 'home_bytes')]
        at_most(after['operations'] - before[n]['operations'], 1 + BACKGROUND, 'operations')
        at_least(written[0], CONTENT_MAX, f'content bytes of node {n}')
        at_most(sum(written), CONTENT_MAX * 1.1, f'bytes that node {n} wrote')
    c.notes.append(f'content file, log, database: {written} bytes')
    c.coterie(3, 'apply', source(c, {}), '--to', '/mnt/large', '--delete')
    eq([os.listdir(c.mnt(n) / 'large') for n in ALL], [[]] * 3)


APPENDER = """
import os, sys
busy, later, idle = (os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND) for _ in range(3))
os.write(busy, sys.argv[2].encode())
input('open\\n')
for call, *arguments in (os.close, busy), (os.write, later, b'x'), (os.close, idle):
    try:
        call(*arguments)
        print('ok')
    except OSError:
        print('fails')"""


@test(timeout=120)
def appends_to_a_file_that_undo_has_replaced_do_not_vanish(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(2, 'set', 'gather_time=60s')
    for n, unsent in (1, ''), (2, 'unsent line'):
        log = c.mnt(n) / f'log{n}'
        log.write_text('good')
        c.coterie(3, 'apply', source(c, {log.name: 'typo'}))
        with subprocess.Popen([sys.executable, '-uc', APPENDER, log, unsent], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
            assert writer.stdout
            writer.stdout.readline()
            undo_last(c.coterie, f'/mnt/{log.name}', node=1)
            said = writer.communicate('\n')[0].split()
        eq((said, log.read_text()), (['fails' if unsent else 'ok', 'fails', 'ok'], 'good'))
    wait_until(lambda: c.status(2)['conflicts']['records'] == 1, 60, 'the record')
    assert '/log2' in c.coterie(2, 'conflicts').stdout
