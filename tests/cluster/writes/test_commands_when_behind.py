"""Commands on a node that is behind, and commands that overlap on several nodes."""
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import NO_QUORUM, Cluster
from harness import at_least, eq, test, volume
from transactions import CONDITION_FAILED, snapshot

ALL = (1, 2, 3)
OPTIONS = ['--stall-timeout=3600s', '--read-only-grace=300s']


def source(c: Cluster, name: str, files: dict[str, str]) -> Path:
    root = c.dir / name
    root.mkdir()
    for file, text in files.items():
        (root / file).write_text(text)
    return root


def sh(c: Cluster, node: int, script: str) -> subprocess.CompletedProcess:
    return c.inside(node, 'sh', '-ec', f'PATH="{c.bin}:$PATH"; cd /mnt; {script}', check=False)


def now(c: Cluster) -> str:
    return '{epoch}.{sequence}'.format(**c.status(1))


def behind(c: Cluster, change: Callable[[], object],
           scripts: dict[str, str]) -> dict[str, subprocess.CompletedProcess]:
    """Makes the change without node 3, and starts the scripts there before it learns of that."""
    with ThreadPoolExecutor(len(scripts)) as pool:
        c.script('stop', 3, 'corosync')
        try:
            c.wait_primary((1, 2), 60, synced=2)
            change()
            runs = {name: pool.submit(sh, c, 3, script) for name, script in scripts.items()}

            def all_wait() -> bool:
                sockets = c.inside(3, 'cat', '/proc/net/unix').stdout.count('control.sock')
                return sockets > sum(not run.done() for run in runs.values())
            c.wait(all_wait, 60, 'the commands wait for the daemon')
        finally:
            c.script('cont', 3, 'corosync')
    c.wait_primary(ALL, 60, synced=3)
    return {name: run.result() for name, run in runs.items()}


@test(timeout=240)
def commands_on_a_node_that_is_behind_take_effect(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    src = source(c, 'on', {'switch': 'on'})
    sh(c, 1, f'''for d in apply delete revert v1 v2 edit; do coterie apply {src} --to $d; done
        mkdir load restore; ln -s v1 current; tar -C {src} -cf {c.dir}/on.tar switch
        coterie rule add r plain /nothing''').check_returncode()
    at = now(c)
    change = '''for d in apply revert edit load; do printf off >$d/switch; done
        touch delete/new revert/new; ln -sfn v2 current; coterie rule remove r'''
    done = behind(c, lambda: sh(c, 1, change).check_returncode(), {
        'apply': f'coterie apply {src} --to apply',
        'delete': f'coterie apply {src} --to delete --delete',
        'revert': f'coterie revert revert --to {at}',
        'put': 'printf new | coterie put current/switch',
        'edit': 'VISUAL="sed -i s/off/edited/" coterie edit edit/switch',
        'rule': 'coterie rule add r plain /nothing',
        'load': f'coterie load {c.dir}/on.tar --into load'})
    load = done.pop('load')
    eq({name: run.stderr for name, run in done.items() if run.returncode != 0}, {})
    eq((load.returncode, load.stderr.partition(';')[0]), (1, 'coterie load: load is not empty'))
    eq(done['rule'].stdout, 'added rule r\n')
    for n in ALL:
        eq({str(p.relative_to(c.mnt(n))): p.read_text() for p in c.mnt(n).glob('[!.c]*/*')},
           {'apply/switch': 'on', 'delete/switch': 'on', 'revert/switch': 'on', 'v1/switch': 'on',
            'v2/switch': 'new', 'edit/switch': 'edited', 'load/switch': 'off'})


@test(timeout=240)
def corosync_conf_is_not_built_on_an_old_copy(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(1, 'cluster', 'rename', 1, 'first')
    done = behind(c, lambda: c.coterie(1, 'cluster', 'rename', 2, 'second'),
                  {'rename': 'coterie cluster rename 3 third'})['rename']
    eq(done.returncode, 0, done.stderr)
    text = c.read(1, 'corosync.conf')
    eq([name for name in ('first', 'second', 'third') if name not in text], [])


@test(timeout=600)
def overlapping_applies_leave_one_of_their_sources(c: Cluster) -> None:
    c.wait_primary(ALL, 30, synced=3)
    base = {'a': '0', 'b': '0', 'c': '0'}
    old = source(c, 'base', base)
    kinds = [[source(c, f'changed{n}', {**base, 'abc'[n - 1]: '1'}) for n in ALL],
             [source(c, f'added{n}', {**base, f'new{n}': '1'}) for n in ALL]]
    statuses: list[int] = []
    with ThreadPoolExecutor() as pool:
        for number in range(volume(30, 600)):
            sources = kinds[number % 2]
            c.coterie(1, 'apply', old, '--to', '/mnt/web', '--delete')
            done = list(pool.map(lambda n, s: sh(c, n, f'coterie apply {s} --to web --delete'),
                                 ALL, sources))
            for run in done:
                assert run.returncode in (0, CONDITION_FAILED) or 'incomplete' in run.stderr, run
            statuses += [run.returncode for run in done]
            winners = [snapshot(s) for s, run in zip(sources, done) if run.returncode == 0]
            assert snapshot(c.mnt(1) / 'web') in winners, (snapshot(c.mnt(1) / 'web'), done)
    at_least(statuses.count(0), len(statuses) // 3, 'successes')
    c.notes.append(', '.join(f'{statuses.count(s)} times status {s}' for s in sorted({*statuses})))


@test(timeout=240)
def without_a_quorum_only_a_dry_run_succeeds(c: Cluster) -> None:
    c.down()
    c.up('--read-only-grace=1s')
    src = source(c, 'same', {'f': '1'})
    c.coterie(3, 'apply', src, '--to', '/mnt/app')
    at = now(c)
    c.shutdown(1, 2)
    c.wait_not_primary(3, 60)
    for argv in (['apply', src, '--to', '/mnt/app', '--delete'],
                 ['revert', '/mnt/app', '--to', at]):
        eq(c.coterie(3, *argv, '--dry-run').stdout, '')
        eq(c.coterie(3, *argv, check=False).returncode, NO_QUORUM)
    c.down()
