#!/usr/bin/env python3
"""Measures Coterie beside pmxcfs, etcd and corosync itself, and prints Markdown tables.

All contenders run at once in the namespaces of one test cluster (tools/cluster.sh) and take turns
under the same client. Without --pmxcfs, the yardsticks are the CPG ping and floorfs.c. etcd takes
part if it is installed (Debian: etcd-server). Needs root, a C compiler, rsync, git and, for
etcd, libnghttp2-dev."""
import argparse
import json
import os
import platform
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path += [str(ROOT / 'tests' / 'cluster'), str(ROOT / 'tests' / 'lib')]
sys.dont_write_bytecode = True

import idle_day  # noqa: E402
import jobs  # noqa: E402
import report  # noqa: E402
import rows  # noqa: E402
import wire  # noqa: E402
from cluster import Cluster  # noqa: E402
from contenders import (FILESYSTEMS, Contender, Coterie, Etcd, Failure, Filesystem,  # noqa: E402
                        Floor, Pmxcfs, cpu_seconds, enter, memory_mib, wait_for, wakeups)
from rows import Phase, Result, Row  # noqa: E402

PAGE = ROOT / 'docs/reference/performance.md'
DISK_CONTENT_MIN = 2 << 20
IDLE_SECONDS = 5
LOCAL = '--acknowledge=local'
LIBRARIES: dict[str, list[str]] = {
    'fsclient': [], 'cpgclient': ['-lcpg'], 'etcdclient': ['-lnghttp2'],
    'floorfs': ['-lcpg', '-lfuse3']}


