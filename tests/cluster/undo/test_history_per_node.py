"""The history in a cluster: every node has its own, and says where it has gaps."""
import json
import os
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import eq, test
from saving import save
from terminals import run_on_terminal
from upgrades import daemon_log
from versions import changes, listing, position, refused, state, undo_last
from workload import difference

ALL = (1, 2, 3)
TOKEN_MS = 1000
OPTIONS = ['--ack-timeout=60s', '--log-size=1M']


def now(c):
    return position(c.status(1))


def while_3_is_away(c, change):
    """With so many operations that node 3 catches up by state transfer."""
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 60, 2)
    result = change()
    for _ in range(3):
        c.write(1, 'noise', now(c))
        for n in (1, 2):
            c.coterie(n, 'sync', '--checkpoint')
    c.boot(3)
    c.wait_primary(ALL, 60, 3)
    return result


@test(timeout=240)
def every_node_shows_a_message_and_an_audit_line(c):
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 60, 2)
    c.coterie(1, 'put', '/mnt/explained', '-m', 'commit 4f2a')
    c.coterie(2, 'rule', 'add', 'audited', 'plain', '/private')
    c.coterie(2, 'rule', 'remove', 'audited')
    c.boot(3)
    c.wait_primary(ALL, 60, 3)
    for node in ALL:
        assert 'message: commit 4f2a' in c.coterie(node, 'changes', '/mnt/explained').stdout
        eq(c.coterie(node, 'log').stdout.count('the rule audited'), 2)
    eq([daemon_log(c, node).count('the rule audited') for node in ALL], [0, 2, 0])


@test(timeout=240)
def any_node_reverts_what_another_deleted(c):
    (c.mnt(1) / 'app/sub').mkdir(parents=True)
    c.write(1, 'app/sub/conf', 'good')
    good, wanted = now(c), state(c.mnt(1) / 'app')
    shutil.rmtree(c.mnt(2) / 'app')
    lists = [listing(c.coterie(n, 'history', '--json', '/mnt/app'))['versions'] for n in ALL]
    for version in sum(lists, []):
        del version['time']  # each node stamps its own
    eq(lists[1:], lists[:1] * 2)
    eq([v['node'] for v in lists[0]], [1, 1, 1, 2, 2, 2])
    c.coterie(3, 'revert', '/mnt/app', '--to', good)
    for n in ALL:
        eq(difference(state(c.mnt(n) / 'app'), wanted), '', 'node %d' % n)


@test(timeout=240)
def a_file_that_another_node_renames_is_not_temporary(c):
    for name in 'live', 'draft':
        (c.mnt(1) / name).write_text(name)
    (c.mnt(2) / 'draft').rename(c.mnt(2) / 'live')
    undo_last(c.coterie, '/mnt/live', node=3)
    eq([(c.mnt(3) / name).read_text() for name in ('live', 'draft')], ['live', 'draft'])


@test(timeout=240)
def undo_tells_two_nodes_that_write_at_once_apart(c):
    (c.mnt(1) / 'both').mkdir()
    script = ('mkdir -p /tmp/s/$0; for i in $(seq 40); do echo 1 | tee /tmp/s/$0/f$i >/tmp/s/$0$i; '
              'done; rsync -r /tmp/s/$0* /mnt/both')
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda n: c.inside(n, 'sh', '-ec', script, str(n)), (1, 2)))
    last = c.coterie(3, 'changes', '/mnt/both', '-n', 1).stdout.split()[0]
    said = c.coterie(3, 'undo', '/mnt/both', '--yes', '--change', last).stdout
    left = os.listdir(c.mnt(1) / 'both')
    eq((len(left), len({name[0] for name in left})), (41, 1), said)
    assert f'on node{3 - int(left[0][0])} with rsync' in said, said


