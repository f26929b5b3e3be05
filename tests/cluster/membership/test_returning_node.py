"""What services see on a node that was away: replaced, booted alone, renamed, or far behind."""
import contextlib
import errno
import os
import shutil
import subprocess
import time
from pathlib import Path

from damage import ALL, DB, file_of, kill, start_ok, status, stop
from harness import eq, test
from machine import need_program
from test_healing import error_of
from watching import Watcher, counters, enter

TOKEN_MS = 1000
GOLDEN = Path(__file__).resolve().parents[2] / 'data/node-v1.ini'


def replace_node_3(c):
    stop(c, 3)
    c.inside(3, 'sh', '-c', 'rm -rf %s*' % DB)


def assert_no_tree(c, *commands):
    eq(status(c, 3)['has_tree'], False)
    said = c.coterie(3, 'doctor', check=False).stdout
    eq(('has not received the tree' in said, 'below the limits' in said), (True, False), said)
    eq((error_of(os.listdir, c.mnt(3)), error_of(os.stat, c.mnt(3) / 'kept'),
        error_of(os.stat, c.mnt(3))), (errno.EIO, errno.EIO, 0))
    for command in (['backup', '/run/saved'], *commands):
        done = c.coterie(3, *command, check=False)
        eq((done.returncode != 0, 'no tree yet' in done.stderr), (True, True), done.stderr)
    eq(list((c.mnt(3).parent / 'run').glob('*saved*')), [])


def wait_for_tree(c):
    c.wait(lambda: not error_of(c.read, 3, 'kept'), 30, 'the tree has arrived')
    eq(('kept' in os.listdir(c.mnt(3)), status(c, 3)['has_tree']), (True, True))
    c.wait_primary(ALL, 30, synced=3)


@test(timeout=90)
def no_tree_is_not_an_empty_tree(c):
    c.write(1, 'kept', 'precious')
    replace_node_3(c)
    c.coterie(3, 'repo', 'init', '/run/repo')
    repository = sorted((c.mnt(3).parent / 'run/repo').rglob('*'))
    for _ in range(2):
        start_ok(c, 3, '--group=alone')
        assert_no_tree(c, ['dump', '/run/saved'], ['export', 'pmxcfs', '/run/saved'],
                       ['repo', 'backup', '/run/repo'], ['usage'], ['load', '/dev/zero'])
        stop(c, 3)
    eq(sorted((c.mnt(3).parent / 'run/repo').rglob('*')), repository)
    c.script('start', 3, 'daemon')
    wait_for_tree(c)


@contextlib.contextmanager
def slow_network(c):
    for node in (1, 2):
        c.inside(node, 'tc', 'qdisc', 'add', 'dev', 'eth0', 'root', 'tbf', 'rate', '16mbit',
                 'burst', '64k', 'latency', '1s')
    yield
    for node in (1, 2):
        c.inside(node, 'tc', 'qdisc', 'del', 'dev', 'eth0', 'root')


def start_receiving(c):
    start_ok(c, 3)
    c.wait(lambda: status(c, 3).get('catching_up', {}).get('received_bytes', 0) > 1 << 19, 30,
           lambda: 'the transfer is under way: %s' % status(c, 3))


@test(timeout=120)
def half_a_transfer_is_no_tree(c):
    c.write(1, 'kept', 'precious')
    for i in range(64):
        (c.mnt(1) / ('bulk%d' % i)).write_bytes(os.urandom(1 << 18))
    replace_node_3(c)
    with slow_network(c):
        start_receiving(c)
        assert_no_tree(c)
        kill(c, 3)
        start_ok(c, 3, '--group=alone')
        assert_no_tree(c)
        stop(c, 3)
        start_receiving(c)
        c.script('partition', '1,2', '3')
    c.wait(lambda: 'catching_up' not in status(c, 3), 30, 'the transfer has ended')
    assert_no_tree(c)
    stop(c, 3)
    start_ok(c, 3)
    assert_no_tree(c)
    c.script('heal')
    wait_for_tree(c)
    c.wait_equal()


def away(c, change, by='difference'):
    """Node 3 misses the change, and catches up by difference or by a donor's log."""
    c.script('partition', '1,2', '3')
    c.wait_primary((1, 2), 30, synced=2)
    change()
    for node in (1, 2) if by == 'difference' else ():
        c.coterie(node, 'sync', '--checkpoint')
        c.coterie(node, 'restart')
        c.wait_primary((1, 2), 30, synced=2)
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    log = (c.mnt(3).parent / 'run/coterie/coteried.log').read_text()
    eq('by ' + by in [x for x in log.splitlines() if ' by ' in x and 'catching' in x][-1],
       True)


def remove_what_is_watched(c, name, miss):
    """Node 3 has nothing open, and has dropped what it can of its caches."""
    top = c.mnt(1) / name
    files = ['file', 'replaced', 'now-a-directory', 'tree/file', 'tree/deep/file', 'far/file']
    directories = ['empty', 'tree', 'tree/deep', 'again']
    for path in directories + ['far', 'other']:
        (top / path).mkdir(parents=True)
    for path in files + ['stays', 'other/changes']:
        (top / path).write_text('1')

    def change():
        for path in ('file', 'now-a-directory', 'far/file'):
            (top / path).unlink()
        for path in ('empty', 'tree', 'again'):
            shutil.rmtree(top / path)
        for path in ('again', 'now-a-directory'):
            (top / path).mkdir()
        (top / 'new').write_text('2')
        (top / 'new').rename(top / 'replaced')
        (top / 'other/changes').write_text('2')

    def heard(flag):
        return sorted(e[0].partition('/')[2] for e in w.look() if flag in e[1] and not e[2])
    paths = files + directories + ['stays', 'other/changes']
    with Watcher(c, 3, *(name + '/' + path for path in paths)) as w, Watcher(c, 3, '.') as root:
        c.inside(3, 'mount', '-i', '-o', 'remount', '/mnt')
        miss(c, change)
        c.wait(lambda: heard('DELETE_SELF') == sorted(files + directories), 20,
               lambda: 'IN_DELETE_SELF, so far of %s' % heard('DELETE_SELF'))
        c.wait(lambda: 'other/changes' in heard('CLOSE_WRITE'), 20, 'IN_CLOSE_WRITE')
        eq([e for e in root.look() if e[2].startswith('.coterie-')], [])
    eq(sorted(os.listdir(c.mnt(3) / name)), sorted(os.listdir(top)))


