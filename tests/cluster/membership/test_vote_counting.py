"""Status, metrics and doctor count votes as corosync does; healthy clusters raise no alert."""
import json
import re
import subprocess
import tempfile

from cluster import ROOT, TWO_AND_DEVICE, TWO_NODE, Layout, on
from harness import eq, group_options, test
from machine import need_program

group_options(__name__, seconds=100)

GAUGES = ('votes', 'votes_expected', 'votes_needed', 'quorate')


def metrics(c, node):
    lines = c.read(node, '.coterie/metrics').splitlines()
    return dict(line.rsplit(' ', 1) for line in lines if not line.startswith('#'))


def figures(c, node):
    """GAUGES according to corosync-quorumtool, the status and the metrics."""
    text = c.inside(node, 'corosync-quorumtool', '-s', check=False).stdout
    tool = dict(re.findall(r'^([\w ]+): +(\w+)', text, re.M))
    votes = [int(tool.get(key, -1)) for key in ('Total votes', 'Expected votes', 'Quorum')]
    status, gauges = c.status(node)['cluster'], metrics(c, node)
    return [(*votes, tool.get('Quorate') == 'Yes'),
            tuple(status[key] for key in GAUGES),
            tuple(int(gauges['coterie_cluster_' + key]) for key in GAUGES)]


def expect(c, nodes, votes, expected, needed, weak=''):
    def seen(node):
        return (figures(c, node), c.status(node)['cluster']['weak_quorum'].split(':')[0],
                int(metrics(c, node)['coterie_cluster_quorum_weak']))

    want = ([(votes, expected, needed, votes >= needed)] * 3, weak, bool(weak))
    for n in nodes:
        c.wait(lambda: seen(n) == want, 20, lambda: f'node {n} has {want}, not {seen(n)}')
    summary = (f'all votes present ({votes})' if votes == expected
               else f'{votes} of {expected} votes')
    findings = doctor(c, nodes[0])
    eq((summary in findings, f'in effect: {weak}' in findings), (True, bool(weak)), findings)
    if weak in ('two_node', 'quorum device'):
        said = ' '.join(c.coterie(nodes[0], 'status', check=False).stdout.split())
        eq((f'weak: {weak}' in said, 'two partitions' in said), (True, votes < expected), said)


def doctor(c, node):
    lines = c.coterie(node, 'doctor', check=False).stdout.splitlines()
    return '\n'.join(line for line in lines if ' quorum ' in line)


def expect_alerts(c, nodes, *names):
    """Exactly these shipped alerts fire if the nodes' metrics stay as they are for 90 minutes."""
    need_program('promtool')
    c.coterie(nodes[0], 'sync')
    c.wait_equal(nodes)
    series = []
    for n in nodes:
        c.wait(lambda: (m := metrics(c, n))['coterie_sequence'] == m['coterie_stable_sequence'],
               20, 'all operations are stable')
        for key, value in metrics(c, n).items():
            name, _, labels = key.rstrip('}').partition('{')
            series.append({'series': f'{name}{{instance="{n}",{labels}}}',
                           'values': f'{value}x45'})
    check = {'expr': 'group by (alertname) (ALERTS)', 'eval_time': '90m',
             'exp_samples': [{'labels': f'{{alertname="{name}"}}', 'value': 1} for name in names]}
    with tempfile.NamedTemporaryFile('w') as file:
        json.dump({'rule_files': [str(ROOT / 'docs/monitoring/coterie-alerts.yml')],
                   'evaluation_interval': '10m',
                   'tests': [{'interval': '2m', 'input_series': series,
                              'promql_expr_test': [check]}]}, file)
        file.flush()
        done = subprocess.run(['promtool', 'test', 'rules', file.name],
                              capture_output=True, text=True)
    eq(done.returncode, 0, done.stdout + done.stderr)


@test(timeout=120)
def plain_majority(c):
    expect(c, (1, 2, 3), 3, 3, 2)
    expect_alerts(c, (1, 2, 3))


