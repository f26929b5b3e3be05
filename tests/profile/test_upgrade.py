"""A pair with a voter is upgraded from the real programs of the last release, and goes back."""
import concurrent.futures
import contextlib
import itertools
import os
import sqlite3
import threading

import releases
from daemon import BIN, wait_until
from harness import eq, test
from hosts import DATABASE, PATIENCE
from splitting import PAIR_AND_VOTER, records_on, running, wait_writable

PROGRAM = 'coteried-pmxcfs'


def install(programs, directory):
    directory.mkdir(exist_ok=True)
    (directory / PROGRAM).unlink(missing_ok=True)
    (directory / PROGRAM).symlink_to(programs / PROGRAM)


@contextlib.contextmanager
def writing(hosts, written):
    """As Proxmox VE does, under a lock and beside a heartbeat. No call may fail, and each host must
    write both before and after the body."""
    done = threading.Event()
    counts = dict.fromkeys(hosts, 0)

    def write(host):
        lock = host.tree / f'priv/lock/file-{host.name}'
        while not done.wait(0.005):
            name = f'written/{os.urandom(6).hex()}'
            lock.mkdir()
            host.write(name, name)
            written.append(name)
            lock.rmdir()
            host.write(f'nodes/{host.name}/lrm_status', name)
            counts[host] += 1

    def wait_for_writes():
        before = dict(counts)
        wait_until(lambda: any(job.done() for job in jobs)
                   or all(counts[host] > before[host] + 5 for host in hosts), PATIENCE, 'writes')

    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        jobs = [pool.submit(write, host) for host in hosts]
        try:
            wait_for_writes()
            yield
            wait_for_writes()
        finally:
            done.set()
    for job in jobs:
        job.result()


def verify(cluster, written, versions):
    wait_writable(*cluster.hosts)
    eq([host.status()['version'] for host in cluster.hosts], versions)
    for host in cluster.hosts:
        eq({f'written/{path.name}': path.read_text() for path in host.tree.glob('written/*')},
           {name: name for name in written}, host.name)
        eq(records_on(host), set(), host.name)
        host.wait_for_id()
    return {(host.tree / 'cluster-id').read_text() for host in cluster.hosts}


def export_with(programs, host, written):
    """The last release expects a wider mode of cluster-id, so the guide names the option."""
    host.run(programs / 'coterie', 'export', 'pmxcfs', '--reset-modes', '/run/exported.db')
    exported = host.output.with_name('exported.db')
    exported.write_bytes(host.path('/run/exported.db').read_bytes())
    with contextlib.closing(sqlite3.connect(exported)) as db:
        contents = {data for data, in db.execute('SELECT data FROM tree')}
    wanted = {(host.tree / 'cluster-id').read_bytes(), *map(str.encode, written)}
    eq(wanted - contents, set())


def roll(t, forward, back):
    """Both are 'restart', which keeps the mount, or 'stop'."""
    old, written = releases.programs(BIN.parent), []
    for number in 1, 2:
        install(old, t.dir / f'installed{number}')
    commands = {number: [t.dir / f'installed{number}' / PROGRAM] for number in (1, 2)}
    with running(t, PAIR_AND_VOTER, commands) as cluster:
        hosts = cluster.hosts
        (hosts[0].tree / 'priv/lock').mkdir(parents=True)
        new = hosts[0].coterie('--version').stdout.split()[1]
        versions, ids = [releases.LAST] * 2, set()
        for (programs, version, how), host in itertools.product(
                ((BIN, new, forward), (old, releases.LAST, back)), hosts):
            with writing([h for h in hosts if h is not host or how == 'restart'], written):
                install(programs, t.dir / f'installed{host.number}')
                if how == 'restart':
                    host.run(programs / 'coterie', 'restart', '--within', '120')
                else:
                    cluster.stop(host)
                    cluster.start(host)
                wait_writable(*hosts)
            versions[host.number - 1] = version
            ids |= verify(cluster, written, versions)
            eq(len(ids), 1, ids)
        print(f'{len(written)} acknowledged files')
        export_with(old, hosts[0], written)
        for host in hosts:
            cluster.stop(host)
            host.run(old / 'coterie', 'check', DATABASE)


@test(timeout=600)
def forward_and_back_with_mounts_that_stay(t):
    roll(t, 'restart', 'restart')


@test(timeout=600)
def forward_and_back_with_new_mounts(t):
    roll(t, 'stop', 'stop')
