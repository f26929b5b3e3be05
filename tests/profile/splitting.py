"""What the tests of split clusters share."""
import contextlib
import json

from daemon import wait_until
from faulty_cluster import Cluster, Layout
from harness import eq
from hosts import PATIENCE

PAIR_AND_VOTER = Layout((1, 1, 1), voter=True)
STALE = 'may have newer changes'


@contextlib.contextmanager
def running(t, layout, commands=None):
    cluster = Cluster(t.dir, layout, commands)
    try:
        yield cluster
    except Exception:
        print(cluster.logs(), flush=True)
        raise


def is_writable(host, members):
    """Unlike a trial write, this leaves the tree as it is."""
    status = host.status()
    return status['writable'] and [m['synced'] for m in status['members']] == [True] * members


def wait_writable(*hosts):
    """Until these hosts are the only members."""
    for host in hosts:
        wait_until(lambda: is_writable(host, len(hosts)), PATIENCE,
                   '%s is writable with %d members' % (host.name, len(hosts)))
        host.wait_quorate()


def force(host, reason):
    wait_until(lambda: reason in host.status()['reason'], PATIENCE, '%s waits' % host.name)
    eq(host.status()['cluster']['quorate'], True, 'corosync has a quorum')
    host.coterie('--timeout', '%.0fs' % PATIENCE, 'cluster', 'force-quorum')
    wait_writable(host)


def records_on(host, *options):
    listed = host.coterie('conflicts', '--json', *options).stdout
    return {record['path'][1:] for record in json.loads(listed)}


def restart(cluster, host):
    cluster.stop(host)
    cluster.start(host)
