"""What another node changes is told to those who watch it here: under load, when the daemon ends; and switched off. See test_inotify.py."""
import json
import os
import subprocess
import sys
import time

from harness import at_least, at_most, eq, group_options, test
from watching import ALL, HERE, Sitter, Watcher, counters, enter, fresh, herald_of, mounts_in

group_options(__name__, tier='nightly', serial=True)

ROUNDS = 200


@test(timeout=300)
def nothing_else_changes(c):
    """While a node works in a directory that is watched on another one, in which a process looks at everything all the time, and one sits and has a file
    open, and something is mounted: no name is missing, no count or size is wrong, and nothing of what is told is an operation. The first half without
    a watcher, to compare with."""
    directory, d = fresh(c, 'load')
    build(d)
    (d / 'dir' / 'held').write_text('mine')
    path = '/mnt/' + directory
    sitter = Sitter(c, 2, path + '/dir')
    c.inside(2, 'mount', '--bind', '/etc/hosts', path + '/mounted')
    sequence = c.status(1)['sequence']
    beholder = subprocess.Popen([*enter(c, 2), sys.executable, str(HERE / 'beholder.py'), path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        eq(beholder.stdout.readline(), 'ready\n')
        operations = sum(churn(d, i) for i in range(ROUNDS // 2))
        with Watcher(c, 2, directory, directory + '/stay1', directory + '/linked', directory + '/dir', directory + '/swap', mask=0xfce) as w:  # not who reads
            before = counters(c, 2)
            operations += sum(churn(d, i) for i in range(ROUNDS // 2))
            (d / 'last').write_text('x')
            w.wait_for('CLOSE_WRITE', 'last', 60)
            after = counters(c, 2)
            for name in ('swap', 'm2'):
                at_least(len([e for e in w.events if 'MOVED_TO' in e[1] and e[2] == name]), 1, 'told of ' + name)
        looks, wrong = json.loads(beholder.communicate()[0])
    finally:
        beholder.kill()
        beholder.wait()
        mounted = mounts_in(c, 2, directory)
        c.inside(2, 'umount', path + '/mounted', check=False)
        seen = sitter.leave()
    grown = {k: after[k] - before[k] for k in after}
    c.notes.append('%d operations; %s; %d looks' % (operations, grown, looks))
    eq(wrong, [], 'wrong')
    eq(mounted, [path + '/mounted'])
    eq(len(set(seen)), 1, 'what the process sees that sits there: %s' % seen)
    c.wait_equal()
    eq(c.status(1)['sequence'] - sequence, operations + 2, 'operations')
    at_least(grown['events'], ROUNDS // 2, 'changes told')
    at_most(grown['dropped'] + grown['resyncs'], 0, 'changes not told')


@test(timeout=60)
def ends_with_the_daemon(c):
    directory, d = fresh(c, 'ends')
    with Watcher(c, 2, directory) as w:
        (d / 'a').write_text('x')
        w.wait_for('CLOSE_WRITE', 'a')
        inner, outer = herald_of(c, 2)
        c.script('kill', 2, 'daemon')
        c.wait(lambda: not os.path.exists('/proc/%d' % outer), 5, 'the herald process has ended')
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 30, synced=3)
    with Watcher(c, 2, directory) as w:
        (d / 'b').write_text('x')
        w.wait_for('CLOSE_WRITE', 'b')
        inner, outer = herald_of(c, 2)
        c.coterie(2, 'stop')
        c.wait(lambda: not os.path.exists('/proc/%d' % outer), 5, 'the herald process has ended')
        eq(w.silence()[-1], (directory, 'IGNORED', ''))
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 30, synced=3)


@test(timeout=30)
def unmounting_is_not_held_up(c):
    directory, d = fresh(c, 'umount')
    with Watcher(c, 2, directory) as w:
        (d / 'a').write_text('x')
        w.wait_for('CLOSE_WRITE', 'a')
    for i in range(20):
        (d / ('b%d' % i)).write_text('x')
    c.inside(2, 'umount', '/mnt')
    c.wait(lambda: c.status(2) is None, 5, 'the daemon has ended')
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 30, synced=3)


@test(timeout=90)
def switched_off(c):
    c.down()
    c.up('-o', 'notify=off')
    directory, d = fresh(c, 'off')
    with Watcher(c, 2, directory) as w:
        (d / 'a').write_text('x')
        eq(w.silence(1.5), [])
    eq((c.status(2)['notify']['enabled'], c.status(2)['notify']['herald'], set(counters(c, 2).values())), (False, 0, {0}))
    c.down()



# --- under load

def build(d):
    os.mkdir(d / 'dir')
    for name in ('dir/inner', 'linked', 'linked2', 'stay0', 'stay1', 'stay2'):
        (d / name).write_text('stay')
    for i in range(3):
        os.link(d / ('stay%d' % i), d / 'dir' / '..' / ('also%d' % i))
    os.unlink(d / 'linked2')
    os.link(d / 'linked', d / 'linked2')
    (d / 'swap').write_bytes(b'0' * 100)
    (d / 'mounted').write_text('')


def churn(d, i):
    """Returns how many operations it takes."""
    (d / ('t%d' % i)).write_bytes(bytes([48 + i % 10]) * (100 if i % 2 else 300))
    os.rename(d / ('t%d' % i), d / 'swap')
    os.link(d / 'linked', d / 'linked3')
    os.unlink(d / 'linked3')
    os.mkdir(d / 'm')
    os.rename(d / 'm', d / 'm2')
    os.rmdir(d / 'm2')
    os.chmod(d / 'stay1', 0o600 + i % 8)
    os.setxattr(d / 'dir', 'user.i', str(i).encode())
    os.symlink('x', d / 'link')
    os.unlink(d / 'link')
    return 12
