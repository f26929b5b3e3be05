"""An old copy of a node's files does not win against a newer tree by raising its sequence."""
from cluster import TWO_NODE, on
from harness import eq, test

FILES = 'cd /var/lib/coterie; '


def token(c, node):
    return int(c.coterie(node, 'lock', 'a', '--', 'printenv', 'COTERIE_LOCK_TOKEN').stdout)


@test(timeout=240)
@on(TWO_NODE)
def the_newer_tree_of_an_absent_node_stays(c):
    c.wait_primary((1, 2), 30, synced=2)
    c.coterie(1, 'stop')
    c.inside(1, 'sh', '-ec', FILES + 'mkdir saved; cp -a tree.db* saved')
    c.wait_primary((2,), 30, synced=1)
    for n in range(20):
        c.write(2, f'newer{n}', 'kept')
    c.shutdown(2)
    c.inside(1, 'sh', '-ec', FILES + 'rm -r tree.db*; cp -a saved/* .; rm /run/coterie/watermark')
    c.script('start', 1, 'daemon')
    c.wait(lambda: c.coterie(1, 'cluster', 'force-quorum', check=False).returncode == 0, 60,
           'the quorum is forced')
    c.write(1, 'older', 'one change')
    alone = token(c, 1)
    c.shutdown(1)  # so that neither node is running, and the operations decide
    c.boot(1, 2)
    c.wait_primary((1, 2), 60, synced=2)
    eq((c.read(1, 'newer19'), token(c, 1) > alone), ('kept', True))


@test(timeout=240)
@on(TWO_NODE)
def records_stay_applicable_if_the_takeover_is_repeated(c):
    """The files are those of a crash after the records were saved."""
    c.down()
    c.up()
    c.write(1, 'changed', 'old')
    c.script('partition', 1, 2)
    c.wait_primary((1, 2), 60, synced=1)
    for n in range(20):
        c.write(2, 'mine', str(n))
    c.write(2, 'changed', 'lost')
    c.shutdown(2)
    c.inside(2, 'sh', '-ec', FILES + 'mkdir saved; cp -a tree.db* saved')
    c.write(1, 'theirs', 'first')
    c.script('heal')
    c.boot(2)
    c.wait_primary((1, 2), 60, synced=2)
    c.shutdown(2)
    c.inside(2, 'sh', '-ec', FILES + 'mv tree.db-conflicts saved; rm -r tree.db*; mv saved/* .')
    c.wait_primary((1,), 60, synced=1)
    c.write(1, 'changed', 'meanwhile')
    c.boot(2)
    c.wait_primary((1, 2), 60, synced=2)
    done = c.coterie(2, 'conflicts', 'apply', '--all', check=False)
    eq((done.returncode, done.stderr.count('changed since')), (1, 1), done.stderr)
    eq((c.read(1, 'mine'), c.read(1, 'changed')), ('19', 'meanwhile'))
