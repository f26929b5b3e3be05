#!/usr/bin/env python3
"""Times the requests of Proxmox VE's clients on three nodes with many guests, and prints a table.

pmxcfs and the profile, with and without direct_port, each get a cluster of their own. They take
turns under the same client, and their answers are compared. Needs root."""
import argparse
import json
import os
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve()
ROOT = HERE.parent.parent
sys.path += [str(ROOT / name) for name in ('tests/profile', 'tests/lib', 'bench/cluster')]
sys.dont_write_bytecode = True

import client  # noqa: E402
import harness  # noqa: E402
import report  # noqa: E402
from faulty_cluster import Disk  # noqa: E402
from hosts import NAMES, PATIENCE, Network, corosync_conf, wait_until  # noqa: E402

PAGE = ROOT / 'bench/README.md'
BATCH_S = 0.2
PAUSE_S, PAUSES = 0.15, 7
LOG_ENTRIES = 50
PMXCFS, DIRECT, RING = 'pmxcfs', 'profile', 'profile without the port'
PORTS = {DIRECT: 5415, RING: 0}
QUERIES = {
    'guest list': (client.GUESTS, b''),
    'three properties of all guests': (client.PROPERTIES, bytes(4) + b'\3name\0tags\0lock\0'),
    'one property of one guest': (client.PROPERTY, struct.pack('<I', 100) + b'name\0'),
    'metrics of all guests': (client.METRICS, b''),
    'cluster log': (client.GET_LOG, struct.pack('<I12x', LOG_ENTRIES) + b'\0'),
}
Medians = dict[str, float]  # in microseconds, by request


def guest_config(n: int) -> str:
    lines = ['agent: 1', 'boot: order=scsi0;net0', 'cores: 4', 'cpu: x86-64-v2-AES',
             *(['lock: backup'] if n % 100 == 0 else []), 'memory: 4096', f'name: guest{n}',
             f'net0: virtio=BC:24:11:00:{n >> 8 & 255:02X}:{n & 255:02X},bridge=vmbr0,firewall=1',
             'numa: 0', 'onboot: 1', 'ostype: l26',
             f'scsi0: pool0:vm-{n}-disk-0,discard=on,iothread=1,size=32G',
             'scsihw: virtio-scsi-single', f'smbios1: uuid=00000000-0000-0000-0000-{n:012}',
             'sockets: 1', *(['tags: prod;tier1'] if n % 4 == 0 else [])]
    snapshot = ['', '[before]', *lines, 'snaptime: 1700000000'] if n % 10 == 0 else []
    return '\n'.join(lines + snapshot) + '\n'


def replace() -> None:
    path = '/etc/pve/storage.cfg'
    temporary = f'{path}.tmp.{os.getpid()}'
    fd = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
    os.write(fd, os.urandom(512).hex().encode())
    os.close(fd)
    os.rename(temporary, path)


def replace_under_lock() -> None:
    lock = '/etc/pve/priv/lock/file-storage_cfg'
    os.mkdir(lock)
    replace()
    os.rmdir(lock)


def renew_lock() -> None:
    os.utime('/etc/pve/priv/lock/ha_manager_lock', (0, time.time()))


def timed(request: Callable[[], object]) -> float:
    began = time.perf_counter()
    request()
    return time.perf_counter() - began


def in_a_row(request: Callable[[], object]) -> float:
    times: list[float] = []
    while sum(times) < BATCH_S:
        times.append(timed(request))
    return statistics.median(times) * 1e6


def after_pauses(request: Callable[[], object]) -> float:
    times = []
    for _ in range(PAUSES):
        time.sleep(PAUSE_S)
        times.append(timed(request))
    return statistics.median(times) * 1e6


def measure() -> Medians:
    """Runs in the namespaces of the first host."""
    connection = client.Client()
    medians = {name: in_a_row(partial(connection.ask, *query)) for name, query in QUERIES.items()}
    connection.close()
    writes = {'replace': replace, 'lock, replace, unlock': replace_under_lock,
              'renew a lock': renew_lock}
    for name, write in writes.items():
        medians[name] = in_a_row(write)
        medians[f'{name}, after a pause'] = after_pauses(write)
    return medians


def paths(host: Any, options: argparse.Namespace) -> list[str]:
    status = json.loads(host.run(options.bin / 'coterie', 'status', '--json').stdout)
    return [member['path'] for member in status['members'] if member['node'] != host.number]


