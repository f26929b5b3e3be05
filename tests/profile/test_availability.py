"""Who can read and write on a small cluster under a fault, with pmxcfs and with the profile.

The column for pmxcfs is from pmxcfs 9.1.6. With COTERIE_PMXCFS, the tests run that program
instead of the profile, and check its column.
"""
import concurrent.futures
import contextlib
import dataclasses
import time
from pathlib import Path

from faulty_cluster import DEVICE, NOTHING, PMXCFS, READS, WAITS, WRITES, Cluster, Layout
from harness import eq, group_options, test
from hosts import DATABASE, PATIENCE, wait_until

group_options(__name__, seconds=220)

GUIDE = Path(__file__).resolve().parents[2] / 'docs/guide/pmxcfs.md'
FORCE = ('cluster', 'force-quorum')
WRITES_AGAIN = 'may refuse writes, until the fault has ended by itself'

# A fault hits the first host, and lasts for the body of its `with`. The last host is the survivor.
# It yields the errors of the survivor's writes, if it has made any by itself.


@contextlib.contextmanager
def stopped(cluster, host):
    cluster.stop(host)
    yield
    cluster.start(host)


@contextlib.contextmanager
def two_stopped(cluster, host):
    with stopped(cluster, host), stopped(cluster, cluster.hosts[1]):
        yield


@contextlib.contextmanager
def stopped_last(cluster, host):
    """The survivor's daemon was away before, so it cannot know what the host has written."""
    survivor = cluster.hosts[-1]
    cluster.stop(survivor)
    with stopped(cluster, host):
        cluster.start(survivor)
        yield


@contextlib.contextmanager
def restarts(cluster, host):
    """The survivor writes all the time."""
    def restart():
        cluster.stop(host)
        cluster.start(host)
        cluster.outcome(host, WRITES)

    errors = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        done = pool.submit(restart)
        while len(cluster.hosts) > 1 and not done.done():
            errors.append(cluster.write(cluster.hosts[-1]))
            time.sleep(0.02)
        done.result()
    yield [error for error in errors if error]


@contextlib.contextmanager
def disk_turns_read_only(cluster, host):
    if len(cluster.hosts) == 1:
        cluster.flush()
    cluster.disks[host].fail()
    cluster.write(cluster.hosts[-1])  # a daemon notices the fault only when it writes
    yield
    cluster.stop(host)
    cluster.disks[host].recover()
    cluster.start(host)


@contextlib.contextmanager
def read_only_at_start(cluster, host):
    cluster.stop(host)
    cluster.disks[host].remount('ro')
    cluster.start(host)
    yield
    cluster.stop(host)
    cluster.disks[host].remount('rw')
    cluster.start(host)


@contextlib.contextmanager
def damaged(cluster, host):
    cluster.stop(host)
    sound = cluster.damage(host)
    cluster.start(host)
    yield
    if PMXCFS or len(cluster.hosts) == 1:  # a member with the profile has healed by itself
        cluster.stop(host)
        cluster.restore(host, sound)
        cluster.start(host)


@contextlib.contextmanager
def off(cluster, host):
    cluster.cut_power(host)
    yield
    cluster.boot(host)


@contextlib.contextmanager
def power_cut(cluster, host):
    """All lose power, and the host stays off, unless it is the only one."""
    returning = cluster.nodes[1:] or [host]
    cluster.flush()
    cluster.cut_power(*cluster.nodes)
    cluster.boot(*returning)
    yield
    if host not in returning:
        cluster.boot(host)


@dataclasses.dataclass
class Cell:
    fault: object
    pmxcfs: tuple  # what the survivor can do, and what the faulty host can; None: there is none
    profile: tuple
    row: str = ''  # of "What differs", if they differ
    command: tuple = ()  # after which the survivor writes, if it does so with pmxcfs


# The first column of rows in "What differs".
ALONE = 'one of two nodes boots alone, and corosync has a quorum'
AFTER_A_CUT = 'after a power cut of all nodes, one stays off'
AWAY = 'both daemons of a pair stop, and only the one that stopped first starts again'
ONE_DAEMON = 'two of three daemons are down, while their corosync runs'
MOST_VOTES = 'the daemon of a node that has most of the votes is down'
READ_ONLY = 'the disk of a node is read-only'
DAMAGED = 'the database of a node is damaged'

