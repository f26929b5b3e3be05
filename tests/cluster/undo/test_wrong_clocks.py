"""A node with a wrong clock neither erases nor hides the others' history."""
import datetime
import struct
import threading
import time

from harness import eq, group_options, test
from versions import listing, refused

group_options(__name__, seconds=50)

ALL = (1, 2, 3)
TOKEN_MS = 1000
OPTIONS = ['--ack-timeout=60s']
YEAR = 365 * 86400


def set_clock(c, node, seconds):
    with open(c.dir / ('node%d/clock' % node), 'r+b') as f:
        f.write(struct.pack('=q', seconds))


def start(c):
    if not c.preload:
        c.down()
        c.up(preload=True)
    c.wait_primary(ALL, 60, 3)


def save(c, node, name, text):
    """Returns a time at which the file had this text, with a second to spare on each side."""
    c.write(node, name, text)
    time.sleep(1)
    then = datetime.datetime.now(datetime.UTC).isoformat()
    time.sleep(1)
    return then


def reactions_to_clocks(c, node):
    log = (c.mnt(node).parent / 'run/coterie/coteried.log').read_text()
    return c.status(node)['counters']['checkpoints'], log.count('the clock of node')


def crash(c, node):
    c.inside(node, 'sh', '-c', 'kill -9 $(cat /run/coterie/*.pid)')
    c.shutdown(node)
    c.boot(node)
    c.wait_primary(ALL, 60, 3)


@test(timeout=240)
def a_skewed_writer_changes_no_time(c):
    start(c)
    times = {'first': save(c, 1, 'conf', 'first')}
    checkpoints, _ = reactions_to_clocks(c, 1)
    for skew in (-YEAR, -900, YEAR):
        set_clock(c, 2, skew)
        times[str(skew)] = save(c, 2, 'conf', str(skew))
    c.write(2, 'conf', 'bad')
    set_clock(c, 2, 0)
    log = (c.mnt(1).parent / 'run/coterie/coteried.log').read_text()
    for words in ('365 days behind', '15 minutes behind', '365 days ahead'):
        eq('the clock of node 2 is ' + words in log, True, words)
    last = listing(c.coterie(1, 'history', '--json', '/mnt/conf'))['versions'][-1]
    written, kept = (datetime.datetime.fromisoformat(last[key]) for key in ('writer_time', 'time'))
    eq(round((written - kept).total_seconds() / 86400), 365)
    eq(reactions_to_clocks(c, 1), (checkpoints, 3))
    crash(c, 1)
    c.coterie(3, 'sync', '--checkpoint')
    for n in ALL:
        for text, at in times.items():
            eq(c.coterie(n, 'show', '/mnt/conf', '--at', at).stdout, text, 'node %d' % n)


@test(timeout=240)
def a_paused_node_does_not_guess_when_a_change_was_made(c):
    start(c)
    before = save(c, 1, 'paused', 'before')
    reactions = reactions_to_clocks(c, 2)
    c.script('stop', 2, 'daemon')
    writer = threading.Thread(target=c.write, args=(1, 'paused', 'during'))
    writer.start()
    time.sleep(8)
    during = datetime.datetime.now(datetime.UTC).isoformat()
    c.script('cont', 2, 'daemon')
    writer.join()
    time.sleep(6)
    after = save(c, 1, 'paused', 'after')
    c.write(1, 'paused', 'last')
    eq(reactions_to_clocks(c, 2), reactions)
    for _ in 'in memory', 'after a crash':
        refused(c.coterie(2, 'show', '/mnt/paused', '--at', during, check=False), 1, 'ambiguous')
        for text, at in ('before', before), ('after', after):
            eq(c.coterie(2, 'show', '/mnt/paused', '--at', at).stdout, text)
        crash(c, 2)


@test(timeout=240)
def a_node_that_catches_up_takes_only_plausible_times(c):
    start(c)
    c.write(2, 'away', 'before')
    for skew in (0, -900):
        c.coterie(3, 'stop')
        c.wait_primary((1, 2), 60, 2)
        set_clock(c, 2, skew)
        then = save(c, 2, 'away', 'good')
        c.write(2, 'away', 'bad')
        c.boot(3)
        c.wait_primary(ALL, 60, 3)
        eq(c.coterie(1, 'show', '/mnt/away', '--at', then).stdout, 'good')
        done = c.coterie(3, 'show', '/mnt/away', '--at', then, check=False)
        if skew == 0:
            eq(done.stdout, 'good', done.stderr)
        else:
            refused(done, 1, 'ambiguous', 'position')
    set_clock(c, 2, 0)


@test(timeout=240)
def a_small_lag_is_reported_once_it_lasts(c):
    start(c)
    c.write(3, 'lag', 'right')
    _, lines = reactions_to_clocks(c, 1)
    set_clock(c, 3, -60)

    def is_reported():
        (c.mnt(3) / 'lag').touch()
        return reactions_to_clocks(c, 1)[1] > lines
    eq(is_reported(), False)
    c.wait(is_reported, 120, 'a warning')
    set_clock(c, 3, 0)