def start(directory: Path, name: str, options: argparse.Namespace) -> list[Any]:
    directory.mkdir()
    os.environ['COTERIE_IMAGES'] = str(directory)
    hosts = Network(directory).hosts
    for host in hosts:
        Disk(host)
        host.tree.mkdir()
        host.run('mount', '-t', 'tmpfs', '-o', 'ro', 'tmpfs', '/var/lib/rrdcached')
        host.path('/etc/corosync/corosync.conf').write_text(
            corosync_conf(1).replace('totem {\n', 'totem {\nsecauth: on\n'))
        if name == PMXCFS:
            host.run(options.pmxcfs)
        else:
            host.path('/etc/coterie/pmxcfs.conf').write_text(f'direct_port = {PORTS[name]}\n')
            host.run(options.bin / 'coteried-pmxcfs')
        host.start_corosync()
    if name != PMXCFS:
        hosts[0].run(options.bin / 'coterie', 'cluster', 'init')
    for host in hosts:
        host.wait_quorate()
    first = hosts[0]
    wait_until(lambda: sum(node['online'] for node in first.members()['nodelist'].values()) == 3,
               PATIENCE, f'all nodes of {name} are online')
    if name == DIRECT:
        wait_until(lambda: paths(first, options) == ['direct'] * 2, PATIENCE, 'the port works')
    for node in NAMES:
        (first.tree / 'nodes' / node / 'qemu-server').mkdir(parents=True, exist_ok=True)
    (first.tree / 'priv/lock').mkdir(parents=True, exist_ok=True)
    (first.tree / 'priv/lock/ha_manager_lock').mkdir()
    return list(hosts)


def add_guests(host: Any, ids: range) -> None:
    for n in ids:
        (host.tree / f'nodes/{NAMES[n % 3]}/qemu-server/{n}.conf').write_text(guest_config(n))


def publish_metrics(host: Any, ids: range) -> None:
    """The values are short, since all of them must fit into a reply of 1 MiB."""
    connection = host.client()
    for n in ids:
        value = f'3600:guest{n}:running:0:{int(time.time())}:4:0.01:4096:2048:U:U:U:U:U:U'
        connection.set(f'rrd/pve-vm-9.0/{n}', value.encode() + b'\0')
    connection.close()


def fill_log(host: Any) -> None:
    connection = host.client()
    for n in range(LOG_ENTRIES):
        text = f'starting task UPID:{NAMES[0]}:{n:08X}:0001E240:65000000:qmstart:{n}:root@pam:'
        connection.ask(client.LOG, client.log_body(6, 'root@pam', 'pvedaemon', text.encode()))
    connection.close()


def answers(host: Any) -> list[Any]:
    connection = host.client()
    guests, *properties = [connection.json(*query) for query in list(QUERIES.values())[:3]]
    metrics = sorted(connection.metrics())
    log = [entry['msg'] for entry in connection.log(LOG_ENTRIES)]
    connection.close()
    owners = {i: (g['node'], g['type']) for i, g in guests['ids'].items()}
    return [owners, *properties, metrics, log]


def lines(guests: int, rounds: dict[str, list[Medians]]) -> list[dict[str, str]]:
    def ratio(name: str, request: str) -> str:
        value = statistics.median(theirs[request] / ours[request]
                                  for theirs, ours in zip(rounds[PMXCFS], rounds[name]))
        return f'{value:.2f}' if round(value, 2) >= 1 else f'*{value:.2f}*'

    def median(name: str, request: str) -> str:
        return str(report.number(statistics.median(one[request] for one in rounds[name])))

    return [{'guests': f'{guests:,}', 'request': request, 'pmxcfs, µs': median(PMXCFS, request),
             'profile, µs': median(DIRECT, request), 'ratio': ratio(DIRECT, request),
             'ratio without the port': '' if request in QUERIES else ratio(RING, request)}
            for request in rounds[PMXCFS][0]]


def compare(firsts: dict[str, Any], ids: range, count: int) -> dict[str, list[Medians]]:
    rounds: dict[str, list[Medians]] = {name: [] for name in firsts}
    for host in firsts.values():
        publish_metrics(host, ids)
        fill_log(host)
    expected = answers(firsts[DIRECT])
    wait_until(lambda: all(answers(host) == expected for host in firsts.values()), PATIENCE,
               'the answers are equal')
    for n in range(count):
        for name in sorted(firsts, reverse=n % 2 == 1):
            command = [*firsts[name].prefix, sys.executable, HERE, '--client']
            rounds[name].append(json.loads(subprocess.check_output(command)))
    return rounds


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/release/bin')
    parser.add_argument('--pmxcfs', type=Path, metavar='PROGRAM', required=True)
    parser.add_argument('--guests', type=int, nargs='+', default=[100, 10000])
    parser.add_argument('--rounds', type=int, default=7)
    parser.add_argument('--update-docs', action='store_true',
                        help='also put the table into the performance page')
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error('namespaces need root')
    if min(options.guests) < 1 or options.rounds < 1:
        parser.error('--guests and --rounds must be at least 1')
    options.bin, options.pmxcfs = options.bin.resolve(), options.pmxcfs.resolve()
    return options


def main() -> None:
    if sys.argv[1:] == ['--client']:
        print(json.dumps(measure()))
        return
    options = parse_options()
    harness.enter_namespaces()
    table, ids = [], range(100, 100)
    with tempfile.TemporaryDirectory() as directory:
        firsts = {name: start(Path(directory, str(n)), name, options)[0]
                  for n, name in enumerate((PMXCFS, DIRECT, RING))}
        for guests in sorted(options.guests):
            for host in firsts.values():
                add_guests(host, range(ids.stop, 100 + guests))
            ids = range(100, 100 + guests)
            table += lines(guests, compare(firsts, ids, options.rounds))
    text = report.table(table, labels=2)
    print(text)
    if options.update_docs:
        report.update(PAGE, {'requests': text}, HERE.name)


if __name__ == '__main__':
    main()
