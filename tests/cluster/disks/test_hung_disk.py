"""A member whose disk hangs steps out once the others go on without it, and only then."""
import errno
import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import stalled
from cluster import FACTOR
from harness import eq, fails, group_options, test
from metrics import parse
from test_locks import Locker

group_options(__name__, seconds=50)

ALL = (1, 2, 3)
OPTIONS = ('--ack-timeout', '2s')
DISK = '/var/lib/coterie'
REASON = 'the disk that holds the database hangs'
MIB = 1 << 20


@contextmanager
def frozen(c, *nodes):
    for node in nodes:
        c.inside(node, 'sh', '-c', f'mountpoint -q {DISK} && fsfreeze -f {DISK}')
    try:
        yield
    finally:
        for node in nodes:
            c.inside(node, 'fsfreeze', '-u', DISK)


def wait_stepped_out(c, node):
    c.wait(lambda: REASON in c.status(node)['reason'], 20, lambda: c.reason(node))


def wait_blocked(c, node, sequence):
    """Until that operation has come back from the ring, the node still sends further ones."""
    def is_blocked():
        status = c.status(node)
        return status['sequence'] >= sequence and status['store']['disk_wait_ms'] > 0
    c.wait(is_blocked, 20, 'the operation waits for the disk')


def wait_back(c):
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()


def error_of(function, *args):
    try:
        return function(*args) or 'ok'
    except OSError as e:
        return errno.errorcode[e.errno]


def resident(c, node, program):
    statm = Path('/proc', c.script('pid', node, program).stdout.strip(), 'statm')
    return int(statm.read_text().split()[1]) * os.sysconf('SC_PAGESIZE')


def assert_reported(c):
    status = c.status(3)
    eq([status[key] for key in ('writable', 'primary', 'stalled')], [False] * 3)
    text = ' '.join(c.coterie(3, 'status', check=False).stdout.split())
    assert 'read-only' in text and REASON in text, text
    eq(parse(c.coterie(3, 'metrics').stdout)[1]['coterie_writable'], 0)
    findings = json.loads(c.coterie(3, 'doctor', '--json', check=False).stdout)
    faults = {f['check']: f['finding'] for f in findings if f['level'] == 'fault'}
    assert REASON in faults['writable'] and 'corosync' not in faults, faults
    c.wait(lambda: len(c.status(1)['members']) == 2, 20, 'node 3 has left the group')
    eq([(s['node'], s['symptom'], s['disk']) for s in c.status(1)['slow']], [(3, 'expelled', True)])
    eq(parse(c.coterie(1, 'metrics').stdout)[1]['coterie_members_expelled'], 1)
    text = c.coterie(1, 'status', check=False).stdout
    assert 'until its disk keeps up' in text and 'start coteried' not in text, text
    refusal = c.coterie(3, 'restart', check=False)
    assert refusal.returncode != 0 and REASON in refusal.stderr, refusal


@test(timeout=180)
def waiting_calls_end(c):
    """The first call is its own, so the others apply it although it fails."""
    wait_back(c)
    top = c.mnt(3) / 'app'
    top.mkdir()
    (top / 'conf').write_text('value')
    (c.mnt(3) / 'mode').touch(0o644)
    stalled.prepare(c.mnt(3))
    holder = Locker(c, 1, 'wanted')
    waiter, taker, releaser = (Locker(c, 3, name) for name in ('wanted', 'free', 'held'))
    eq((holder.do('flock', 'ex'), releaser.do('flock', 'ex')), ('ok', 'ok'))
    waiter.ask('flock', 'ex')
    c.wait(lambda: 'wait' in c.coterie(1, 'locks').stdout, 20, 'the lock is waited for')
    c.coterie(3, 'sync')
    sequence = c.status(3)['sequence']
    with ThreadPoolExecutor(3) as pool, frozen(c, 3):
        calls = [pool.submit(error_of, os.mkdir, top / 'late')]
        wait_blocked(c, 3, sequence + 1)
        calls.append(pool.submit(error_of, os.chmod, c.mnt(3) / 'mode', 0o600))
        reader = pool.submit(os.listdir, top)
        releaser.ask('flock', 'un')
        taker.ask('flock', 'ex')
        writers = stalled.start_writers(c.mnt(3))
        eq([call.result(20 * FACTOR) for call in calls], ['EIO', 'EROFS'])
        assert 'conf' in reader.result(20 * FACTOR)
        eq([locker.answer() for locker in (releaser, taker, waiter)], ['ok', 'ENOLCK', 'ENOLCK'])
        eq({c.wait_ended(writer, 'a writer fails') for writer in writers}, {1})
        fails(errno.EROFS, os.mkdir, top / 'refused')
        eq((top / 'conf').read_text(), 'value')
        assert_reported(c)
        eq(holder.do('flock', 'un'), 'ok')
    wait_back(c)
    for node in ALL:
        eq(((c.mnt(node) / 'app/late').is_dir(), sorted(os.listdir(c.mnt(node) / 'app')),
            (c.mnt(node) / 'mode').stat().st_mode & 0o777), (True, ['conf', 'late'], 0o644))
    for name in ('wanted', 'free', 'held'):
        other = Locker(c, 2, name)
        eq(other.do('flock', 'ex'), 'ok', name)
        other.end()
    for locker in (holder, waiter, taker, releaser):
        locker.end()