class Bench:
    """One run: the cluster, the clients and the options."""

    def __init__(self, options: argparse.Namespace, work: Path, cluster: Cluster) -> None:
        self.options, self.work = options, work
        self.init_pids = [cluster.init_pid(node) for node in (1, 2, 3)]
        self.corosyncs = [int(cluster.script('pid', node, 'corosync').stdout) for node in (1, 2, 3)]

    def contenders(self, nodes: int) -> list[Contender]:
        o = self.options
        found: list[Contender] = [Coterie(report.COTERIE, o.bin, o.daemon_option)]
        if nodes > 1:
            found.append(Coterie(report.DIRECT, o.bin, [*o.daemon_option, '--direct-port=5415']))
            found.append(Coterie(report.LOCAL, o.bin, [*o.daemon_option, LOCAL]))
        if nodes > 1 and self.chosen([rows.FSYNC]):
            found.append(Coterie(report.LEVEL_FILE, o.bin, [*o.daemon_option, '--sync-level=file']))
        if o.baseline:
            found.append(Coterie(report.BASELINE, o.baseline))
        if o.baseline and nodes > 1:
            found.append(Coterie(report.BASELINE_LOCAL, o.baseline, [LOCAL]))
        if o.pmxcfs:
            found.append(Pmxcfs(report.PMXCFS, o.pmxcfs))
        if nodes > 1 and self.chosen(rows.FLOORS):
            found.append(Floor(report.FLOOR, self.work / 'floorfs'))
        if o.etcd and nodes > 1 and self.chosen(rows.ETCD):
            found.append(Etcd(report.ETCD, o.etcd))
        return found

    def chosen(self, candidates: Sequence[Row]) -> list[Row]:
        return [row for row in candidates if re.search(self.options.only, row.name)]

    def rows_of(self, contender: Contender) -> list[Row]:
        if isinstance(contender, Etcd):
            needed = [rows.PUT] if rows.PUT not in self.chosen(rows.ETCD) else []
            return needed + self.chosen(rows.ETCD)  # a get needs a put before it
        if isinstance(contender, Floor):
            return self.chosen(rows.FLOORS)
        if contender.name == report.LEVEL_FILE:
            return [rows.OVERWRITE]
        return self.chosen(rows.ALONE if len(contender.boxes) == 1 else rows.CLUSTER)

    def client(self, pid: int, program: str, row: Row, *argv: str,
               fds: Sequence[int] = ()) -> subprocess.Popen[bytes]:
        seconds = self.options.seconds * (3 if row == rows.ISOLATED else 1 if row.writes else 0.4)
        return subprocess.Popen([*enter(pid), self.work / program, str(seconds), row.operation,
                                 str(row.size), *argv],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=fds)

    @contextmanager
    def clients(self, contender: Contender, row: Row) -> Iterator[list[subprocess.Popen[bytes]]]:
        with ExitStack() as stack:
            mounts, prefix = {}, ''
            if isinstance(contender, Filesystem):
                prefix = contender.mountpoint + '/'
                for box in contender.boxes if row.cached else ():
                    mounts[box] = os.open(contender.mount(box), os.O_PATH)
                    stack.callback(os.close, mounts[box])
            started = []
            for n, box in enumerate(contender.boxes[:row.nodes] * row.clients):
                path = row.path.format(n=n)
                others = [fd for other, fd in mounts.items() if other is not box]
                copies = [f'/proc/self/fd/{fd}/{path}' for fd in others]
                started.append(stack.enter_context(self.client(
                    box.pid, contender.client, row, prefix + path, *copies, fds=others)))
            yield started

    def measure(self, clients: Sequence[subprocess.Popen[bytes]], pids: Sequence[int],
                result: Result) -> None:
        """Starts the waiting clients together, and adds the round to the result."""
        for client in clients:
            assert client.stdout
            client.stdout.readline()
        daemon, corosync = cpu_seconds(pids), cpu_seconds(self.corosyncs)
        for client in clients:
            assert client.stdin
            if client.poll() is None:
                os.write(client.stdin.fileno(), b'\n')
        outputs = [client.stdout.readline() for client in clients if client.stdout]
        result.daemon_seconds += cpu_seconds(pids) - daemon
        result.corosync_seconds += cpu_seconds(self.corosyncs) - corosync
        for client in clients:
            if client.wait() != 0:
                raise Failure(f'a client failed: {client.args!r}')
        runs = [json.loads(output) for output in outputs]
        count = sum(run['count'] for run in runs)
        seconds = max(run['ended'] for run in runs) - min(run['began'] for run in runs)
        result.count += count
        result.rates.append(count / seconds)
        result.samples_us += [sample for run in runs for sample in run['samples_us']]

    def measure_row(self, contender: Contender, row: Row, result: Result) -> None:
        pids = contender.pids() if row in rows.COSTS else []
        with self.clients(contender, row) as clients:
            known = len(result.samples_us)
            self.measure(clients, pids, result)
        if row == rows.ISOLATED:  # its pauses do not count
            result.rates[-1] = 1e6 / statistics.median(result.samples_us[known:])

    def measure_corosync(self, row: Row, result: Result) -> None:
        with ExitStack() as stack:
            for pid in self.init_pids[1:]:
                stack.enter_context(subprocess.Popen(
                    [*enter(pid), self.work / 'cpgclient', 'member'], stdin=subprocess.PIPE))
            client = stack.enter_context(self.client(self.init_pids[0], 'cpgclient', row, '3'))
            self.measure([client], [], result)

    def measure_disk(self, contender: Contender, row: Row) -> float:
        """Bytes at the block device per operation and node, with the checkpoint that follows.

        Its fixed cost would weigh more on a slow contender, so each writes DISK_CONTENT_MIN."""
        def written() -> int:
            contender.checkpoint()
            return sum(box.disk_bytes() for box in contender.boxes)
        result, before = Result(), written()
        self.measure_row(contender, row, result)
        while True:
            self.measure_row(contender, row, result)
            if result.count * row.size >= DISK_CONTENT_MIN:
                break
        return float((written() - before) / result.count / len(contender.boxes))

    def create_targets(self, contender: Contender) -> None:
        if not isinstance(contender, Filesystem) or isinstance(contender, Floor):
            return
        top = contender.mount(contender.boxes[0])
        for row in self.rows_of(contender):
            for n in range(row.clients * row.nodes if row.writes and row != rows.MKDIR else 0):
                path = top / row.path.format(n=n)
                path.parent.mkdir(exist_ok=True)
                path.write_bytes(os.urandom(row.size))
        (top / 'complete').mkdir()
        marks = [contender.mount(box) / 'complete' for box in contender.boxes]
        wait_for(lambda: all(map(Path.exists, marks)), f'all nodes of {contender.name} agree')

    def round(self, phase: Phase, contenders: Sequence[Contender]) -> None:
        for row in (*rows.CLUSTER, *rows.ETCD):
            for contender in contenders:
                if row in self.rows_of(contender):
                    result = phase.results.setdefault((row, contender.name), Result())
                    self.measure_row(contender, row, result)
            if row == rows.REPLACE and phase.nodes > 1:  # next to the row that it is compared with
                for ping in {rows.PING, *self.chosen(rows.CPG)}:
                    result = phase.results.setdefault((ping, report.COROSYNC), Result())
                    self.measure_corosync(ping, result)

    def run_jobs(self, phase: Phase, contenders: Sequence[Contender]) -> None:
        for row in self.chosen(rows.JOBS):
            for contender in contenders:
                if isinstance(contender, Filesystem) and contender.name in report.JOB_CONTENDERS:
                    result = phase.results.setdefault((row, contender.name), Result())
                    jobs.measure(contender, row, self.work / 'sources', result)

    def measure_idle_day(self, phase: Phase) -> None:
        o = self.options
        print(f'the idle day: {o.idle_minutes} minutes', file=sys.stderr)
        contenders: list[Filesystem] = [
            Coterie(report.COTERIE, o.bin, o.daemon_option),
            Coterie(report.LOCAL, o.bin, [*o.daemon_option, LOCAL]),
            Coterie(report.MINUTE, o.bin, [*o.daemon_option, '--commit-interval=60s']),
            Coterie(report.LAZY, o.bin, [*o.daemon_option, idle_day.LAZY])]
        if o.pmxcfs:
            contenders.append(Pmxcfs(report.PMXCFS, o.pmxcfs))
        with ExitStack() as stack:
            for contender in contenders:
                stack.enter_context(contender).start(self.init_pids, self.work, list(FILESYSTEMS))
                contender.prepare()
            for pid in self.init_pids:
                stack.enter_context(subprocess.Popen(
                    [*enter(pid), 'bash', '-c', idle_day.BYSTANDERS], stdin=subprocess.PIPE))
            phase.idle_day = idle_day.measure(contenders, o.idle_minutes)

    def phase(self, nodes: int) -> Phase:
        phase = Phase(nodes)
        if nodes > 1 and self.options.idle_minutes > 0 and self.chosen([rows.IDLE_DAY]):
            self.measure_idle_day(phase)
        if not self.chosen((*rows.CLUSTER, *rows.JOBS, *rows.ETCD, *rows.CPG)):
            return phase
        with ExitStack() as stack:
            contenders = [stack.enter_context(contender) for contender in self.contenders(nodes)]
            for contender in contenders:
                contender.start(self.init_pids[:nodes], self.work)
            for contender in contenders:
                contender.prepare()
                self.create_targets(contender)
            phase.footprint['RSS / anonymous MiB, 2,000 files'] = memory(contenders)
            for turn in range(self.options.rounds):
                print(f'{nodes} node(s): round {turn + 1} of {self.options.rounds}',
                      file=sys.stderr)
                in_turn = contenders[::-1] if turn % 2 else contenders
                self.round(phase, in_turn)
                if nodes > 1:
                    self.run_jobs(phase, in_turn)
            phase.footprint['RSS / anonymous MiB, at the end'] = memory(contenders)
            for contender in contenders:
                for row in (row for row in rows.COSTS if row in self.rows_of(contender)):
                    result = phase.results[row, contender.name]
                    result.disk_bytes = self.measure_disk(contender, row)
            if not self.options.only:
                phase.footprint['idle: CPU ms / wakeups per second'] = idle(contenders)
        return phase


