"""A rollout of nftables rules that cuts its node off. The rules are loaded only in the nodes' own
network namespaces."""
import json
import subprocess

from cluster import TWO_NODE, on
from harness import eq, group_options, test
from rollout import ALL, Rollout

group_options(__name__, seconds=60)

TOKEN_MS = 1000
OPEN = 'flush ruleset\n'
CLOSED = OPEN + '''table inet filter {
    chain input {
        type filter hook input priority 0; policy drop;
        iif lo accept
        tcp dport { 22, 80, 443 } accept
    }
}
'''


class Firewall(Rollout):
    """Each reload logs its node and the number of lines. It waits while `pause` exists, and loads
    nothing while `harmless` does."""

    def __init__(self, c, nodes=ALL, timeout='5s'):
        super().__init__(c, nodes)
        self.pause, self.harmless = self.dir / 'pause', self.dir / 'harmless'
        c.write(1, 'nftables.conf', OPEN)
        for n in nodes:
            rules = self.target(n)
            rules.parent.mkdir()
            self.define(n, 'app', f'path = /mnt/nftables.conf\ntarget = {rules}\nsettle = 200ms\n'
                        f'check = nft -c -f {rules}\ntimeout = {timeout}\non_failure = revert\n'
                        f'reload = test -e {self.harmless} || nft -f {rules}; '
                        f'echo {n} $(wc -l <{rules}) >>{self.dir}/log; '
                        f'while test -e {self.pause}; do sleep 0.05; done\n')

    def __enter__(self):
        super().__enter__()
        self.wait('app')
        (self.dir / 'log').write_text('')
        return self

    def target(self, node):
        return self.dir / f'etc{node}/nftables.conf'

    def reloads(self):
        lines = map(str.split, (self.dir / 'log').read_text().splitlines())
        return [(int(n), OPEN if count == '1' else CLOSED) for n, count in lines]

    def pause_in_reload(self):
        self.pause.touch()
        self.c.write(1, 'nftables.conf', CLOSED)
        self.c.wait(self.reloads, 30, 'the first reload')
        return self.reloads()[0][0]

    def wait_until_held(self):
        """Returns the node that has failed."""
        def status():
            return json.loads(self.coterie(1, 'service', 'status', '--json').stdout)[0]
        phases = ['failed'] + ['held'] * (len(self.nodes) - 1)
        self.c.wait(lambda: sorted(n['phase'] for n in status()['nodes']) == phases, 150, status)
        self.c.wait_primary(self.nodes, 30, synced=len(self.nodes))
        failure = status()['failure']
        eq((failure['step'], failure['reverted']), ('confirm', False))
        eq({self.target(n).read_text() for n in self.nodes}, {OPEN})
        eq(self.c.read(1, 'nftables.conf'), CLOSED)
        return failure['node']


@test(timeout=240, programs=['nft'])
def a_node_that_is_cut_off_goes_back_and_the_change_is_held(c):
    with Firewall(c) as app:
        c.write(1, 'nftables.conf', CLOSED)
        node = app.wait_until_held()
        eq(app.reloads(), [(node, CLOSED), (node, OPEN)])
        eq('`touch`' in app.wait('app', 1, node % 3 + 1), True)
        eq('was cut off' in app.coterie(1, 'service', 'status').stdout, True)
        app.harmless.touch()
        subprocess.run(['touch', c.mnt(2) / 'nftables.conf'], check=True)
        app.wait('app')
        eq(sorted(app.reloads()[2:]), [(n, CLOSED) for n in ALL])


@test(tier='full', timeout=240, programs=['nft'])
def a_restart_of_corosync_during_a_turn_holds_nothing(c):
    with Firewall(c, timeout='2min') as app:  # the reload is paused until corosync is gone
        app.harmless.touch()
        node = app.pause_in_reload()
        c.script('kill', node, 'corosync')
        c.wait_not_primary(node, 30)
        app.pause.unlink()
        c.script('start', node, 'corosync')
        app.wait('app', node=node % 3 + 1)
        eq(sorted(app.reloads()), [(n, CLOSED) for n in ALL])


@test(tier='full', timeout=240, programs=['nft'])
@on(TWO_NODE)
def neither_a_quorum_of_its_own_nor_a_killed_runner_keeps_a_node_out(c):
    with Firewall(c, (1, 2)) as app:
        first = app.pause_in_reload()
        app.kill(first)
        app.pause.unlink()
        c.wait_primary([first], 30, synced=1)
        app.start(first)
        second = app.wait_until_held()
        eq(app.reloads(), [(first, CLOSED), (first, OPEN), (second, CLOSED), (second, OPEN)])
