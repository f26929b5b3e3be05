"""What services see on a node that was away: replaced, booted alone, renamed, or far behind."""
import errno
import os
import subprocess
from pathlib import Path

from damage import ALL, DB, LONG, file_of, start_ok, status, stop
from harness import eq
from machine import need_program
from test_heal import error_of
from test_inotify import Watcher, enter

TOKEN_MS = 1000
GOLDEN = Path(__file__).resolve().parent.parent / 'data/node-v1.ini'


def no_tree_is_not_an_empty_tree(c):
    c.write(1, 'kept', 'precious')
    stop(c, 3)
    c.inside(3, 'sh', '-c', 'rm -rf %s*' % DB)
    for _ in range(2):
        start_ok(c, 3, '--group=alone')
        eq(status(c, 3)['has_tree'], False)
        eq((error_of(os.listdir, c.mnt(3)), error_of(os.stat, c.mnt(3) / 'kept'),
            error_of(os.stat, c.mnt(3))), (errno.EIO, errno.EIO, 0))
        for command in (['backup', '/run/saved'], ['dump', '/run/saved'], ['usage']):
            done = c.coterie(3, *command, check=False)
            eq((done.returncode != 0, 'no tree yet' in done.stderr), (True, True), done.stderr)
        stop(c, 3)
    c.script('start', 3, 'daemon')
    c.wait(lambda: not error_of(c.read, 3, 'kept'), 30, 'the tree has arrived')
    eq(('kept' in os.listdir(c.mnt(3)), status(c, 3)['has_tree']), (True, True))
    c.wait_primary(ALL, 30, synced=3)


def away(c, change):
    """Node 3 misses the change, and catches up by difference."""
    c.script('partition', '1,2', '3')
    c.wait_primary((1, 2), 30, synced=2)
    change()
    for node in (1, 2):
        c.coterie(node, 'sync', '--checkpoint')
        c.coterie(node, 'restart')
        c.wait_primary((1, 2), 30, synced=2)
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    log = (c.mnt(3).parent / 'run/coterie/coteried.log').read_text()
    eq('by difference' in [x for x in log.splitlines() if ' by ' in x and 'catching' in x][-1],
       True)


def watchers_and_mounts_follow(c):
    top = c.mnt(1) / 'app'
    moves = {'plain': 'moved', 'current': 'previous', 'next': 'current', 'gone/inner': 'saved',
             'deep': 'made/deep', 'left': 'swap', 'right': 'left', 'swap': 'right'}
    places = {old: moves['swap'] if new == 'swap' else new
              for old, new in moves.items() if old != 'swap'}
    for old in places:
        (top / old / 'm').mkdir(parents=True)
        c.inside(3, 'sh', '-c', 'mount -t tmpfs none $0/m && echo $0 >$0/m/f', '/mnt/app/' + old)
    for name in ('conf', 'old', 'mode', 'same'):
        (top / name).write_text('1')

    def change():
        (top / 'made').mkdir()
        for old, new in moves.items():
            (top / old).rename(top / new)
        (top / 'gone').rmdir()
        (top / 'conf').write_text('2')
        (top / 'old').unlink()
        (top / 'mode').chmod(0o600)
        (top / 'new').write_text('1')
    with Watcher(c, 3, 'app') as w:
        away(c, change)
        for event in (('CLOSE_WRITE', 'conf'), ('DELETE', 'old'), ('ATTRIB', 'mode'),
                      ('CREATE', 'new'), ('CLOSE_WRITE', 'new'), ('MOVED_TO', 'moved'),
                      ('CREATE', 'made'), ('DELETE', 'gone')):
            w.wait_for(*event)
        eq([e for e in w.look() if e[2] == 'same'], [])
    for old, new in places.items():
        eq(error_of(os.stat, c.mnt(3) / 'app' / old / 'm') == 0, old in places.values(), old)
        eq(c.read(3, 'app/%s/m/f' % new), '/mnt/app/%s\n' % old)
        c.inside(3, 'umount', '/mnt/app/%s/m' % new)


def lsyncd_mirrors_12000_files(c):
    need_program('lsyncd', 'rsync')
    names = ['d%d/f%d' % (i % 20, i) for i in range(12000)]
    mirror = c.mnt(3).parent / 'run/mirror'

    def write(text):
        for name in names:
            c.write(1, 'many/' + name, text)

    def stale(text):
        return sum(not (mirror / n).exists() or (mirror / n).read_text() != text for n in names)
    for i in range(20):
        (c.mnt(1) / ('many/d%d' % i)).mkdir(parents=True)
    write('old')
    mirror.mkdir()
    script = 'echo $$ >/run/lsyncd.pid; exec lsyncd -nodaemon -delay 1 -rsync /mnt/many /run/mirror'
    with subprocess.Popen([*enter(c, 3), 'sh', '-c', script], stdout=subprocess.DEVNULL):
        try:
            c.wait(lambda: stale('old') == 0, 120, 'the first copy')
            away(c, lambda: write('newer'))
            c.wait(lambda: stale('newer') == 0, 120, lambda: '%d are stale' % stale('newer'))
        finally:
            c.inside(3, 'sh', '-c', 'kill -KILL $(cat /run/lsyncd.pid)')


def own_files_follow_a_rename(c):
    nodes = c.mnt(1) / 'nodes'
    (nodes / 'node3').mkdir(parents=True)
    (nodes / 'taken').mkdir()
    c.write(1, 'nodes/node3/cert', 'mine')
    eq(c.read(3, '.coterie/local/cert'), 'mine')
    done = c.coterie(1, 'cluster', 'rename', 3, 'taken', check=False)
    eq((done.returncode, 'nodes/taken exists' in done.stderr), (1, True), done.stderr)
    (nodes / 'web3').symlink_to('web3')  # as an interrupted command leaves it
    c.coterie(1, 'cluster', 'rename', 3, 'web3')
    eq(c.read(3, '.coterie/local/cert'), 'mine')
    c.coterie(1, 'cluster', 'conf', 'apply')
    c.wait(lambda: os.readlink(c.mnt(3) / '.coterie/local') == '../nodes/web3', 10, 'the new name')
    done = c.coterie(1, 'cluster', 'rename', 2, 'node3', check=False)
    eq((done.returncode, 'files of node 3' in done.stderr), (1, True), done.stderr)
    (nodes / 'node3').unlink()
    c.shutdown(3)
    start_ok(c, 3)
    eq(file_of(c, 3, '-node').read_text(), GOLDEN.read_text())
    eq(c.read(3, '.coterie/local/cert'), 'mine')
    eq(os.listdir(c.mnt(3) / '.coterie/self'), ['version'])


TESTS = [(no_tree_is_not_an_empty_tree, 90)]
if LONG:
    TESTS += [(watchers_and_mounts_follow, 120), (lsyncd_mirrors_12000_files, 600),
              (own_files_follow_a_rename, 90)]
