"""A half-dead node does not stop the others, and every node names it and the cause."""
import json
import os
import signal
import threading
import time
from contextlib import contextmanager
from pathlib import Path

from harness import eq, group_options, test
from metrics import parse

group_options(__name__, seconds=80)

ALL = (1, 2, 3)
PRELOAD = 'libslowflush.so'
TOKEN_MS = 6000


def slow(c, node):
    return [(s['node'], s['symptom'], s['disk']) for s in c.status(node)['slow']]


def faults(c, node):
    findings = json.loads(c.coterie(node, 'doctor', '--json', check=False).stdout)
    return {f['check']: f['finding'] for f in findings if f['level'] == 'fault'}


def begin(c, ack_timeout):
    c.wait_primary(ALL, 90, synced=3)
    for node in ALL:
        c.coterie(node, 'set', f'ack_timeout={ack_timeout}')


def save(c, node):
    with open(c.mnt(node) / 'saved', 'wb', buffering=0) as file:
        file.write(os.urandom(8))
        os.fsync(file.fileno())


@contextmanager
def repeating(function):
    done, errors = threading.Event(), []

    def loop():
        try:
            while not done.wait(0.2):
                function()
        except OSError as error:
            errors.append(error)
    thread = threading.Thread(target=loop, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join(60)
    eq(errors, [])


@contextmanager
def flushes_take(c, ms):
    c.inside(3, 'truncate', '-s', ms, '/run/flush-delay')
    try:
        yield
    finally:
        c.inside(3, 'rm', '/run/flush-delay')


def wait_named(c, nodes, symptom, disk):
    for node in nodes:
        c.wait(lambda: slow(c, node) == [(3, symptom, disk)], 60, lambda: (node, slow(c, node)))


def assert_told(c, nodes, words, disk):
    for node in nodes:
        status = ' '.join(c.coterie(node, 'status', check=False).stdout.split())
        assert words in status and 'nothing to do' not in status, status
        found = faults(c, node)
        assert 'node 3 (node3)' in found['slow'] and words in found['slow'], found
        assert 'node 1' not in str(found) and 'node 2' not in str(found), found
        samples = parse(c.coterie(node, 'metrics').stdout)[1]
        eq([samples[f'coterie_member_{name}{{node="{n}",name="node{n}"}}']
            for name in ('slow', 'slow_disk') for n in ALL], [0, 0, 1, 0, 0, int(disk)])


def wait_logged(c, words):
    c.wait(lambda: words in c.coterie(2, 'log').stdout, 30, f'the cluster log says "{words}"')


@test(timeout=180)
def a_starved_daemon_is_named_and_stays(c):
    begin(c, '60s')
    pid, epoch = int(c.script('pid', 3, 'daemon').stdout), c.status(1)['adopted']

    def starve():
        os.kill(pid, signal.SIGSTOP)
        time.sleep(2)
        os.kill(pid, signal.SIGCONT)
    with repeating(starve), repeating(lambda: c.write(1, 'file', str(time.time()))):
        wait_named(c, ALL, 'late', False)
    assert_told(c, ALL, 'its daemon is slow to answer', False)
    wait_logged(c, 'node 3 (node3) delayed writes by about')
    eq(c.status(1)['adopted'], epoch)


@test(timeout=180)
def only_the_node_knows_that_its_disk_delays_its_answers(c):
    begin(c, '60s')
    c.coterie(3, 'set', 'sync_method=fdatasync')
    c.coterie(3, 'set', 'sync_level=file')
    with flushes_take(c, 1500), repeating(lambda: c.write(1, 'file', str(time.time()))):
        wait_named(c, ALL, 'late', True)
    c.coterie(3, 'set', 'sync_level=filesystem')
    assert_told(c, ALL, 'its disk is slow', True)
    wait_logged(c, 'its disk is slow')


@test(timeout=180)
def fsync_returns_while_a_disk_takes_writes_but_never_flushes(c):
    for symptom in ('expelled', 'flapping'):
        begin(c, '3s')
        with flushes_take(c, 3600_000), repeating(lambda: c.write(1, 'file', str(time.time()))):
            save(c, 2)
            wait_named(c, (1, 2), symptom, True)
    begin(c, '60s')
    wait_named(c, ALL, 'flapping', True)
    c.wait(lambda: '[[3,4,true,0]]' in c.coterie(2, 'node', 'get').stdout, 30, 'the published form')
    wait_logged(c, 'node 3 (node3) is expelled again and again: its disk is slow')
    c.coterie(3, 'stop')  # as the remedy says
    for node in 1, 2:
        c.wait(lambda n=node: slow(c, n) == [], 30, 'no finding about a stopped node')
    c.script('start', 3, 'daemon')


@test(timeout=180)
def a_frozen_node_blames_itself(c):
    begin(c, '3s')
    c.inside(3, 'sh', '-c', 'mountpoint -q /var/lib/coterie && fsfreeze -f /var/lib/coterie')
    try:
        save(c, 1)
        wait_named(c, [3], 'hung', True)
        assert_told(c, [3], 'its disk hangs or is frozen', True)
    finally:
        c.inside(3, 'fsfreeze', '-u', '/var/lib/coterie')
    begin(c, '60s')
    c.wait_equal()


@test
def doctor_warns_near_the_memory_limit(c):
    """The limit is in a mock of the control groups, which only this doctor sees."""
    def finding(limit):
        script = ('mount -t tmpfs tmpfs /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory; '
                  'echo "$1" | tee memory.max >memory/memory.limit_in_bytes; "$2" doctor --json')
        done = c.inside(1, 'unshare', '-m', 'sh', '-ec', script, '-', limit, c.bin / 'coterie',
                        check=False)
        return next(f['level'] for f in json.loads(done.stdout) if f['check'] == 'memory')
    status = Path('/proc', c.script('pid', 1, 'daemon').stdout.strip(), 'status').read_text()
    used = sum(int(line.split()[1]) * 1024 for line in status.splitlines()
               if line.startswith(('RssAnon', 'RssShmem', 'VmSwap')))
    eq([finding(limit) for limit in ('max', used * 10 // 7, used // 2)], ['ok', 'advice', 'fault'])
