#!/usr/bin/env python3
"""Times the requests of Proxmox VE's clients on a node with many guests, and prints a table.

The pmxcfs profile and, with --pmxcfs, that program each run in local mode in namespaces of their
own. They take turns under the same libqb client, and their answers are compared. Needs root."""
import argparse
import json
import os
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve()
ROOT = HERE.parent.parent
sys.path += [str(ROOT / 'tests' / 'profile'), str(ROOT / 'tests' / 'lib')]
sys.dont_write_bytecode = True

import client  # noqa: E402
import harness  # noqa: E402
from hosts import NAMES, Host  # noqa: E402

BATCH_S = 0.2
REQUESTS = {
    'guest list': (client.GUESTS, b''),
    'one property of all guests, rare': (client.PROPERTY, bytes(4) + b'lock\0'),
    'one property of all guests, common': (client.PROPERTY, bytes(4) + b'name\0'),
    'three properties of all guests': (client.PROPERTIES, bytes(4) + b'\3name\0tags\0lock\0'),
    'one property of one guest': (client.PROPERTY, struct.pack('<I', 100) + b'name\0'),
    'version counters': (client.VERSIONS, b''),
}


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


def measure() -> None:
    """Prints the median time of each request in microseconds."""
    connection, medians = client.Client(), {}
    for name, (number, body) in REQUESTS.items():
        times: list[float] = []
        while sum(times) < BATCH_S:
            began = time.perf_counter()
            connection.ask(number, body)
            times.append(time.perf_counter() - began)
        medians[name] = statistics.median(times) * 1e6
    connection.close()
    print(json.dumps(medians))


def start(directory: str, program: Path, guests: int) -> Any:
    host = Host(directory)
    host.tree.mkdir()
    host.run(program, '-l')
    for name in NAMES:
        (host.tree / 'nodes' / name / 'qemu-server').mkdir(parents=True)
    for n in range(100, 100 + guests):
        (host.tree / f'nodes/{NAMES[n % 3]}/qemu-server/{n}.conf').write_text(guest_config(n))
    return host


def answers(host: Any) -> list[Any]:
    connection = host.client()
    guests, *properties, _ = [connection.json(*request) for request in REQUESTS.values()]
    connection.close()
    return [{i: (g['node'], g['type']) for i, g in guests['ids'].items()}, *properties]


def report(rounds: dict[str, list[dict[str, float]]]) -> None:
    columns = [f'{name}, µs' for name in rounds] + ['speedup (range)'] * (len(rounds) - 1)
    print('| request | ' + ' | '.join(columns) + ' |\n|---|' + '---:|' * len(columns))
    for request in REQUESTS:
        times = [[one[request] for one in each] for each in rounds.values()]
        cells = [f'{statistics.median(each):,.0f}' for each in times]
        if len(times) == 2:
            ratios = [theirs / ours for theirs, ours in zip(*times)]
            cells.append(f'{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f})')
        print(f'| {request} | ' + ' | '.join(cells) + ' |')


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/release/bin')
    parser.add_argument('--pmxcfs', type=Path, metavar='PROGRAM')
    parser.add_argument('--guests', type=int, default=10000)
    parser.add_argument('--rounds', type=int, default=9)
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    parser.add_argument('--client', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.client:
        return measure()
    if os.geteuid() != 0:
        parser.error('namespaces need root')
    if options.guests < 1 or options.rounds < 1:
        parser.error('--guests and --rounds must be at least 1')
    programs = {'pmxcfs': options.pmxcfs, 'Coterie': options.bin / 'coteried-pmxcfs'}
    harness.enter_namespaces()
    with tempfile.TemporaryDirectory() as directory:
        hosts = {name: start(directory, program.resolve(), options.guests)
                 for name, program in programs.items() if program}
        if answers(hosts['Coterie']) != answers(hosts.get('pmxcfs', hosts['Coterie'])):
            sys.exit('the answers differ')
        rounds: dict[str, list[dict[str, float]]] = {name: [] for name in hosts}
        for n in range(options.rounds):
            for name in sorted(hosts, reverse=n % 2 == 1):
                command = [*hosts[name].prefix, sys.executable, HERE, '--client']
                rounds[name].append(json.loads(subprocess.check_output(command)))
    report(rounds)


if __name__ == '__main__':
    main()
