"""What nodes keep when they meet again, and what it costs to apply their lost changes."""
import fcntl
import json
import subprocess

from cluster import FACTOR, TWO_NODE, Running, on
from harness import at_least, at_most, eq, test
from versions import undo_last

FORGETFUL_SECONDS = 1
OPTIONS = [f'--forgetful-wait={FORGETFUL_SECONDS}s']
RECORDS = 300
FILES = 'cd /var/lib/coterie; '


def now(c, node):
    return '{epoch}.{sequence}'.format(**c.status(node))


def deploy(c, node, content):
    source = c.mnt(node).parent / 'run/site'
    source.mkdir(exist_ok=True)
    for number in range(RECORDS):
        (source / f'{number}.conf').write_text(content)
    c.coterie(node, 'apply', '/run/site', '--to', '/mnt/site')


@test
def applying_all_conflicts_takes_few_transactions(c):
    deploy(c, 1, 'first')
    c.script('partition', '1,2', 3)
    c.wait_primary([1, 2], 40, synced=2)
    c.wait(lambda: c.coterie(3, 'cluster', 'force-quorum', '--yes', check=False).returncode == 0
           and c.is_primary(3, synced=1), 40, 'node 3 is forced')
    deploy(c, 3, 'second')
    for number in range(40):
        c.write(1, 'other', str(number))
    c.script('heal')
    c.wait_primary([1, 2, 3], 60, synced=3)
    c.wait(lambda: len(json.loads(c.coterie(3, 'conflicts', '--json').stdout)) >= RECORDS, 60,
           'node 3 has its records')
    c.wait(lambda: 'forced a quorum without node 1' in c.coterie(1, 'log').stdout, 20,
           'the winner has the audit line')
    c.coterie(3, 'sync')

    before = c.status(3)['counters']['messages_sent']
    c.coterie(3, 'conflicts', 'apply', '--all')
    messages = c.status(3)['counters']['messages_sent'] - before
    eq([path.read_text() for path in (c.mnt(1) / 'site').iterdir()], ['second'] * RECORDS)
    at_most(messages, RECORDS // 10, f'messages for {RECORDS} records')


def node_2_forgets(c, command):
    """Node 3 misses a flushed write. `saved` has node 2's files from just before, in that epoch."""
    c.shutdown(3)
    c.wait_primary([1, 2], 40, synced=2)
    c.write(1, 'app.conf', 'old')
    c.coterie(1, 'sync')
    c.inside(2, 'sh', '-ec', FILES + 'rm -rf saved; mkdir saved; cp -r tree.db* saved')
    c.write(1, 'app.conf', 'precious')
    c.coterie(1, 'sync')
    c.coterie(2, 'stop')
    c.inside(2, 'sh', '-ec', FILES + command)
    c.shutdown(1)


def the_others_wait_for_node_1(c):
    c.boot(2, 3)
    c.wait(lambda: len(c.status(3)['members']) == 2, 40, 'nodes 2 and 3 meet')

    clock = Running()
    while clock.now() < FORGETFUL_SECONDS + 3 * FACTOR:  # no event says that nothing will happen
        eq(c.status(3)['writable'], False, 'writable without the node that has the file')
        clock.sleep(0.1)
    c.boot(1)
    c.wait_primary([1, 2, 3], 60, synced=3)
    eq(c.read(3, 'app.conf'), 'precious')


@test
def an_empty_node_does_not_help_to_outvote_flushed_writes(c):
    node_2_forgets(c, 'rm -r tree.db*')
    the_others_wait_for_node_1(c)


@test
def files_that_are_older_than_the_note_do_not_help_either(c):
    """The copy was not closed, and the boot is another, as after a power cut."""
    node_2_forgets(c, 'rm saved/tree.db-note; cp -r saved/* .')
    c.shutdown(2)
    the_others_wait_for_node_1(c)


@test
def a_node_remembers_after_a_boot_that_its_files_are_older(c):
    """Only the watermark tells, and the boot takes it."""
    node_2_forgets(c, 'cp -r saved/* .')
    c.script('start', 2, 'daemon')
    c.shutdown(2)
    the_others_wait_for_node_1(c)


@test
def after_a_power_cut_two_nodes_go_on_by_themselves(c):
    """Neither a chmod nor the watermark of the last boot makes their files look older."""
    note = c.mnt(2).parent / 'var/lib/coterie/tree.db-note'
    c.write(1, 'app.conf', 'flushed')
    c.coterie(1, 'sync')
    c.inside(2, 'sh', '-ec', FILES + 'chown -R root: .; chmod -R go-rwx .')
    c.wait(lambda: (st := note.stat()).st_ctime_ns == st.st_mtime_ns, 60, 'the note is renewed')
    c.inside(2, 'sync', '-f', '/var/lib/coterie')
    c.write(1, 'other', 'not flushed')
    c.script('powercut', 1, 2, 3)
    c.boot(2, 3)
    c.wait_primary([2, 3], 60, synced=2)
    eq(c.read(3, 'app.conf'), 'flushed')
    c.boot(1)
    c.wait_primary([1, 2, 3], 60, synced=3)


@test
@on(TWO_NODE)
def the_loser_of_a_split_keeps_its_history(c):
    """The shared checks would also miss the versions from before the split."""
    had = {}
    for workers in range(5):
        c.write(1, 'app.conf', f'workers = {workers}')
        had['app.conf', now(c, 1)] = f'workers = {workers}'
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 40, synced=1)
    c.coterie(2, 'restart')  # which gives it the higher epoch
    c.wait_primary([2], 40, synced=1)
    c.write(2, 'of-node-2', 'two')
    discarded = now(c, 2)
    for number in range(20):
        c.write(1, f'of-node-1.{number}', 'one')
    c.script('heal')
    c.wait_primary([1, 2], 60, synced=2)
    c.wait_equal()
    for _ in 'before a restart', 'after it':
        for (name, at), content in had.items():
            eq(c.coterie(2, 'show', f'/mnt/{name}', '--at', at).stdout, content)
        done = c.coterie(2, 'revert', '/mnt/of-node-2', '--to', discarded, check=False)
        eq((done.returncode, 'was discarded' in done.stderr), (1, True), done.stderr)
        eq('renamed' in c.coterie(2, 'history', '/mnt').stdout, False, 'by a reused inode number')
        eq('changed since' in c.coterie(2, 'conflicts').stdout, False, 'the mark of the record')
        c.coterie(2, 'restart')
        c.wait_primary([1, 2], 60, synced=2)
    c.write(1, 'app.conf', 'workers = 9')
    undo_last(c.coterie, '/mnt/app.conf', node=2)
    eq(c.read(1, 'app.conf'), 'workers = 4')


