"""coterie lock on three nodes in a loop: never two holders, growing tokens, whatever is killed or cut off."""
import random
import subprocess

from cluster import NO_QUORUM
from harness import at_least, eq, group_options, test, volume

group_options(__name__, long=True, serial_if_soak=True)

ALL = (1, 2, 3)
WORKERS = 2  # on each node
ROUNDS = volume(1, 3, soak=10)
TTL = '6s'  # a machine that stands still for longer may have two holders (docs/reference/guarantees.md)

# Who is in says so in a log that all nodes see, outside of the tree, and has a lock of the machine's kernel meanwhile: if that is
# another's, there are two. It ends with the processes that have it, however they end. `stay-N`: node N's holder does not leave by itself,
# and says in `staying-N` that it has seen that.
SECTION = '''
exec 9>>"$DIR/marker"
flock -n 9 || echo "$COTERIE_LOCK_TOKEN on node $NODE" >>"$DIR/two"
echo "$COTERIE_LOCK_TOKEN $NODE $PPID" >>"$DIR/log"
while [ -e "$DIR/stay-$NODE" ]; do echo "$PPID" >"$DIR/staying-$NODE"; sleep 0.05; done
sleep 0.0$((COTERIE_LOCK_TOKEN % 3))
'''
LOOP = 'while [ -e "$DIR/go" ]; do "$0" lock torture --ttl %s --wait=30s -- sh -c "$1" 2>>"$DIR/errors-$NODE" || sleep 0.1; done' % TTL


class Torture:
    def __init__(self, c, name):
        self.c, self.dir = c, c.dir / ('torture-' + name)
        self.dir.mkdir()
        (self.dir / 'go').touch()
        (self.dir / 'log').touch()
        self.workers = [subprocess.Popen(['nsenter', '-t', str(c.init_pid(n)), '-m', '-n', '-u', '-p', '--', 'env', 'DIR=%s' % self.dir, 'NODE=%d' % n,
                                          'sh', '-c', LOOP, str(c.bin / 'coterie'), SECTION], stdin=subprocess.DEVNULL) for n in ALL for _ in range(WORKERS)]

    def sections(self):
        """(token, node, process id there of coterie), in their order."""
        self.never_two()
        return [tuple(map(int, line.split())) for line in (self.dir / 'log').read_text().splitlines(keepends=True) if line.endswith('\n')]

    def never_two(self):
        two = self.dir / 'two'
        eq(two.read_text() if two.exists() else '', '', 'two holders')

    def wait_for(self, nodes, seconds, count=3):
        """Each of these nodes gets in so often from now on."""
        seen = len(self.sections())

        def came():
            new = [node for _, node, _ in self.sections()[seen:]]
            return all(new.count(n) >= count for n in nodes)
        return self.c.wait(came, seconds, 'nodes %r get in: %r' % (nodes, self.sections()[-5:]))

    def hold(self, node):
        """Its holder stays; returns coterie's process id there."""
        staying = self.dir / ('staying-%d' % node)
        staying.unlink(missing_ok=True)
        (self.dir / ('stay-%d' % node)).touch()

        def stays():
            _, where, pid = self.sections()[-1]
            return where == node and staying.exists() and staying.read_text() == '%d\n' % pid
        self.c.wait(stays, 20, 'node %d holds it' % node)
        return self.sections()[-1][2]

    def let_go(self, node):
        (self.dir / ('stay-%d' % node)).unlink()

    def end(self):
        (self.dir / 'go').unlink()
        for w in self.workers:
            self.c.wait_ended(w, 'who locks ends', 60)
        sections = self.sections()
        tokens = [token for token, _, _ in sections]
        eq([(a, b) for a, b in zip(tokens, tokens[1:]) if a >= b], [], 'tokens that do not grow')
        self.c.notes.append('%d sections, by node %r' % (len(sections), [sum(node == n for _, node, _ in sections) for n in ALL]))
        at_least(len(sections), 30, 'sections')


def client_killed(c, t):
    n = random.choice(ALL)
    pid = t.hold(n)
    c.inside(n, 'kill', '-9', pid)
    t.let_go(n)
    c.notes.append('coterie killed on node %d: %.2f s' % (n, t.wait_for(ALL, 20)))


def daemon_killed(c, t):
    n = random.choice(ALL)
    others = [i for i in ALL if i != n]
    t.hold(n)
    c.script('kill', n, 'daemon')
    c.notes.append('daemon killed on node %d: %.2f s' % (n, t.wait_for(others, 20)))
    t.let_go(n)
    c.script('start', n, 'daemon')
    c.wait_primary(ALL, 30, synced=3)
    t.wait_for(ALL, 30)


def node_cut_off(c, t):
    n = random.choice(ALL)
    others = [i for i in ALL if i != n]
    t.hold(n)
    c.script('partition', n, ','.join(map(str, others)))
    c.notes.append('node %d cut off: %.2f s' % (n, t.wait_for(others, 30)))
    c.wait_not_primary(n, 20)
    refused = c.coterie(n, 'lock', 'other', '--wait', '--', 'true', check=False)
    eq((refused.returncode, refused.stderr.count('\n')), (NO_QUORUM, 1), refused.stderr)
    t.let_go(n)
    c.script('heal')
    c.wait_primary(ALL, 30, synced=3)
    t.wait_for(ALL, 40)


@test(timeout=120 + 60 * ROUNDS)
def never_two_holders(c):
    c.wait_primary(ALL, 30, synced=3)
    t = Torture(c, 'locks')
    t.wait_for(ALL, 20, 10)
    for _ in range(ROUNDS):
        for what in (client_killed, daemon_killed, node_cut_off):
            what(c, t)
    t.end()
    c.wait(lambda: 'torture' not in c.coterie(1, 'locks', '--json').stdout, 10, 'nobody holds it or waits')
    c.wait_equal()
