#!/usr/bin/env python3
"""Measures small writes with and without direct_port, beside pmxcfs and etcd, by cluster size.

The contenders share one ring and take turns, as in compare.py. Packets include the token, and the
idle traffic of the other filesystems; etcd is stopped while it is not measured. Needs root."""
import argparse
import io
import os
import signal
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import compare  # first, because it sets the path for the others
import wire
from cluster import Cluster
from contenders import Contender, Coterie, Etcd, Failure, Filesystem, Pmxcfs, wait_for
from rows import FSYNC, OVERWRITE, PUT, REPLACE, SHARED, Result, Row

Key = tuple[str, Row]
BLOCKED_PORT = 5418
# The title, then Coterie without and with the option, then the peer.
LINES: list[tuple[str, str, str, Row, Key]] = [
    ('replace', 'ring', 'direct', REPLACE, ('pmxcfs', REPLACE)),
    ('overwrite', 'ring', 'direct', OVERWRITE, ('pmxcfs', OVERWRITE)),
    ('replace on 3 nodes at once', 'ring', 'direct', SHARED, ('pmxcfs', SHARED)),
    ('overwrite, `local`', 'ring-local', 'direct-local', OVERWRITE, ('pmxcfs', OVERWRITE)),
    ('overwrite, blocked port', 'ring', 'blocked', OVERWRITE, ('pmxcfs', OVERWRITE)),
    ('overwrite and fsync', 'ring', 'direct', FSYNC, ('etcd', PUT))]


def contenders(o: argparse.Namespace) -> list[Contender]:
    return [Coterie('ring', o.bin), Coterie('direct', o.bin, ['--direct-port=5415']),
            Coterie('ring-local', o.bin, [compare.LOCAL]),
            Coterie('direct-local', o.bin, [compare.LOCAL, '--direct-port=5417']),
            Coterie('blocked', o.bin, [f'--direct-port={BLOCKED_PORT}']),
            Pmxcfs('pmxcfs', o.pmxcfs), Etcd('etcd', o.etcd)]


def prepare(contender: Contender) -> None:
    if not isinstance(contender, Filesystem):
        contender.prepare()
        return
    wait_for(contender.is_ready, f'{contender.name} is writable on all nodes')
    for row in REPLACE, OVERWRITE, SHARED, FSYNC:
        path = contender.mount(contender.boxes[0]) / row.path.format(n=0)
        path.parent.mkdir()
        path.write_bytes(os.urandom(row.size))


@contextmanager
def delayed(cluster: Cluster, work: Path, microseconds: int) -> Iterator[None]:
    switch = ['nsenter', '-n', '-t', (cluster.dir / 'switch.pid').read_text().strip()]
    ports = [f'v{node}' for node in range(1, cluster.count + 1)]
    subprocess.run(['cc', '-O2', '-o', work / 'delay', compare.HERE / 'delay.c'], check=True)
    with subprocess.Popen([*switch, work / 'delay', str(microseconds), *ports],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as delay:
        if not (delay.stdout and delay.stdout.readline()):
            raise Failure('cannot delay the links')
        subprocess.run([*switch, 'ip', 'link', 'delete', 'br0'], check=True)
        yield


@contextmanager
def stopped(contender: Contender) -> Iterator[None]:
    pids = contender.pids()
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in [*pids, *(daemon.pid for box in contender.boxes for daemon in box.daemons)]:
            os.kill(pid, signal.SIGCONT)  # nsenter has stopped with its child


def measure(o: argparse.Namespace, work: Path, nodes: int, delay_us: int) -> None:
    results: dict[Key, Result] = defaultdict(Result)
    packets: dict[Key, int] = defaultdict(int)
    keys = list(dict.fromkeys(key for _, off, on, row, peer in LINES
                              for key in ((off, row), (on, row), peer) if key[0] != 'etcd'))
    with compare.ring(o, work, nodes) as cluster, ExitStack() as stack:
        bench = compare.Bench(o, work, cluster)
        pids = [cluster.init_pid(node) for node in range(1, nodes + 1)]
        if delay_us:
            stack.enter_context(delayed(cluster, work, delay_us))
        for node in range(1, nodes + 1):
            cluster.inside(node, 'ip', 'rule', 'add', 'dport', BLOCKED_PORT, 'blackhole')
        named = {contender.name: stack.enter_context(contender) for contender in contenders(o)}
        for contender in named.values():
            contender.start(pids, work)
            prepare(contender)

        def run(key: Key) -> None:
            with bench.clients(named[key[0]], key[1]) as clients:
                for client in clients:
                    assert isinstance(client.stdout, io.BufferedReader)
                    client.stdout.peek()  # until it has warmed up
                before = wire.sent(pids)[0]
                bench.measure(clients, [], results[key])
                packets[key] += wire.sent(pids)[0] - before
        for turn in range(o.rounds):
            with stopped(named['etcd']):
                for key in keys[::-1] if turn % 2 else keys:
                    run(key)
            run(('etcd', PUT))
    for title, off, on, row, peer in LINES:
        three = (off, row), (on, row), peer
        ring, direct, other = (results[key].rate for key in three)
        sent = ' / '.join(f'{packets[key] / results[key].count:.0f}' for key in three)
        print(f'| {nodes}{f", {delay_us} µs" if delay_us else ""} | {title} | {direct:,.0f} '
              f'| {direct / ring:.2f} | {peer[0]} | {ratio(ring / other)} '
              f'| {ratio(direct / other)} | {sent} |', flush=True)


def ratio(value: float) -> str:
    return f'{value:.2f}' if value >= 1 else f'*{value:.2f}*'


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add('--bin', type=Path, default=compare.ROOT / 'build/release/bin', metavar='DIR')
    add('--pmxcfs', type=Path, required=True, metavar='PATH')
    add('--etcd', type=Path, required=True, metavar='PATH')
    add('--nodes', type=int, nargs='*', default=[3, 8, 16], metavar='N', help='from 3')
    add('--delay', type=int, default=250, help='µs, for one more run on 3 nodes; 0: none')
    add('--rounds', type=int, default=5)
    add('--seconds', type=float, default=0.7, help='per row and round')
    o = parser.parse_args()
    o.bin, o.pmxcfs, o.etcd = o.bin.resolve(), o.pmxcfs.resolve(), o.etcd.resolve()
    load = os.getloadavg()[0]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print('| nodes | 1 KiB | ops/s | gain | peer | ratio without | ratio with '
          '| packets: without / with / peer |\n|---|---|---:|---:|---|---:|---:|---:|')
    with tempfile.TemporaryDirectory(prefix='coterie-bench-') as directory:
        compare.build_clients(Path(directory), etcd=True)
        for nodes in o.nodes:
            measure(o, Path(directory), nodes, 0)
        if o.delay:
            measure(o, Path(directory), 3, o.delay)
    print('\n' + compare.conditions(o, load))


if __name__ == '__main__':
    try:
        main()
    except Failure as failure:
        sys.exit(f'direct.py: {failure}')
