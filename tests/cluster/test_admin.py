"""Nodes that come, go and are renamed, with corosync.conf kept in the tree; nothing of it loses anything."""
import json
import shlex
import time

from harness import eq, test

ALL = (1, 2, 3)
CONF = '/etc/corosync/corosync.conf'


def ssh(script):
    """Options that put a script in the place of the other machine."""
    return '--ssh', 'sh -c ' + shlex.quote(script)


NO_SSH = ssh('echo no route >&2; exit 255')
NEW_MACHINE = '''read -r describe
echo '{"reply": 1, "name": "new", "host": "new", "feature_level_max": 99, "addresses": ["%s"]}'
read -r check; echo '{"reply": 1}'
read -r start; printf %%s "$start" >/etc/corosync/received
echo '{"reply": 1, "problem": "it is only a script"}'
'''


def conf(c, node, *words, check=True):
    return c.coterie(node, 'cluster', *words, check=check)


def config_version(c, node):
    return int(c.inside(node, 'corosync-cmapctl', '-g', 'totem.config_version').stdout.split('=')[1])


def fails(done, *words):
    eq(done.returncode != 0, True, done.stdout)
    eq(len(done.stderr.strip().splitlines()), 1, done.stderr)
    for word in words:
        eq(word in done.stderr, True, done.stderr)


def names(c, node):
    return {m['node']: m.get('name') for m in c.status(node)['members']}


@test(timeout=60)
def rolled_out(c):
    """Nobody reloads before every member has the new file."""
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'kept', 'since the beginning')
    eq('node 2' in c.script('exec', 2, 'coterie', 'status').stdout, True)  # as the README has it
    fails(conf(c, 1, 'conf', 'reload', check=False), 'node 1, 2, 3', 'nothing was reloaded')
    conf(c, 1, 'conf', 'put', CONF)
    first = config_version(c, 1) if c.inside(1, 'corosync-cmapctl', '-g', 'totem.config_version', check=False).returncode == 0 else 0
    conf(c, 1, 'conf', 'install')
    conf(c, 3, 'conf', 'install')
    fails(conf(c, 3, 'conf', 'reload', check=False), 'node 2', 'nothing was reloaded')
    conf(c, 2, 'conf', 'install')
    conf(c, 2, 'conf', 'install')  # twice does no harm
    conf(c, 3, 'conf', 'reload')
    c.wait(lambda: all(config_version(c, n) > first for n in ALL), 10, 'every corosync has the new version')
    c.wait_primary(ALL, 10, synced=3)
    bad = c.dir / 'node1/etc/bad.conf'
    text = c.inside(1, 'cat', CONF).stdout
    for old, new, words in (('cluster_name: testcluster', 'cluster_name: another', ['testcluster']), ('nodeid: 3', 'nodeid: 2', ['same id', 'nodeid: 2']),
                            ('nodelist {', 'nodelist', ['neither a section nor a key'])):
        bad.write_text(text.replace(old, new))
        fails(conf(c, 1, 'conf', 'put', '/etc/corosync/bad.conf', check=False), *words)


@test(timeout=60)
def renamed(c):
    """Another name in corosync.conf, another host name: the same node."""
    c.wait_primary(ALL, 30, synced=3)
    digest = c.wait_equal()
    conf(c, 1, 'rename', 'node2', 'other.example')
    for n in ALL:
        conf(c, n, 'conf', 'install')
    conf(c, 1, 'conf', 'reload')
    for n in ALL:
        c.wait(lambda: names(c, n)[2] == 'other.example', 10, 'node %d sees the new name: %s' % (n, names(c, n)))
    c.inside(2, 'hostname', 'other.example')
    c.coterie(2, 'stop')
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 20, synced=3)
    eq(c.read(2, 'kept'), 'since the beginning')
    eq(c.wait_equal()[1] >= digest[1], True)
    conf(c, 1, 'rename', '2', 'node2')
    fails(conf(c, 1, 'rename', '7', 'x', check=False), 'no node')
    fails(conf(c, 1, 'rename', '2', 'a b', check=False), 'letters')
    fails(conf(c, 1, 'rename', '2', '', check=False), 'letters')
    fails(conf(c, 1, 'rename', '2', 'node3', check=False), 'node3 is node 3 already')


