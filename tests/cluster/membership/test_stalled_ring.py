"""Every call ends when the ring makes no progress, the node says so, and it recovers by itself."""
import errno
import json
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

from cluster import FACTOR, NO_QUORUM
from daemon import waits_in
from harness import eq, fails, group_options, test
from metrics import parse
from test_locks import Locker

group_options(__name__, seconds=150)

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow
TOKEN_MS = 6000  # long enough for a stopped corosync to remain a member


def be_impatient(c):
    """Only once the fault is in place, so that a slow machine causes no stall."""
    c.coterie(3, 'set', 'stall_timeout=1s')


def wait_stalled(c):
    c.wait(lambda: c.status(3)['stalled'], 30, 'node 3 is stalled')


def recover(c):
    c.coterie(3, 'set', 'stall_timeout=25s')
    c.wait_primary(ALL, 90, synced=3)
    c.wait(lambda: c.coterie(3, 'sync', check=False).returncode == 0, 60, 'node 3 can sync')
    c.wait_equal()


def ring_findings(c, node):
    findings = json.loads(c.coterie(node, 'doctor', '--json', check=False).stdout)
    return [(f['level'], f['finding']) for f in findings if f['check'] == 'ring']


def error_of(function, *args):
    try:
        return function(*args) or 'ok'
    except OSError as e:
        return errno.errorcode[e.errno]


def write_and_close(writer, text):
    """In another process: children of this one would flush an open file, too."""
    eq(writer.do('write', text), 'ok')
    writer.ask('close')
    return writer.answer(60)


def start_calls(c, pool, *calls):
    """Returns their futures once node 3 has them all under way."""
    futures = []
    for call in calls:
        before = c.status(3)['requests']
        futures.append(pool.submit(error_of, *call))
        c.wait(lambda: c.status(3)['requests'] > before or futures[-1].done(), 30, 'a call waits')
    return futures


def results(futures):
    return [f.result(60 * FACTOR) for f in futures]


@test(timeout=180)
def calls_fail_and_may_happen_later(c):
    c.wait_primary(ALL, 60, synced=3)
    top = c.mnt(3) / 'calls'
    top.mkdir()
    for name in ('read', 'closed', 'chmod'):
        (top / name).write_text('old')
    eq((os.path.exists(top / 'late'), (top / 'chmod').stat().st_mode & 0o777), (False, 0o644))
    c.wait(lambda: [level for level, _ in ring_findings(c, 3)] == ['ok'], 30, 'a healthy ring')
    writer = Locker(c, 3, 'calls/closed')
    corosync = int(c.script('pid', 3, 'corosync').stdout)
    with ThreadPoolExecutor(5) as pool:
        os.utime(top)  # the calls that follow within a moment are sent without an echo
        os.kill(corosync, signal.SIGSTOP)
        try:
            # The write goes first: behind REPL_PIPELINE_SMALL messages, it would not be sent.
            calls = start_calls(c, pool, (write_and_close, writer, 'new'), (os.mkdir, top / 'late'),
                                (os.chmod, top / 'chmod', 0o600))
            reader = pool.submit(os.listdir, top)
            be_impatient(c)
            closed, made, changed = results(calls)
            eq(({made, changed} - {'EIO', 'EROFS'}, closed), (set(), 'EIO'))
            eq(sorted(reader.result(60 * FACTOR)), ['chmod', 'closed', 'read'])
            eq((os.path.exists(top / 'late'), (top / 'closed').read_text()), (False, 'old'))
            fails(errno.EROFS, os.mkdir, top / 'refused')
        finally:
            c.script('cont', 3, 'corosync')
    writer.end()
    recover(c)

    def seen(node):
        there = c.mnt(node) / 'calls'
        return (os.path.exists(there / 'late'), (there / 'chmod').stat().st_mode & 0o777,
                (there / 'closed').read_text(), sorted(os.listdir(there)))
    eq(seen(3), seen(1))
    assert (made == 'EIO' or not seen(1)[0]) and (changed == 'EIO' or seen(1)[1] == 0o644)
    eq(os.path.exists(top / 'refused'), False)
    c.notes.append(f'after the stall: {seen(3)}')


