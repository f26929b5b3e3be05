"""What one replace of 1 KiB costs on the network, by the size of the cluster.

The contenders run one after another, because the counters cannot tell them apart."""
import json
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from cluster import Cluster
from contenders import Contender, Etcd, Failure, Filesystem, enter, wait_for
from rows import KIB, Traffic

SECONDS = 5
DRAIN_SECONDS = 0.3  # for the last acknowledgements


def sent(init_pids: Sequence[int]) -> tuple[int, int]:
    """Packets and bytes that all nodes have sent, with their headers and corosync's token."""
    lines = [line.split() for pid in init_pids
             for line in Path(f'/proc/{pid}/net/dev').read_text().splitlines() if 'eth0:' in line]
    return sum(int(line[10]) for line in lines), sum(int(line[9]) for line in lines)


def multicasts(cluster: Cluster) -> int:
    return sum(int(cluster.inside(node, 'corosync-cmapctl', '-m', 'stats', '-g',
                                  'stats.srp.mcast_tx').stdout.split()[-1])
               for node in range(1, cluster.count + 1))


def measure(contender: Contender, cluster: Cluster, work: Path) -> Traffic:
    init_pids = [cluster.init_pid(node) for node in range(1, cluster.count + 1)]
    contender.start(init_pids, work)
    if isinstance(contender, Filesystem):
        wait_for(contender.is_ready, f'{contender.name} is writable on all nodes')
        load = ['replace', str(KIB), f'{contender.mountpoint}/file']
    else:
        contender.prepare()
        load = ['put', str(KIB), 'key']
    command = [*enter(contender.boxes[0].pid), str(work / contender.client), str(SECONDS), *load]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          bufsize=0) as client:
        assert client.stdin and client.stdout
        client.stdout.readline()
        messages, before = multicasts(cluster), sent(init_pids)
        client.stdin.write(b'\n')
        output = client.stdout.read()
    if client.returncode != 0:
        raise Failure(f'the client of {contender.name} failed on {cluster.count} nodes')
    time.sleep(DRAIN_SECONDS)
    after, run = sent(init_pids), json.loads(output)
    messages = 0 if isinstance(contender, Etcd) else multicasts(cluster) - messages
    return Traffic(run['count'] / (run['ended'] - run['began']), messages / run['count'],
                   (after[0] - before[0]) / run['count'], (after[1] - before[1]) / run['count'])
