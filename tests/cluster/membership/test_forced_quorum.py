"""The commands see a forced quorum even if the status names another weakness first."""
import re
import shlex

from cluster import Layout, on
from harness import eq, test
from upgrades import daemon_log

SSH = shlex.join(['sh', '-c', """read -r request && echo '{"reply": 1, "problem": "lost"}'"""])
DEEDS = ['forced a quorum without node 2, node 3',
         'changed the members in corosync.conf: they are now node 1, node 3',
         'changed the members in corosync.conf: removed node 3']


def flags(c):
    cluster = c.status(1)['cluster']
    return cluster['quorum_lowered'], cluster['two_node']


@test
@on(Layout(3, quorum=('last_man_standing=1',)))
def lost_nodes_are_removed_one_by_one(c):
    c.write(1, 'data', 'value')
    c.coterie(1, 'sync')
    eq(flags(c), (False, False))
    for node in (2, 3):
        c.script('kill', node, 'corosync')
    c.wait(lambda: c.status(1)['cluster']['votes'] == 1, 40, 'node 1 is alone')
    c.coterie(1, 'cluster', 'force-quorum')
    c.wait_primary([1], 20)
    eq(flags(c), (True, False))
    findings = c.coterie(1, 'doctor', check=False).stdout
    eq(('bring the missing nodes back' in findings, 'add a third node' in findings),
       (True, False), findings)
    for node in (2, 3):
        done = c.coterie(1, 'cluster', 'remove', str(node), '--ssh', SSH)
        c.wait_primary([1], 15)
        c.write(1, f'after-{node}', 'written')
    eq('was not retired: lost' in done.stderr, True, done.stderr)
    eq((flags(c), c.read(1, 'data')), ((False, False), 'value'))
    for log in c.coterie(1, 'log').stdout, daemon_log(c, 1):
        deeds = re.findall(r'audit: .*root \(uid 0\), pid \d+: (.*)', log)
        eq([re.sub(r' \(.*?\)', '', deed) for deed in deeds], DEEDS)