@test(timeout=180)
def locks_fail_and_none_is_left_behind(c):
    c.wait_primary(ALL, 60, synced=3)
    holder = Locker(c, 1, 'held')
    waiter, taker, releaser = (Locker(c, 3, name) for name in ('held', 'free', 'ranges'))
    eq((holder.do('flock', 'ex'), releaser.do('lock', 'wr', 0, 20)), ('ok', 'ok'))
    lease = ['nsenter', '-t', str(c.init_pid(3)), '-m', '-p', c.bin / 'coterie', 'lock']
    with subprocess.Popen([*lease, '--ttl', '1h', 'job', '--', 'sh', '-c', 'echo; exec cat'],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as first:
        first.stdout.readline()
        second = subprocess.Popen([*lease, '--wait', 'job', '--', 'true'],
                                  stderr=subprocess.PIPE, text=True)
        waiter.ask('flock', 'ex')
        c.wait(lambda: c.coterie(1, 'locks').stdout.count('wait') == 2, 30,
               lambda: 'two wait: ' + c.coterie(1, 'locks').stdout)
        c.script('stop', 3, 'corosync')
        try:
            taker.ask('flock', 'ex')
            c.wait(lambda: waits_in(taker.process.pid, 'flock'), 30, 'the lock is asked for')
            be_impatient(c)
            eq((taker.answer(), waiter.answer()), ('ENOLCK', 'ENOLCK'))
            eq(releaser.do('lock', 'un', 0, 10), 'ok')
            eq((c.wait_ended(second, 'the wait for the lease ends'),
                'stalled' in second.stderr.read()), (NO_QUORUM, True))
        finally:
            c.script('cont', 3, 'corosync')
        eq(holder.do('flock', 'un'), 'ok')
        recover(c)
    for name, how in (('held', ('flock', 'ex')), ('free', ('flock', 'ex')),
                      ('ranges', ('lock', 'wr', 0, 10))):
        other = Locker(c, 2, name)
        eq(other.do(*how), 'ok', name)
        other.end()
    for locker in (holder, waiter, taker, releaser):
        locker.end()


def assert_reported(c):
    s = c.status(3)
    eq((s['stalled'], s['writable'], s['primary']), (True, False, False))
    state = [line.split()[1] for line in c.coterie(3, 'status').stdout.splitlines()
             if line.startswith('state')]
    eq(state, ['stalled:'])
    eq(parse(c.coterie(3, 'metrics').stdout)[1]['coterie_stalled'], 1)
    done = c.coterie(3, 'sync', check=False)
    eq((done.returncode, 'stalled' in done.stderr), (NO_QUORUM, True), done.stderr)


def set_port_mtu(c, mtu):
    switch = (c.dir / 'switch.pid').read_text().strip()
    subprocess.run(['nsenter', '-t', switch, '-n', 'ip', 'link', 'set', 'v3', 'mtu', str(mtu)],
                   check=True)


@test(timeout=300)
def a_port_has_the_wrong_mtu(c):
    c.wait_primary(ALL, 60, synced=3)
    log = c.dir / 'node3/log/corosync.log'
    c.wait(lambda: 'data MTU changed to: 13' in log.read_text(), 90, 'knet has found the MTU')
    writer = Locker(c, 3, 'large')
    with ThreadPoolExecutor(1) as pool:
        set_port_mtu(c, 1200)
        try:
            calls = start_calls(c, pool, (write_and_close, writer, os.urandom(20000).hex()))
            eq(results(calls), ['EIO'])
            assert_reported(c)
            (level, finding), = ring_findings(c, 3)
            eq((level, 'link 0 (10.77.0.3)' in finding), ('fault', True), finding)
            said = c.coterie(3, 'doctor', '--json', check=False).stdout
            eq('on the other nodes too' in said, True, said)
            c.inside(3, 'corosync-cmapctl', '-g', 'totem.token', timeout=20)  # it still answers
            c.notes.append(finding)
        finally:
            set_port_mtu(c, 1500)
    writer.end()
    recover(c)


@test(timeout=300)
def packets_are_lost_one_way(c):
    """Corosync may form a ring without node 3, or none at all. The call ends either way."""
    c.wait_primary(ALL, 60, synced=3)
    c.script('cut', 1, 3)
    c.script('cut', 2, 3)
    eq(error_of(os.mkdir, c.mnt(3) / 'one-way') in ('EIO', 'EROFS'), True)
    c.wait(lambda: any('to node 1 is down' in text for _, text in ring_findings(c, 3)), 60,
           lambda: f'doctor names the link: {ring_findings(c, 3)}')
    c.script('heal')
    recover(c)
    eq(os.path.exists(c.mnt(3) / 'one-way'), os.path.exists(c.mnt(1) / 'one-way'))


@test(timeout=300)
def a_link_between_two_others_fails(c):
    """Corosync mostly finds no stable ring then. If it does, there is no fault to report."""
    c.wait_primary(ALL, 60, synced=3)
    c.script('cut', 1, 2)
    c.script('cut', 2, 1)
    error_of(os.mkdir, c.mnt(3) / 'between')
    for level, finding in ring_findings(c, 3):
        eq(level != 'fault' or 'a link between' in finding, True, finding)
        c.notes.append(finding)
    c.script('heal')
    recover(c)


@test(timeout=120)
def an_idle_node_notices_and_can_be_stopped(c):
    c.wait_primary(ALL, 60, synced=3)
    stalls = c.status(3)['counters']['stalls']
    c.script('stop', 3, 'corosync')
    be_impatient(c)
    wait_stalled(c)
    assert_reported(c)
    eq(c.status(3)['counters']['stalls'], stalls + 1)
    (level, finding), = ring_findings(c, 3)
    eq((level, finding.endswith('it is stopped')), ('fault', True), finding)
    refused = c.coterie(3, 'restart', check=False)
    eq((refused.returncode, 'the ring is stalled' in refused.stderr), (1, True), refused.stderr)
    c.coterie(3, 'stop')
    c.script('cont', 3, 'corosync')