@test(timeout=180)
def memory_stays_bounded_with_the_log_on_the_frozen_disk(c):
    wait_back(c)
    log = '/run/coterie/coteried.log'
    c.inside(2, 'sh', '-c', f'touch {DISK}/log && mount --bind {DISK}/log {log}')
    programs = ('corosync', 'daemon')
    before = [resident(c, 2, program) for program in programs]
    with frozen(c, 2):
        for _ in range(120):
            (c.mnt(1) / 'large').write_bytes(os.urandom(MIB))
        wait_stepped_out(c, 2)
        fails(errno.EROFS, os.mkdir, c.mnt(2) / 'refused')
        grown = [(resident(c, 2, program) - was) // MIB for program, was in zip(programs, before)]
        assert max(grown) < 40, grown
    c.notes.append(f'corosync and the daemon grew by {grown} MiB')
    wait_back(c)
    eq((c.mnt(2) / 'large').read_bytes() == (c.mnt(1) / 'large').read_bytes(), True)
    c.wait(lambda: REASON in c.inside(2, 'cat', f'{DISK}/log').stdout, 20, 'the line is written')
    c.inside(2, 'umount', '--lazy', log)


@test(timeout=180)
def a_snapshot_of_all_nodes_fails_no_call(c):
    wait_back(c)
    epoch = c.status(1)['adopted']
    with ThreadPoolExecutor(3) as pool:
        for node in ALL:  # the thaws are not simultaneous
            c.coterie(node, 'set', 'ack_timeout=4s')
        with frozen(c, *ALL):
            calls = [pool.submit(error_of, os.mkdir, c.mnt(n) / f'during{n}') for n in ALL]
            c.wait(lambda: all(c.status(n)['store']['disk_wait_ms'] > 5500 for n in ALL), 20,
                   'all have waited for longer than ack_timeout')
        eq([call.result(20 * FACTOR) for call in calls], ['ok'] * 3)
    eq([c.status(node)['adopted'] for node in ALL], [epoch] * 3)
    for node in ALL:
        c.coterie(node, 'set', 'ack_timeout=2s')


@test(timeout=180)
def a_stop_during_the_freeze_ends_with_the_thaw(c):
    wait_back(c)
    with frozen(c, 1):
        c.write(2, 'ping', str(time.time()))
        wait_stepped_out(c, 1)
        stop = subprocess.Popen(['nsenter', '-t', str(c.init_pid(1)), '-m', '-p',
                                 c.bin / 'coterie', 'stop'])
        c.wait(lambda: c.status(1) is None, 20, 'the daemon is stopping')
    eq(c.wait_ended(stop, 'the stop ends'), 0)
    c.script('start', 1, 'daemon')
    wait_back(c)


@test(timeout=180)
def a_node_that_the_quorum_needs_has_no_back_off(c):
    """The seventh would last a minute."""
    wait_back(c)
    c.coterie(2, 'stop')
    for node in 1, 3:
        c.coterie(node, 'set', 'ack_timeout=1s')
    for _ in range(7):
        c.wait_primary((1, 3), 10, synced=2)
        with frozen(c, 3):
            assert error_of(os.utime, c.mnt(1)) in ('EIO', 'EROFS')
            wait_stepped_out(c, 3)
    c.wait_primary((1, 3), 10, synced=2)
    for node in 1, 3:
        c.coterie(node, 'set', 'ack_timeout=2s')
    c.script('start', 2, 'daemon')
    wait_back(c)
