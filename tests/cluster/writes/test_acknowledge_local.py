"""`acknowledge = local`: what does not wait for the other nodes, what does, and what a loss is."""
import contextlib
import errno
import fcntl
import json
import os
import subprocess
import sys
import time

from harness import at_most, eq, group_options, test
from test_conflict_records import wait_alarm

group_options(__name__, seconds=40)

ALL = (1, 2, 3)
OPTIONS = ['--acknowledge=local', '--ack-timeout=300s', '--stall-timeout=3600s']
TOKEN_MS = 2000
ACK_BATCH_SECONDS = 0.099  # REPL_ACK_BATCH_MS, less the clock's resolution


@contextlib.contextmanager
def stopped(c, node):
    c.wait_primary(ALL, 60, synced=3)
    c.coterie(1, 'sync')
    c.script('stop', node, 'daemon')
    try:
        yield
    finally:
        c.script('cont', node, 'daemon')


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def fsync(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def start(c, script):
    return subprocess.Popen(['nsenter', '-t', str(c.init_pid(1)), '-m', '-n', '-p', '--', 'sh',
                             '-ec', f'cd /mnt; PATH=$0:$PATH; {script}', c.bin],
                            stdin=subprocess.DEVNULL, stdout=sys.stderr)


def is_waiting(c):
    status = c.status(1)
    return status['sequence'] > status['stable_sequence']


def check_waits(c, script):
    with stopped(c, 3):
        process = start(c, script)
        c.wait(lambda: is_waiting(c) or process.poll() is not None, 30, script)
        time.sleep(0.2)
        eq(process.poll(), None, script)
    eq(c.wait_ended(process, script), 0, script)


@test(timeout=90)
def ordinary_changes_do_not_wait_for_a_stopped_member(c):
    with stopped(c, 3):
        script = ('mkdir d; echo a >d/f; sed -i s/a/b/ d/f; cp -a d e; ln e/f e/g; ln -s f e/l; '
                  'chmod 600 e/f; mv e moved; rm -r d')
        eq(c.wait_ended(start(c, script), script), 0)
        eq(c.read(1, 'moved/l'), 'b\n')
    c.coterie(3, 'sync')  # covers what node 1 has answered
    eq(c.read(3, 'moved/l'), 'b\n')


@test(timeout=240)
def the_rest_waits_for_all(c):
    c.inside(1, 'mkdir', '/mnt/locks')
    c.coterie(1, 'rule', 'add', 'locks', 'lock', '/locks/*', 'after=2m')
    for command in 'init', 'backup':
        c.coterie(1, 'repo', command, '/run/repo')
    check_waits(c, 'coterie repo restore /run/repo latest --to restored')
    for script in ('echo 1 | dd of=f conv=fsync status=none', 'echo 2 >f; sync .',
                   'echo 3 >f; coterie sync', 'echo 4 | coterie put f', 'flock f true',
                   'coterie lock name -- true', 'mkdir locks/a', 'touch locks/a', 'rmdir locks/a'):
        check_waits(c, script)
    for setting, back in (('sync_level=file', 'sync_level=filesystem'),
                          ('acknowledge=all', 'acknowledge=local')):
        c.coterie(1, 'set', setting)
        check_waits(c, f'echo {setting} >f')
        c.coterie(1, 'set', back)


@test(timeout=90)
def the_next_holder_of_a_lock_sees_the_writes(c):
    c.write(1, 'lock', '')
    c.write(1, 'counter', '0')
    c.coterie(1, 'sync')
    for i in range(60):
        n = ALL[i % 3]
        with open(c.mnt(n) / 'lock') as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            eq(c.read(n, 'counter'), str(i))
            c.write(n, 'counter', str(i + 1))


@test(timeout=120)
def a_change_under_a_lock_waits_for_all(c):
    job = 'touch /run/locked; until [ -e /run/go ]; do sleep 0.05; done; %s; touch /run/changed'
    run = c.mnt(1).parent / 'run'
    c.write(1, 'lock', '')
    for holder in ('flock lock', 'coterie lock name --ttl=10m --'):
        for change in ('echo 1 >counter', 'mv counter moved'):
            for name in ('locked', 'go', 'changed'):
                (run / name).unlink(missing_ok=True)
            process = start(c, f"{holder} sh -ec '{job % change}'")
            c.wait((run / 'locked').exists, 30, holder)
            with stopped(c, 3):
                (run / 'go').touch()
                c.wait(lambda: is_waiting(c), 30, change)
                time.sleep(0.2)
                eq((run / 'changed').exists(), False, f'{change} under {holder} has returned')
            eq(c.wait_ended(process, holder), 0)


@test(timeout=90)
def the_others_acknowledge_in_batches(c):
    began, before = time.monotonic(), c.status(2)['counters']['messages_sent']
    for i in range(200):
        c.write(1, 'batch', str(i))
    sent = c.status(2)['counters']['messages_sent'] - before
    at_most(sent, (time.monotonic() - began) // ACK_BATCH_SECONDS + 10, 'messages of node 2')


def lose(c, change, crash):
    """Corosync orders the change, but the daemons of the majority die before they get it."""
    c.wait_primary(ALL, 60, synced=3)
    c.coterie(1, 'sync')
    for n in (2, 3):
        c.script('stop', n, 'daemon')
    change()
    c.script('partition', 1, '2,3')
    c.wait_not_primary(1, 60)
    eq(c.is_refused(1), True)
    for n in ALL if crash else (2, 3):
        c.script('kill', n, 'daemon')
    for n in ALL if crash else (2, 3):
        c.script('start', n, 'daemon')
    c.wait_primary((2, 3), 60, synced=2)
    c.write(2, 'majority', str(time.monotonic()))
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)


@test(timeout=240)
def a_lost_change_is_recorded_and_not_confirmed(c):
    top = c.mnt(1) / 'site'
    top.mkdir()
    for name in ('conf', 'conf.tmp', 'moved'):
        c.write(1, f'site/{name}', 'old')
    (c.mnt(1) / 'held').mkdir()
    c.coterie(1, 'rule', 'add', 'held', 'lock', '/held/*', 'after=2m')
    lock = c.mnt(1) / 'held/site'
    lock.mkdir()

    def change():
        c.write(1, 'site/conf.tmp', 'new')
        c.write(1, 'site/moved', 'new')
        os.rename(top / 'moved', top / 'elsewhere')
    lose(c, change, crash=False)
    records = json.loads(c.coterie(1, 'conflicts', '--json').stdout)
    eq(sorted(r['path'] for r in records), ['/site/conf.tmp', '/site/elsewhere', '/site/moved'])
    wait_alarm(c, ALL, 3)
    eq(error_of(os.rmdir, lock), errno.EIO, 'its holder is told')
    lock.rmdir()
    lock.mkdir()
    lock.rmdir()
    c.coterie(1, 'conflicts', 'drop', '/site/elsewhere')
    c.coterie(1, 'restart')
    c.wait_primary(ALL, 60, synced=3)
    for path in (c.mnt(1) / 'majority', top / 'conf.tmp', top / 'conf.tmp', top):
        eq(error_of(fsync, path), errno.EIO, path)
    c.script('kill', 1, 'daemon')
    c.script('start', 1, 'daemon')
    c.wait_primary(ALL, 60, synced=3)
    fsync(top)  # what was reported stays so
    eq(error_of(fsync, top / 'conf.tmp'), errno.EIO)
    for name in ('conf.tmp', 'moved'):
        eq(error_of(os.rename, top / name, top / 'conf'), errno.EIO, name)
    done = c.coterie(1, 'sync', check=False)
    eq((done.returncode, '`coterie conflicts`' in done.stderr), (1, True))
    fsync(top / 'conf')  # the loss is reported, and hits nobody else

    c.coterie(1, 'conflicts', 'drop', '--all')
    fsync(top / 'conf.tmp')
    os.rename(top / 'moved', top / 'accepted')
    wait_alarm(c, ALL, 0)


@test(timeout=240)
def a_loss_is_noticed_by_a_daemon_that_lacks_the_option(c):
    top = c.mnt(1)
    c.coterie(1, 'restart')  # forgets what `coterie set` has changed
    c.write(1, 'conf.tmp', '')
    (c.dir / 'daemon.options').write_text('')
    lose(c, lambda: c.write(1, 'conf.tmp', 'new'), crash=True)
    eq(c.coterie(1, 'get', 'acknowledge').stdout, 'all\n')
    eq(error_of(os.rename, top / 'conf.tmp', top / 'conf'), errno.EIO)
    c.coterie(1, 'conflicts', 'apply', '--all')
    os.rename(top / 'conf.tmp', top / 'conf')
    fsync(top)
    eq(c.read(3, 'conf'), 'new')
    c.down()