@test(timeout=120)
def votes_change_within_a_ring(c):
    c.inside(1, 'corosync-quorumtool', '-v', 3, '-n', 2)
    expect(c, (1, 2, 3), 5, 5, 3)
    eq([c.status(n)['cluster']['votes_own'] for n in (1, 2, 3)], [1, 3, 1])
    c.inside(1, 'corosync-quorumtool', '-v', 1, '-n', 2)
    expect(c, (1, 2, 3), 3, 5, 3)
    c.inside(1, 'corosync-quorumtool', '-e', 3)
    expect(c, (1, 2, 3), 3, 3, 2)


@test(timeout=120)
def nodes_are_removed_and_quorum_is_forced(c):
    def without(node):
        return lambda text: re.sub(r'node {\nnodeid: %d\n[^}]*}\n' % node, '', text)

    c.shutdown(3)
    expect(c, (1, 2), 2, 3, 2)
    c.reconfigure((1, 2), without(3))
    expect(c, (1, 2), 2, 2, 2)
    c.shutdown(2)
    expect(c, (1,), 1, 2, 2)
    c.inside(1, 'corosync-quorumtool', '-e', 1)
    expect(c, (1,), 1, 1, 1, 'forced quorum')
    c.wait_primary((1,), 30)
    expect_alerts(c, (1,), 'CoterieQuorumWeak')
    c.reconfigure((1,), without(2))
    expect(c, (1,), 1, 1, 1)
    c.down()


@test(timeout=120)
@on(TWO_NODE)
def two_node(c):
    expect(c, (1, 2), 2, 2, 1, 'two_node')
    expect_alerts(c, (1, 2))


@test(timeout=120)
@on(TWO_AND_DEVICE)
def device_registers_late(c):
    expect(c, (1, 2), 3, 3, 2, 'quorum device')
    c.inside(1, 'corosync-qdevice-tool', '-H')
    expect(c, (1,), 2, 3, 2, 'quorum device')
    c.wait(lambda: c.script('pid', 1, 'qdevice', check=False).returncode, 20, 'qdevice has ended')
    c.script('start', 1, 'qdevice')
    expect(c, (1, 2), 3, 3, 2, 'quorum device')
    c.wait_primary((1, 2), 30, synced=2)
    expect_alerts(c, (1, 2))


@test(timeout=120)
@on(Layout(2, votes=(1, 0)))
def node_without_a_vote(c):
    expect(c, (1, 2), 1, 1, 1)
    eq([c.status(n)['cluster']['votes_own'] for n in (1, 2)], [1, 0])
    eq('corosync expects' in doctor(c, 1), False)
    c.coterie(1, 'stop')  # corosync stays quorate, but no daemon with a vote is left
    c.wait(lambda: len(c.status(2)['members']) == 1, 20, 'node 1 has left')
    eq(c.is_refused(2), True)
    c.down()


@test(timeout=120)
@on(TWO_AND_DEVICE)
def device_keeps_one_node_writable(c):
    c.shutdown(2)
    expect(c, (1,), 2, 3, 2, 'quorum device')
    c.wait_primary((1,), 30, synced=1)
    c.write(1, 'alone', 'text')
    c.boot(2)
    c.wait_primary((1, 2), 60, synced=2)
    eq(c.read(2, 'alone'), 'text')
    c.script('partition', 1, 2)
    expect(c, (2,), 1, 3, 2, 'quorum device')
    expect(c, (1,), 2, 3, 2, 'quorum device')
    c.script('cut', 1, 'device')
    expect(c, (1,), 1, 3, 2, 'quorum device')
    c.script('heal')
    expect(c, (1, 2), 3, 3, 2, 'quorum device')


@test(timeout=120)
def shrinking_and_tied_quorums(c):
    for mode in ('last_man_standing', 'allow_downscale', 'auto_tie_breaker'):
        c.use(Layout(2, quorum=(mode + '=1',)))
        c.up()
        expect(c, (1, 2), 2, 2, 2, mode)
        expect_alerts(c, (1, 2))