@test(timeout=90)
def removed_and_replaced(c):
    """A node leaves for good; a machine without a database takes its place."""
    c.wait_primary(ALL, 30, synced=3)
    with_three = c.inside(1, 'cat', CONF).stdout
    fails(conf(c, 1, 'remove', '3', *NO_SSH, check=False), 'still a member', 'no route', 'cluster retire')
    fails(conf(c, 1, 'remove', '1', *NO_SSH, check=False), 'run this on another one')
    conf(c, 3, 'leave')
    c.wait_primary((1, 2), 10, synced=2)
    fails(conf(c, 1, 'leave', check=False), '1 member is left and 2 are needed')  # node 3's corosync still has its vote
    c.script('kill', 3, 'corosync')
    c.wait(lambda: c.status(1)['cluster']['votes'] == 2, 20, 'corosync saw it go')
    c.wait_primary((1, 2), 10, synced=2)
    done = conf(c, 1, 'remove', 'node3', *NO_SSH)
    eq(('removed node 3' in done.stdout, 'was not retired: no route' in done.stderr), (True, True), done)
    eq((c.status(1)['offline'], 'node3' in c.inside(2, 'cat', CONF).stdout), ([], False))
    for n in (1, 2):  # needless, but harmless
        conf(c, n, 'conf', 'install')
    conf(c, 2, 'conf', 'reload')
    c.wait(lambda: c.inside(1, 'corosync-quorumtool', '-s', check=False).stdout.count('Expected votes:   2') == 1, 10, 'two votes are expected')
    c.wait_primary((1, 2), 10, synced=2)
    fails(conf(c, 2, 'leave', check=False), 'fewer than a quorum')
    c.write(1, 'while-two', 'x')

    (c.dir / 'node1/etc/three.conf').write_text(with_three.replace('name: node3', 'name: fresh'))
    conf(c, 1, 'conf', 'put', '/etc/corosync/three.conf')
    for n in (1, 2):
        conf(c, n, 'conf', 'install')
    conf(c, 1, 'conf', 'reload')
    (c.dir / 'node3/etc/corosync.conf').write_text(c.inside(1, 'cat', CONF).stdout)
    c.inside(3, 'sh', '-c', 'rm -rf /var/lib/coterie/tree.db*; hostname fresh')
    c.script('start', 3, 'corosync')
    c.script('start', 3, 'daemon')
    took = c.wait_primary(ALL, 30, synced=3)
    eq((c.read(3, 'kept'), c.read(3, 'while-two'), names(c, 1)[3]), ('since the beginning', 'x', 'fresh'))
    c.wait_equal()
    c.notes.append('a new node synced %.2f s after its start' % took)


@test(timeout=90)
def one_survivor(c):
    """Under a forced quorum, nothing may reload a file in which the survivor is a minority."""
    c.wait_primary(ALL, 30, synced=3)
    before = c.inside(1, 'cat', CONF).stdout
    c.shutdown(2, 3)
    c.wait(lambda: c.status(1)['cluster']['votes'] == 1, 30, 'corosync saw them go')
    fails(conf(c, 1, 'remove', '2', *NO_SSH, check=False), 'force-quorum')
    conf(c, 1, 'force-quorum')
    fails(conf(c, 1, 'add', 'new', *ssh(NEW_MACHINE % '10.77.0.9'), check=False), 'first run `coterie cluster remove ')
    eq('changed only /mnt/corosync.conf' in conf(c, 1, 'remove', '3', *NO_SSH).stdout, True)
    fails(conf(c, 1, 'add', 'new', *ssh(NEW_MACHINE % '10.77.0.2'), check=False), 'it is only a script')
    eq(json.loads((c.dir / 'node1/etc/received').read_text())['conf'], before)
    eq(c.inside(1, 'cat', CONF).stdout, before)
    done = conf(c, 1, 'remove', '2', *ssh("""read -r identify; echo '{"reply": 1}'"""))
    eq('the machine at 10.77.0.2 is not set up as that node' in done.stderr, True, done.stderr)
    status = c.status(1)
    eq((status['writable'], status['offline'], status['cluster']['weak_quorum']), (True, [], ''))