# While every corosync runs, these hold for all layouts but one.
DAEMON_FAULTS = [
    Cell(stopped,              (WRITES, NOTHING), (WRITES, NOTHING)),
    Cell(restarts,             (WRITES, WRITES),  (WRITES, WRITES)),
    Cell(disk_turns_read_only, (WRITES, READS),   (WRITES, READS)),
    Cell(read_only_at_start,   (WRITES, NOTHING), (WRITES, READS), READ_ONLY),
    Cell(damaged,              (WRITES, NOTHING), (WRITES, WRITES), DAMAGED),
]
STOPPED_LAST = Cell(stopped_last, (WRITES, NOTHING), (READS, NOTHING), AWAY, FORCE)

TABLE = {
    'one_host': (Layout(), [
        Cell(stopped,              (None, NOTHING), (None, NOTHING)),
        Cell(restarts,             (None, WRITES),  (None, WRITES)),
        Cell(disk_turns_read_only, (None, READS),   (None, READS)),
        Cell(read_only_at_start,   (None, NOTHING), (None, READS), READ_ONLY),
        Cell(damaged,              (None, NOTHING), (None, NOTHING)),
        Cell(power_cut,            (None, WRITES),  (None, WRITES)),
    ]),
    'a_pair': (Layout((1, 1)), [
        *DAEMON_FAULTS,
        STOPPED_LAST,
        Cell(off,       (READS, None), (READS, None)),
        Cell(power_cut, (READS, None), (READS, None)),
    ]),
    'two_node': (Layout((1, 1), 'two_node: 1\n'), [
        *DAEMON_FAULTS,
        STOPPED_LAST,
        Cell(off,       (WRITES, None), (WRITES, None)),
        Cell(power_cut, (READS, None),  (READS, None)),
    ]),
    'the_survivor_has_more_votes': (Layout((1, 2)), [
        *DAEMON_FAULTS,
        Cell(off,       (WRITES, None), (WRITES, None)),
        Cell(power_cut, (WRITES, None), (WAITS, None), AFTER_A_CUT, FORCE),
    ]),
    'the_survivor_has_fewer_votes': (Layout((2, 1)), [
        Cell(stopped,              (WRITES, NOTHING), (READS, NOTHING), MOST_VOTES, FORCE),
        Cell(restarts,             (WRITES, WRITES),  (WRITES_AGAIN, WRITES), MOST_VOTES),
        Cell(disk_turns_read_only, (WRITES, READS),   (READS, READS), MOST_VOTES, FORCE),
        Cell(read_only_at_start,   (WRITES, NOTHING), (READS, READS), MOST_VOTES, FORCE),
        Cell(damaged,              (WRITES, NOTHING), (WRITES, WRITES), DAMAGED),
        Cell(off,       (READS, None), (READS, None)),
        Cell(power_cut, (READS, None), (READS, None)),
    ]),
    'a_quorum_device': (Layout((1, 1), DEVICE), [
        *DAEMON_FAULTS,
        STOPPED_LAST,
        Cell(off,       (WRITES, None), (WRITES, None)),
        Cell(power_cut, (WRITES, None), (READS, None), ALONE, FORCE),
    ]),
    'a_voter_without_a_daemon': (Layout((1, 1, 1), voter=True), [
        *DAEMON_FAULTS,
        STOPPED_LAST,
        Cell(off,       (WRITES, None), (WRITES, None)),
        Cell(power_cut, (WRITES, None), (READS, None), ALONE, FORCE),
    ]),
    'three_nodes': (Layout((1, 1, 1)), [
        *DAEMON_FAULTS,
        Cell(two_stopped, (WRITES, NOTHING), (READS, NOTHING), ONE_DAEMON, FORCE),
        Cell(off,         (WRITES, None),    (WRITES, None)),
        Cell(power_cut,   (WRITES, None),    (WAITS, None), AFTER_A_CUT, FORCE),
    ]),
}


