"""Both sides of a two_node split write: the loser saves its paths, and every node reports it."""
import json
import re

from cluster import TWO_NODE, on
from damage import apply_contested
from harness import eq, test
from machine import run
from path_states import CONFLICT_DATA, assert_states, states

BOTH = (1, 2)
TOKEN_MS = 1000
TAG = 'coteried-conflicts'


def split(c):
    """Node 1 changes more than node 2 will, so its tree survives."""
    c.script('partition', '1', '2')
    c.wait_primary(BOTH, 60, synced=1)
    for i in range(150):
        c.write(1, 'winner', str(i))


def open_records(c, node):
    metrics = c.read(node, '.coterie/metrics')
    return int(re.search(r'^coterie_conflict_records_in_cluster (\d+)$', metrics, re.M)[1])


def save_failures(c, node):
    metrics = c.read(node, '.coterie/metrics')
    return re.findall(r'^coterie_conflict_holder_save_failed{node="(\d+)"} 1$', metrics, re.M)


def wait_alarm(c, nodes, count):
    c.wait(lambda: all(open_records(c, n) == count for n in nodes), 20,
           'nodes %s report %d records' % (nodes, count))


def restart(c, node):
    c.coterie(node, 'stop')
    c.script('start', node, 'daemon')


@test(timeout=120)
@on(TWO_NODE)
def the_losing_side_is_restored(c):
    c.wait_primary(BOTH, 60, synced=2)
    run(CONFLICT_DATA / 'before.sh', cwd=c.mnt(1))
    split(c)
    run(CONFLICT_DATA / 'losing.sh', cwd=c.mnt(2))
    c.coterie(2, 'set', 'locks_max=1234')
    done = c.coterie(2, 'history', 'forget', '/mnt/conf', check=False)
    eq((done.returncode, 'nothing is forgotten: node 1 is away' in done.stderr), (1, True))
    c.coterie(2, 'sync', '--checkpoint')
    c.write(1, 'conf', 'changed on both sides')
    losing, winning = states(c.mnt(2)), states(c.mnt(1))
    c.script('heal')
    c.wait_primary(BOTH, 60, synced=2)
    assert_states(c.mnt(2), winning)

    records = json.loads(c.coterie(2, 'conflicts', '--json').stdout)
    eq([r['path'] for r in records if r['contested']], ['/conf'])
    wait_alarm(c, BOTH, len(records))
    for command in ('status', 'doctor', 'conflicts', 'log'):
        out = c.coterie(1, command, check=False).stdout
        eq(bool(re.search('node 2 .*`coterie conflicts`', out)), True, out)

    eq(apply_contested(c, 2), ['/conf'])
    c.coterie(2, 'conflicts', 'apply', '--all')
    for n in BOTH:
        assert_states(c.mnt(n), {**losing, b'/winner': winning[b'/winner']})
        eq((open_records(c, n), c.coterie(n, 'conflicts').stdout), (0, 'no conflicts\n'))
    eq(c.coterie(1, 'get', 'locks_max').stdout, '1234\n')
    eq(c.coterie(2, 'conflicts', 'show', '--kept', '--content', '/conf').stdout,
       'changed on both sides')
    c.coterie(2, 'history', 'forget', '/mnt/conf')


@test(timeout=120)
@on(TWO_NODE)
def a_node_that_cannot_save_stays_read_only(c):
    c.wait_primary(BOTH, 60, synced=2)
    directory = c.status(2)['database'] + '-conflicts'
    c.inside(2, 'mount', '--mkdir', '-t', 'tmpfs', '-o', 'size=16k', 'none', directory)
    split(c)
    text = 'precious' * 10000
    c.write(2, 'unsaved', text)
    c.script('heal')
    c.wait(lambda: re.search('cannot save.*No space left', c.reason(2)), 60, lambda: c.reason(2))
    eq((c.is_refused(2), c.read(2, 'unsaved') == text), (True, True))
    wait_alarm(c, BOTH, 1)
    c.wait(lambda: directory in c.reason(2), 20, lambda: c.reason(2))
    forced = c.coterie(2, '--timeout', 2, 'cluster', 'force-quorum', check=False).stderr
    eq(('cannot save' in forced, 'corosync' in forced), (True, False), forced)
    c.wait(lambda: 'cannot save' in c.read(1, '.coterie/log'), 20, 'node 1 logs the failure')
    for command in ('status', 'doctor', 'conflicts', 'log'):
        out = c.coterie(1, command, check=False).stdout
        eq((bool(re.search('node 2 .*cannot save', out)), 'wait;' in out), (True, False), out)
    eq([save_failures(c, n) for n in BOTH], [['2'], ['2']])
    eq(c.coterie(2, 'conflicts').stdout,
       'this node cannot save its discarded changes; see `coterie status`\n')
    c.coterie(2, 'stop')
    eq(save_failures(c, 1), ['2'])
    c.script('start', 2, 'daemon')
    c.wait(lambda: save_failures(c, 2), 60, 'node 2 fails again')

    c.inside(2, 'umount', '--lazy', directory)
    c.wait_primary(BOTH, 60, synced=2)
    c.wait(lambda: not any(save_failures(c, n) for n in BOTH), 20, 'the failure is cleared')
    eq('unsaved' in c.coterie(2, 'node', 'get').stdout, False)
    wait_alarm(c, BOTH, 1)
    c.coterie(2, 'conflicts', 'apply', '/mnt/unsaved')
    eq(c.read(1, 'unsaved') == text, True)


@test(timeout=120)
@on(TWO_NODE)
def the_alarm_outlasts_its_holder(c):
    c.wait_primary(BOTH, 60, synced=2)
    directory = c.mnt(2).parent / (c.status(2)['database'][1:] + '-conflicts')
    directory.mkdir(exist_ok=True)
    (directory / '1-0.paths').write_bytes((CONFLICT_DATA / 'v2.paths').read_bytes())
    wait_alarm(c, BOTH, 3)
    eq(c.coterie(2, 'conflicts', 'forget', 2, check=False).returncode, 1)
    c.coterie(2, 'stop')
    c.wait_primary([1], 60, synced=1)

    # The tag of a line in .coterie/log is the name of the program that writes it.
    c.inside(1, 'sh', '-c', 'printf %s >/proc/self/comm; '
             'echo node 2 holds 0 conflict records >>/mnt/.coterie/log' % TAG)
    eq(open_records(c, 1), 3)
    c.coterie(1, 'set', 'log_entries_max=16')
    for i in range(20):
        c.write(1, '.coterie/log', '<4>filler %d\n' % i)
    eq(open_records(c, 1), 3)
    c.wait(lambda: re.search('filler.*node 2 holds 3', c.read(1, '.coterie/log'), re.S), 20,
           'node 1 repeats the entry')
    restart(c, 1)
    eq(open_records(c, 1), 3)

    c.wait_primary([1], 60)
    c.coterie(1, 'conflicts', 'forget', 2)
    eq((open_records(c, 1), c.coterie(1, 'conflicts').stdout), (0, 'no conflicts\n'))
    c.script('start', 2, 'daemon')
    wait_alarm(c, BOTH, 3)
    c.coterie(2, 'conflicts', 'drop', '--all')
    eq([open_records(c, n) for n in BOTH], [0, 0])