@test(timeout=240)
def undo_says_that_it_cannot_see_the_process(c):
    for n, script in enumerate(('rm -r sub', 'mv a a~; echo 2 >a; rm a~', 'sed -i s/1/2/ a')):
        top = c.mnt(1) / f'unseen{n}'
        (top / 'sub').mkdir(parents=True)
        for name in 'sub/b', 'sub/c', 'a':
            (top / name).write_text('1\n')
        before = state(top)
        subprocess.run(['sh', '-ec', script], cwd=top, check=True)
        said = undo_last(c.coterie, f'/mnt/{top.name}', node=2).stdout
        assert 'could not see the process' in said, said
        eq(state(top), before, script)


@test(timeout=240)
def every_node_sees_one_version_per_save(c):
    ways = ('redirect', 'loop')  # the others need a pid, and the nodes cannot see this test's
    with tempfile.TemporaryDirectory() as scratch:
        for way in ways:
            path = c.mnt(1) / way
            subprocess.run(['sh', '-c', 'env echo old >"$0"; :', path], check=True)
            save(way, path, 'new\nlines\n', Path(scratch))
    for n in (1, 2):
        for way in ways:
            eq(len(changes(c.coterie(n, 'history', '--json', '/mnt/' + way))), 2, way)
            eq(c.coterie(n, 'diff', '/mnt/' + way).stdout.splitlines()[-3:],
               ['-old', '+new', '+lines'], way)


@test(timeout=240)
def a_node_that_was_away_says_so(c):
    (c.mnt(1) / 'away').mkdir()
    c.write(1, 'away/conf', 'before')
    before = now(c)

    def change():
        c.write(1, 'away/conf', 'between')
        between = now(c)
        (c.mnt(1) / 'away/conf').unlink()
        return between
    between = while_3_is_away(c, change)
    found = listing(c.coterie(3, 'history', '--json', '/mnt/away/conf', '--since', before))
    eq([(v['change'], v['away']) for v in found['versions']], [('deleted', True)])
    eq(len(found['gaps']), 1)
    for node, since, incomplete in (1, before, False), (3, before, True), (3, now(c), False):
        done = c.coterie(node, 'changes', '--json', '/mnt/away', '--user', 'root', '--since', since)
        eq((json.loads(done.stdout)['incomplete'], 'missing' in done.stderr), (incomplete,) * 2)
    eq('this node was offline' in c.coterie(3, 'history', '/mnt/away').stdout, True)
    refused(undo_last(c.coterie, '/mnt/away', node=3, check=False), 1, 'this node was offline')
    for words in (['show', '/mnt/away/conf', '--at'], ['diff', '/mnt/away', '--from'],
                  ['revert', '/mnt/away', '--to']):
        refused(c.coterie(3, *words, between, check=False), 1, 'this node was offline')
    eq(c.coterie(1, 'show', '/mnt/away/conf', '--at', between).stdout, 'between')
    c.write(1, 'away/later', 'new')
    partial = c.coterie(3, 'revert', '/mnt/away', '--to', between, '--partial', check=False)
    eq((partial.returncode, list((c.mnt(1) / 'away').iterdir())), (1, []))
    eq('left unchanged: /mnt/away/conf' in partial.stderr, True, partial.stderr)
    c.coterie(3, 'revert', '/mnt/away', '--to', before)
    eq(c.read(1, 'away/conf'), 'before')


@test(timeout=240)
def a_node_that_was_away_restores_into_a_directory_that_was_made_again(c):
    def remake():
        c.inside(2, 'setsid', '-w', 'sh', '-c', 'mkdir /mnt/remade; echo alive >/mnt/remade/status')

    def undo(*answers):
        left = list(answers)
        argv = ['nsenter', '-t', str(c.init_pid(3)), '-m', '-n', '-u', '-p', '--',
                c.bin / 'coterie', 'undo', '/mnt/remade']
        return run_on_terminal(argv, 200,
                               question=rb'\[y/N\] |, or n: ', answer=lambda: left.pop(0) + '\n')
    c.inside(1, 'setsid', '-w', 'sh', '-c', 'mkdir /mnt/remade; echo good >/mnt/remade/conf')
    c.inside(1, 'setsid', '-w', 'rm', '-r', '/mnt/remade')
    while_3_is_away(c, remake)
    status, said = undo()
    eq((status, 'this node was offline' in said), (1, True), said)
    c.inside(2, 'setsid', '-w', 'touch', '/mnt/remade/later')
    status, said = undo('3', 'y')
    eq((status, sorted(os.listdir(c.mnt(1) / 'remade'))), (0, ['conf', 'later', 'status']), said)