def play(cluster, fault, expected, command=()):
    """Yields a text for each outcome that is not the expected one."""
    survivor, faulty = cluster.hosts[-1], cluster.hosts[0]
    with fault(cluster, faulty) as errors:
        if expected[0] == WRITES_AGAIN:
            expected = (WRITES, expected[1])
        elif errors:
            yield '%d writes of the survivor failed: %s' % (len(errors), errors[0])
        for role, host, wanted in zip(('survivor', 'faulty host'), (survivor, faulty), expected):
            if wanted and (seen := cluster.outcome(host, wanted)) != wanted:
                yield '%s: %s, instead of: %s' % (role, seen, wanted)
        if command:
            done = survivor.coterie(*command, check=False)
            if done.returncode != 0:
                yield 'coterie %s: %s' % (' '.join(command), done.stderr.strip())
            elif (seen := cluster.outcome(survivor, WRITES)) != WRITES:
                yield 'survivor after coterie %s: %s' % (' '.join(command), seen)
        if expected[0]:
            cluster.check_files(survivor)
    cluster.converge()


def play_cell(cluster, cell):
    if PMXCFS:
        yield from play(cluster, cell.fault, cell.pmxcfs)
        return
    yield from play(cluster, cell.fault, cell.profile, cell.command)
    # The daemons run with a wait that never ends, so that no cell can hide a minute's outage.
    if cell.profile[0] == WAITS:
        cluster.set_forgetful_wait('1s')
        yield from play(cluster, cell.fault, (WRITES, None))
        cluster.set_forgetful_wait('never')
        for host in cluster.hosts:
            cluster.stop(host)
            cluster.start(host)
            cluster.converge()


def add_test(name, layout, cells):
    def function(t):
        cluster = Cluster(t.dir, layout)
        wrong = []
        for cell in cells:
            try:
                for text in play_cell(cluster, cell):
                    wrong.append('%s: %s' % (cell.fault.__name__, text))
                    print('%s, %s\n%s' % (name, wrong[-1], cluster.logs()), flush=True)
            except Exception:
                print('%s, %s\n%s' % (name, cell.fault.__name__, cluster.logs()), flush=True)
                raise
        eq(wrong, [])
    function.__name__ = name
    test(function, timeout=900)


@test(timeout=300)
def an_empty_host_of_a_pair_founds_no_second_cluster(t):
    cluster = Cluster(t.dir, Layout((1, 1)))
    holder, reinstalled = cluster.hosts
    cluster.stop(reinstalled)
    cluster.stop(holder)
    reinstalled.run('sh', '-c', 'rm -r %s*' % DATABASE)
    cluster.start(reinstalled)
    wait_until(lambda: reinstalled.coterie('cluster', 'init', check=False).returncode == 0,
               PATIENCE, 'the command that status suggests')
    wait_until(lambda: 'enough votes' in reinstalled.status()['reason'], PATIENCE, 'it waits')
    cluster.start(holder)
    cluster.converge()


@test(timeout=300)
def the_survivor_goes_on_when_the_voter_gets_a_daemon(t):
    cluster = Cluster(t.dir, Layout((1, 1, 1), voter=True))
    absent, survivor, voter = cluster.nodes
    cluster.stop(absent)
    eq(cluster.outcome(survivor, WRITES), WRITES)
    cluster.hosts = cluster.nodes
    cluster.set_forgetful_wait('never')
    cluster.start(voter)
    eq([cluster.outcome(host, WRITES) for host in (voter, survivor)], [WRITES, WRITES])

    # The voter has the tree now, and could go on with the other host.
    cluster.stop(voter)
    wait_until(lambda: 'enough votes' in survivor.status()['reason'], PATIENCE, 'it waits')
    cluster.start(voter)
    cluster.start(absent)
    cluster.converge()


@test(needs_fuse=False)
def the_guide_names_every_difference(t):
    section = GUIDE.read_text().partition('\n## What differs\n')[2].partition('\n## ')[0]
    rows = {line.split('|')[1].strip(): line for line in section.splitlines() if line[:1] == '|'}
    for name, (_, cells) in TABLE.items():
        for cell in cells:
            where = '%s, %s' % (name, cell.fault.__name__)
            eq(bool(cell.row), cell.profile != cell.pmxcfs, where + ' names a row')
            eq(bool(cell.command), cell.pmxcfs[0] == WRITES and cell.profile[0] in (READS, WAITS),
               where + ' has a command')
            if cell.row:
                assert cell.row in rows, '"What differs" lacks the row "%s"' % cell.row
            if cell.command:
                command = 'coterie ' + ' '.join(cell.command)
                assert command in rows[cell.row], 'the row "%s" lacks `%s`' % (cell.row, command)


for layout_name, entry in TABLE.items():
    add_test(layout_name, *entry)
