"""The change feed of a cluster: the same lines under the same positions on all nodes, and nothing missing that is not told."""
import json
import os
import subprocess
import threading

from harness import eq, test

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow


def position(c, node):
    s = c.status(node)
    return '%d.%d' % (s['epoch'], s['sequence'])


def order_of(text):
    return tuple(map(int, text.split('.')))


class Feed:
    """`coterie watch --json` on a node, in the background."""

    def __init__(self, c, node, since, *paths):
        self.c = c
        self.path = c.dir / ('feed-%d-%d' % (node, id(self)))
        with open(self.path, 'wb') as out:
            self.p = subprocess.Popen(['nsenter', '-t', str(c.init_pid(node)), '-m', '-n', '-u', '-p', '--', str(c.bin / 'coterie'), 'watch',
                                       '--json', '--since', since, *paths], stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.DEVNULL)

    def lines(self):
        return [line for line in self.path.read_bytes().split(b'\n')[:-1]]

    def until(self, name):
        """Its lines up to the one that tells of this name."""
        wanted = b'"path":"/%s"' % name.encode()
        self.c.wait(lambda: any(wanted in line for line in self.lines()), 30, '%s in the feed' % name)
        lines = self.lines()
        return lines[:next(i for i, line in enumerate(lines) if wanted in line) + 1]

    def end(self):
        subprocess.run(['pkill', '-INT', '-P', str(self.p.pid)], check=False)  # nsenter waits for it
        eq(self.c.wait_ended(self.p, 'it ends when it is interrupted'), 0)


def lines_since(c, node, since, name):
    f = Feed(c, node, since)
    try:
        return f.until(name)
    finally:
        f.end()


def in_order(lines):
    events = [json.loads(line) for line in lines]
    positions = [order_of(e['position']) for e in events]
    eq(positions, sorted(set(positions)), 'positions grow')
    eq([p[1] for p in positions], sorted(p[1] for p in positions), 'and so do their sequences')
    return events


def work(c, node, rounds):
    here = c.mnt(node)
    for i in range(rounds):
        d = here / ('n%d-%d' % (node, i))
        os.mkdir(d)
        (d / 'file').write_text('%d\n' % i)
        os.link(d / 'file', here / ('link-%d-%d' % (node, i)))
        os.rename(d / 'file', here / ('shared-%d' % (i % 3)))  # over what another node has put there
        os.rmdir(d)


@test(timeout=120)
def the_same_on_all_nodes(c):
    c.wait_primary(ALL, 30, synced=3)
    since = position(c, 1)
    feeds = {n: Feed(c, n, since) for n in ALL}
    threads = [threading.Thread(target=work, args=(c, n, 40)) for n in ALL]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    os.mkdir(c.mnt(2) / 'end')
    live = {n: feeds[n].until('end') for n in ALL}
    for f in feeds.values():
        f.end()
    eq(live[2] == live[1] and live[3] == live[1], True, 'the same lines')
    eq({n: lines_since(c, n, since, 'end') == live[1] for n in ALL}, dict.fromkeys(ALL, True), 'also of those who come later')
    events = in_order(live[1])
    for n in ALL:
        eq(sum(e['kind'] == 'create' and e['path'].startswith('/n%d-' % n) and e['node'] == n for e in events), 80)
        eq(sum(e['kind'] == 'rename' and e['node'] == n for e in events), 40)
    eq({e['node'] for e in events}, set(ALL))
    eq([e for e in events if e['kind'] == 'gap'], [])
    c.wait_equal()


@test(timeout=60)
def there_when_the_call_returns(c):
    """A change is in the feed of its node when the call that made it has returned."""
    c.wait_primary(ALL, 30, synced=3)
    for n in ALL:
        fd = os.open(c.mnt(n) / '.coterie/events', os.O_RDONLY | os.O_NONBLOCK)
        for i in range(50):
            os.mkdir(c.mnt(n) / ('now-%d-%d' % (n, i)))
            try:
                seen = os.read(fd, 1 << 16)
            except BlockingIOError:
                seen = b''
            eq(b'"/now-%d-%d"' % (n, i) in seen, True, '%r' % seen)
        os.close(fd)


@test(timeout=120)
def a_partition(c):
    """Whoever was cut off hears of the rest afterwards: in order, and without a gap."""
    c.wait_primary(ALL, 30, synced=3)
    since = position(c, 3)
    f = Feed(c, 3, since)
    os.mkdir(c.mnt(3) / 'before')
    f.until('before')
    c.script('partition', '3', '1,2')
    c.wait_not_primary(3, 20)
    c.wait_primary((1, 2), 20, synced=2)
    for i in range(30):
        os.mkdir(c.mnt(1) / ('meanwhile-%d' % i))
    eq(len(f.lines()), 1, 'nothing that this node does not know')
    c.script('heal')
    c.wait_primary(ALL, 30, synced=3)
    os.mkdir(c.mnt(3) / 'after')
    got = f.until('after')
    f.end()
    eq([e['path'] for e in in_order(got)], ['/before', *('/meanwhile-%d' % i for i in range(30)), '/after'])
    eq(got, lines_since(c, 1, since, 'after'))


@test(timeout=120)
def a_killed_daemon(c):
    """What it had applied is in its log, what it missed comes from the others: who watches there goes on without a gap."""
    c.wait_primary(ALL, 30, synced=3)
    since = position(c, 2)
    f = Feed(c, 2, since)
    for i in range(20):
        os.mkdir(c.mnt(2) / ('first-%d' % i))
    c.script('kill', 2, 'daemon')
    c.wait_primary((1, 3), 20, synced=2)
    for i in range(20):
        os.mkdir(c.mnt(1) / ('second-%d' % i))
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 30, synced=3)
    os.mkdir(c.mnt(3) / 'third')
    got = f.until('third')
    f.end()
    eq([e['path'] for e in in_order(got)], [*('/first-%d' % i for i in range(20)), *('/second-%d' % i for i in range(20)), '/third'])
    eq(got, lines_since(c, 2, since, 'third'), 'also for those who come later')
    eq(got, lines_since(c, 3, since, 'third'))


@test(timeout=180)
def a_node_that_begins_anew(c):
    """It received the tree as a whole: what happened before is a gap, what comes after is as on the others."""
    c.wait_primary(ALL, 30, synced=3)
    for i in range(20):
        os.mkdir(c.mnt(1) / ('old-%d' % i))
    c.coterie(2, 'stop')
    for path in (c.mnt(2).parent / 'var/lib/coterie').glob('tree.db*'):
        if path.is_file():
            path.unlink()
    for _ in range(2):  # both halves of the log: the history does not reach back to the beginning any more
        for n in (1, 3):
            os.mkdir(c.mnt(n) / ('more-%d-%d' % (n, _)))
            c.coterie(n, 'sync', '--checkpoint')
    since = position(c, 1)
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 60, synced=3)
    os.mkdir(c.mnt(3) / 'new')
    f = Feed(c, 2, '0.0')
    events = in_order(f.until('new'))
    f.end()
    eq((events[0]['kind'], events[0]['after']), ('gap', '0.0'))
    eq(order_of(events[0]['position']) >= order_of(since), True)
    eq([e['path'] for e in events[1:]], ['/new'])
    eq(lines_since(c, 2, events[0]['position'], 'new'), lines_since(c, 1, events[0]['position'], 'new'))