@test(timeout=240)
def forget_reaches_all_nodes_and_one_that_was_away(c):
    c.write(1, 'secret', 'leaked')
    leaked = now(c)
    c.write(1, 'secret', 'new')
    eq([c.coterie(n, 'show', '/mnt/secret', '--at', leaked).stdout for n in ALL], ['leaked'] * 3)
    while_3_is_away(c, lambda: c.coterie(1, 'history', 'forget', '/mnt/secret'))
    for n in ALL:
        eq(changes(c.coterie(n, 'history', '--json', '/mnt/secret')), [])
        refused(c.coterie(n, 'show', '/mnt/secret', '--at', leaked, check=False), 1)


@test(timeout=240)
def a_node_that_missed_a_file_can_forget_it(c):
    def change():
        c.write(1, 'missed', 'leaked')
        leaked = now(c)
        (c.mnt(1) / 'missed').unlink()
        return leaked
    leaked = while_3_is_away(c, change)
    refused(c.coterie(3, 'history', '/mnt/missed', check=False), 1, 'gaps', 'another node')
    eq(c.coterie(1, 'show', '/mnt/missed', '--at', leaked).stdout, 'leaked')
    (c.mnt(1) / 'here').symlink_to('.')
    refused(c.coterie(3, 'history', 'forget', '/mnt/here/missed', check=False), 2, 'may have')
    eq('had no version' in c.coterie(3, 'history', 'forget', '/mnt/missed').stdout, True)
    for n in (1, 2):
        refused(c.coterie(n, 'show', '/mnt/missed', '--at', leaked, check=False), 1, 'pruned')


@test(timeout=240)
def a_position_that_never_existed_is_refused(c):
    c.write(1, 'epochs', 'old')
    old = now(c)
    while_3_is_away(c, lambda: None)
    for text in ('new', 'newer'):
        c.write(1, 'epochs', text)
    new = now(c)
    (old_epoch, old_sequence), (epoch, sequence) = old.split('.'), new.split('.')
    for _ in ('in memory', 'in the database'):
        for never in (f'{epoch}.1', f'{epoch}.{old_sequence}', f'{old_epoch}.{sequence}'):
            refused(c.coterie(1, 'revert', '/mnt/epochs', '--to', never, check=False), 1,
                    'position %s does not exist' % never)
        for n in ALL:
            eq([c.coterie(n, 'show', '/mnt/epochs', '--at', at).stdout for at in (old, new)],
               ['old', 'newer'])
        c.coterie(1, 'sync', '--checkpoint')


@test(timeout=240)
def without_a_quorum_it_can_only_be_read(c):
    c.write(1, 'forgotten', 'one')
    c.write(1, 'alone', 'one')
    one = now(c)
    c.write(1, 'forgotten', 'two')
    c.coterie(1, 'history', 'forget', '/mnt/forgotten')
    c.write(1, 'alone', 'two')
    eq(c.coterie(1, 'history', '/mnt/alone').stderr, '')
    c.shutdown(2, 3)
    c.wait_not_primary(1, 60)
    for words in (['history'], ['diff'], ['show', '--at', one],
                  ['revert', '--dry-run', '--to', one]):
        eq('may be behind' in c.coterie(1, *words, '/mnt/alone').stderr, True, words[0])
    eq(c.coterie(1, 'show', '/mnt/alone', '--at', one).stdout, 'one')
    for path in ('/mnt/alone', '/mnt/forgotten'):
        refused(c.coterie(1, 'revert', path, '--to', one, check=False), 4, 'read-only')
    refused(c.coterie(1, 'history', 'forget', '/mnt/alone', check=False), 4, 'read-only')
    eq(c.read(1, 'alone'), 'two')
    c.boot(2, 3)
    c.wait_primary(ALL, 60, 3)