@test
@on(TWO_NODE)
def the_loser_of_a_split_refuses_the_positions_that_both_sides_have_used(c):
    c.write(1, 'app.conf', 'common')
    common, positions = now(c, 1), {1: [], 2: []}
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 40, synced=1)
    for node, edits in (1, 20), (2, 6):
        for number in range(edits):
            c.inside(node, 'setsid', '-w', 'sh', '-c', f'echo {number} on {node} >/mnt/app.conf')
            positions[node].append(now(c, node))
    c.script('heal')
    c.wait_primary([1, 2], 60, synced=2)
    c.wait_equal()
    for at in positions[1][2], positions[2][0], positions[2][-1]:
        for words in (['show', '/mnt/app.conf', '--at', at], ['diff', '/mnt', '--from', at],
                      ['diff', '/mnt', '--from', common, '--to', at],
                      ['revert', '/mnt', '--partial', '--to', at],
                      ['undo', '/mnt/app.conf', '--yes', '--from', common, '--to', at]):
            done = c.coterie(2, *words, check=False)
            eq((done.returncode, 'was discarded' in done.stderr), (1, True), done.stderr)
    for at in positions[2][0], positions[2][-1]:
        eq(c.coterie(2, 'undo', '/mnt', '--yes', '--change', at, check=False).returncode != 0, True)
    eq(c.read(2, 'app.conf'), '19 on 1\n')
    c.coterie(2, 'restart')
    c.wait_primary([1, 2], 60, synced=2)
    eq(c.coterie(2, 'show', '/mnt/app.conf', '--at', positions[2][2], check=False).returncode, 1)
    eq(c.coterie(1, 'show', '/mnt/app.conf', '--at', positions[1][2]).stdout, '2 on 1\n')
    eq(c.coterie(2, 'show', '/mnt/app.conf', '--at', common).stdout, 'common')
    listed = json.loads(c.coterie(2, 'history', '--json', '/mnt/app.conf').stdout)['versions']
    eq([version['position'] for version in listed if version.get('discarded')], positions[2])
    eq('-5 on 2\n+19 on 1\n' in c.coterie(2, 'changes', '-p', '/mnt').stdout, True)
    newest = c.coterie(2, 'changes', '-n', 2, '--since', positions[2][2], '/mnt').stdout
    eq(newest.count('discarded'), 1, newest)


def take_token(c, node):
    return int(c.coterie(node, 'lock', 'job', '--', 'printenv', 'COTERIE_LOCK_TOKEN').stdout)


@test
@on(TWO_NODE)
def tokens_rise_when_the_side_with_fewer_operations_stays(c):
    """The running side raises its sequence, and its programs notice nothing of that."""
    c.write(1, 'app.conf', 'before')
    before = now(c, 1)
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 40, synced=1)
    for number in range(60):
        c.write(2, 'of-node-2', str(number))
    highest = take_token(c, 2)
    c.shutdown(2)
    c.write(1, 'app.conf', 'running')
    at_most(take_token(c, 1), highest - 30, 'the token of the running side')

    command = [c.bin / 'coterie', 'lock', 'service', '--', 'sh', '-c', 'echo held; cat']
    with (subprocess.Popen([*c.enter(1), *command], stdin=subprocess.PIPE,
                           stdout=subprocess.PIPE) as holder,
          open(c.mnt(1) / 'journal', 'w') as journal):
        eq(holder.stdout.readline(), b'held\n')
        fcntl.flock(journal, fcntl.LOCK_EX)
        print('first', file=journal, flush=True)
        c.script('heal')
        c.boot(2)
        c.wait_primary([1, 2], 60, synced=2)
        for node in 1, 2:
            token = take_token(c, node)
            at_least(token, highest + 1, f'the token of node {node}')
            highest = token
        eq(c.inside(2, 'flock', '-n', '/mnt/journal', 'true', check=False).returncode, 1)
        print('second', file=journal, flush=True)
    eq(holder.returncode, 0, 'the status of the holder of a lease')
    eq(c.read(2, 'journal'), 'first\nsecond\n')
    c.script('kill', 1, 'daemon')
    c.boot(1)
    c.wait_primary([1, 2], 60, synced=2)
    at_least(take_token(c, 1), highest + 1, 'the token after a crash')
    eq(c.coterie(1, 'show', '/mnt/app.conf', '--at', before).stdout, 'before')
    undo_last(c.coterie, '/mnt/app.conf', node=1)
    eq(c.read(2, 'app.conf'), 'before')