@test(timeout=120)
def removals_reach_their_watchers_by_difference(c):
    remove_what_is_watched(c, 'difference', away)


@test(timeout=120)
def removals_reach_their_watchers_by_log(c):
    remove_what_is_watched(c, 'log', lambda c, change: away(c, change, 'its log'))


@test(timeout=120)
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


def differences(c, name, mirror):
    """With errors: lsyncd's temporary files may vanish meanwhile."""
    done = c.inside(3, 'rsync', '-rn', '--size-only', '--delete', '--out-format=%n',
                    '/mnt/%s/' % name, mirror, check=False)
    return (done.stdout + done.stderr).splitlines()


@contextlib.contextmanager
def running(c, script):
    with subprocess.Popen([*enter(c, 3), 'sh', '-c', 'echo $$ >/run/pid.$0; exec ' + script,
                           script.split()[0]]):
        try:
            yield
        finally:
            c.inside(3, 'sh', '-c', 'kill -KILL $(cat /run/pid.$0)', script.split()[0])


def apply(c, name, paths, text):
    """One transaction for each directory, which is quicker than writing the files."""
    source = c.mnt(1).parent / 'run/source'
    for path in paths:
        (source / path).parent.mkdir(parents=True, exist_ok=True)
        (source / path).write_text(text)
    for directory in os.listdir(source):
        c.coterie(1, 'apply', '/run/source/' + directory, '--delete', '--to',
                  '/mnt/%s/%s' % (name, directory))
    shutil.rmtree(source)


def mirror_follows(c, name, added):
    """Of 12,000 files, 600 are removed and the rest change. So do whole directories."""
    need_program('lsyncd', 'rsync', 'inotifywait')
    top, mirror = c.mnt(1) / name, '/run/mirror-' + name
    events = c.mnt(3).parent / 'run/events'
    names = ['d%d/f%d' % (i % 20, i) for i in range(12000 + added)]
    removed = set(names[:600])

    def change():
        if added:
            apply(c, name, set(names) - removed, 'newer')
        else:
            for path in names:
                (top / path).unlink() if path in removed else (top / path).write_text('newer')
        shutil.rmtree(top / 'gone')
        (top / 'made/deep').mkdir(parents=True)
        (top / 'made/deep/file').write_text('new')

    def unheard():
        lines = set(events.read_text().splitlines())
        return [path for path in names if '%s /mnt/%s/%s' % (
            'DELETE' if path in removed else 'CLOSE_WRITE,CLOSE', name, path) not in lines]

    def wait_mirrored():
        c.wait(lambda: not differences(c, name, mirror) or time.sleep(1), 300,
               lambda: '%d paths are stale' % len(differences(c, name, mirror)))
    (top / 'gone/deep').mkdir(parents=True)
    apply(c, name, names[:12000], 'old')
    c.inside(3, 'mkdir', mirror)
    with running(c, 'lsyncd -nodaemon -delay 1 -rsync /mnt/%s %s >/dev/null' % (name, mirror)), \
            running(c, 'inotifywait -qmr -e close_write,create,delete --format "%%e %%w%%f" '
                       '/mnt/%s >/run/events' % name):
        wait_mirrored()
        away(c, change)
        c.wait(lambda: status(c, 3)['notify']['queued'] == 0 or time.sleep(1), 600, 'all is told')
        c.wait(lambda: not unheard(), 20, lambda: 'inotifywait missed %d files' % len(unheard()))
        wait_mirrored()
        (top / 'made/deep/later').write_text('new')  # both watch the new directories
        c.wait(lambda: 'made/deep/later' in events.read_text(), 20, 'inotifywait hears of it')
        wait_mirrored()
    eq(counters(c, 3)['dropped'], 0)


@test(tier='nightly', timeout=600)
def lsyncd_mirrors_12000_files(c):
    mirror_follows(c, 'many', 0)


@test(tier='nightly', timeout=1200)
def lsyncd_mirrors_more_than_the_queue_holds(c):
    mirror_follows(c, 'more', 30000)


@test(timeout=60)
def overlayfs_misses_changes_that_a_bind_mount_shows(c):
    """As docs/guide/services.md says."""
    def look(directory):
        return c.inside(3, 'sh', '-c', 'cd $0; ls; cat conf added', directory, check=False).stdout
    top = c.mnt(1) / 'layer'
    top.mkdir()
    (top / 'conf').write_text('old\n')
    c.inside(3, 'sh', '-ec', 'cd /run; mkdir bound overlay empty; mount --bind /mnt/layer bound;'
             'mount -t overlay -o lowerdir=/mnt/layer:empty overlay overlay')
    eq([look('/run/bound'), look('/run/overlay')], ['conf\nold\n'] * 2)
    (top / 'added').write_text('added\n')
    (top / 'new').write_text('new\n')
    (top / 'new').rename(top / 'conf')
    eq(look('/run/bound'), 'added\nconf\nnew\nadded\n')
    eq(look('/run/overlay') == look('/run/bound'), False)
    c.inside(3, 'umount', '/run/overlay', '/run/bound')


@test(timeout=90)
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