@contextmanager
def ring(options: argparse.Namespace, work: Path, nodes: int) -> Iterator[Cluster]:
    cluster = Cluster(work / 'cluster', options.bin, nodes)

    def sees_all(node: int) -> bool:
        text = cluster.inside(node, 'corosync-quorumtool', '-s', check=False).stdout
        return bool(re.search(rf'^Nodes: +{nodes}$', text, re.MULTILINE))
    try:
        cluster.script('up', nodes, '--no-daemon')
        wait_for(lambda: all(map(sees_all, range(1, nodes + 1))), 'the ring has formed')
        yield cluster
    finally:
        cluster.down()


def traffic(o: argparse.Namespace, work: Path) -> dict[tuple[int, str], rows.Traffic]:
    contenders: list[Contender] = [Coterie(report.COTERIE, o.bin, o.daemon_option),
                                   Coterie(report.LOCAL, o.bin, [*o.daemon_option, LOCAL])]
    if o.pmxcfs:
        contenders.append(Pmxcfs(report.PMXCFS, o.pmxcfs))
    if o.etcd:
        contenders.append(Etcd(report.ETCD, o.etcd))
    found = {}
    for nodes in o.wire_nodes:
        with ring(o, work, nodes) as cluster:
            for contender in contenders:
                print(f'on the wire: {contender.name}, {nodes} nodes', file=sys.stderr)
                with contender:
                    found[nodes, contender.name] = wire.measure(contender, cluster, work)
    return found


def memory(contenders: Sequence[Contender]) -> dict[str, tuple[float, float]]:
    return {c.name: (memory_mib(c.pids(), 'VmRSS') / len(c.boxes),
                     memory_mib(c.pids(), 'RssAnon') / len(c.boxes)) for c in contenders}


def idle(contenders: Sequence[Contender]) -> dict[str, tuple[float, float]]:
    def used() -> list[tuple[float, int]]:
        return [(cpu_seconds(c.pids()) * 1000, wakeups(c.pids())) for c in contenders]
    time.sleep(1)
    before = used()
    time.sleep(IDLE_SECONDS)
    return {c.name: ((new[0] - old[0]) / IDLE_SECONDS / len(c.boxes),
                     (new[1] - old[1]) / IDLE_SECONDS / len(c.boxes))
            for c, old, new in zip(contenders, before, used())}


def conditions(options: argparse.Namespace, load: float) -> str:
    def version(*argv: str | Path) -> str:
        text = subprocess.run(argv, capture_output=True, text=True).stdout
        match = re.search(r'\d+\.\d+\.\d+', text)
        return match[0] if match else 'of unknown version'
    programs = 'corosync ' + version('corosync', '-v')
    if options.etcd:
        programs += ', etcd ' + version(options.etcd, '--version')
    return textwrap.fill(
        f'{options.rounds} rounds of {options.seconds:g} s per row (reads: '
        f'{options.seconds * 0.4:g} s), on {os.cpu_count()} processors '
        f'with a load average of {load:.2f} before the run. '
        f'Linux {".".join(platform.release().split(".")[:2])}, {programs}.', 100)


def parse_options() -> argparse.Namespace:
    def existing(text: str) -> Path:
        if not os.path.exists(text):
            raise argparse.ArgumentTypeError(f'{text} does not exist')
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add('--bin', type=existing, default=str(ROOT / 'build/release/bin'), metavar='DIR',
        help='directory of coteried and coterie (default: build/release/bin)')
    add('--pmxcfs', type=existing, metavar='PATH', help='a pmxcfs binary to compare with')
    add('--baseline', type=existing, metavar='DIR', help='another build of Coterie to compare with')
    add('--no-etcd', action='store_true', help='leave etcd out although it is installed')
    add('--daemon-option', action='append', default=[], metavar='OPTION',
        help='for the coteried of --bin, such as --daemon-option=--epoch=no')
    add('--nodes', type=int, choices=(1, 3), help='measure only this size (default: both)')
    add('--only', default='', metavar='REGEX', help='measure only the rows whose name matches')
    add('--rounds', type=int, default=4, help='default: %(default)s')
    add('--seconds', type=float, default=0.4, help='per row and round (default: %(default)s)')
    add('--idle-minutes', type=int, default=25,
        help='for the row "idle day"; 0 leaves it out (default: %(default)s)')
    add('--wire-nodes', type=int, nargs='*', default=[3, 9, 16, 32], metavar='N',
        help='the sizes for the row "on the wire", which --nodes leaves out (default: 3 9 16 32)')
    add('--update-docs', action='store_true',
        help='also put the tables into README.md, bench/README.md and the performance page')
    options = parser.parse_args()
    options.etcd = None if options.no_etcd else shutil.which('etcd')
    try:
        matches = any(re.search(options.only, row.name)
                      for row in (*rows.CLUSTER, *rows.JOBS, *rows.ETCD, *rows.CPG, rows.IDLE_DAY,
                                  rows.WIRE))
    except re.error as error:
        parser.error(f'--only: {error}')
    if not matches:
        parser.error('--only matches no row; bench/cluster/rows.py has their names')
    if options.rounds < 1 or not options.seconds > 0:
        parser.error('--rounds and --seconds must be above 0')
    if options.update_docs and (options.only or options.nodes or not (
            options.pmxcfs and options.etcd)):
        parser.error('--update-docs needs a complete run: with --pmxcfs and etcd, '
                     'without --only and --nodes')
    if os.geteuid() != 0:
        parser.error('namespaces need root: run it with sudo')
    return options


def build_clients(work: Path, etcd: bool) -> None:
    for name, libraries in LIBRARIES.items():
        if name == 'etcdclient' and not etcd:
            continue
        command = ['cc', '-O2', '-o', str(work / name), f'{name}.c', 'timed.c', *libraries]
        if subprocess.run(command, cwd=HERE).returncode != 0:
            raise Failure(f'cannot build {name}; run tools/install-packages.sh --tests')


def main() -> None:
    options = parse_options()
    days = report.proxmox_day(PAGE) if options.update_docs else {}
    load = os.getloadavg()[0]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix='coterie-bench-') as directory:
        work = Path(directory)
        build_clients(work, bool(options.etcd))
        jobs.make_sources(work / 'sources')
        wired = re.search(options.only, rows.WIRE.name) and not options.nodes
        wire_table = report.wire_table(traffic(options, work) if wired else {})
        with ring(options, work, 3) as cluster:
            bench = Bench(options, work, cluster)
            phases = [bench.phase(nodes) for nodes in (1, 3) if options.nodes in (None, nodes)]
    texts = {'conditions': conditions(options, load),
             **report.sections(phases, days), **({'wire': wire_table} if wire_table else {})}
    print('\n\n'.join(report.marked(name, text) for name, text in texts.items()))
    if options.update_docs:
        for document in (ROOT / 'README.md', PAGE, ROOT / 'bench/README.md'):
            report.update(document, texts)


if __name__ == '__main__':
    try:
        main()
    except Failure as failure:
        sys.exit(f'compare.py: {failure}')
