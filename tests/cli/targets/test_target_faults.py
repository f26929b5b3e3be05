"""An installation at a target that is killed, runs out of space, or meets another writer."""
import collections
import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from daemon import BIN, preloading, wait_until
from harness import at_least, eq, test
from machine import need_program, run
from target_site import Site, contents, write

OLD = {'conf': 'old', 'sub/gone': 'old'}
NEW = {'conf': 'new', 'added/a': 'new'}
LOCAL = {'sub/local': 'mine'}
STEPS = 'renameat,renameat2,unlinkat,mkdirat'


def children(pid):
    return [int(child) for child in Path(f'/proc/{pid}/task/{pid}/children').read_text().split()]


@contextlib.contextmanager
def traced(s, *options):
    """A runner that has installed OLD, with strace on the service's process, which is yielded.
    Nothing starts that process again."""
    need_program('strace')
    s.change(OLD)
    with s.runner() as runner:
        s.wait()
        worker, = children(runner.pid)
        runner.send_signal(signal.SIGSTOP)
        with subprocess.Popen(['strace', '-y', '-o', s.t.dir / 'trace', '-p', str(worker),
                               *map(str, options)], stderr=subprocess.PIPE) as strace:
            try:
                strace.stderr.readline()  # attached
                yield worker, strace
            finally:
                strace.terminate()
                strace.wait(100)  # it discards a signal that arrives while it detaches
                runner.terminate()
                runner.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def tmpfs(path):
    path.mkdir(exist_ok=True)
    subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=256k,mode=755', 'tmpfs', path], check=True)
    try:
        yield
    finally:
        subprocess.run(['umount', '-l', path], check=True)


@contextlib.contextmanager
def power_cut(s, disks):
    """Covers each filesystem with what its device has received."""
    with contextlib.ExitStack() as stack:
        for number, disk in enumerate(disks):
            copy = s.t.dir / f'cut{number}'
            disk.snapshot(str(copy))
            stack.callback(copy.unlink)
            run('mount', '-o', 'loop', copy, disk.directory)
            stack.callback(run, 'umount', disk.directory)
        yield


def kill_at_every_step(s, states, at_once, disks=()):
    """`states` are the whole states of etc. Only with `at_once` is the target whole before the
    recovery."""
    def recover(step):
        if at_once:
            eq(contents(s.target) in ({**OLD, **LOCAL}, {**NEW, **LOCAL}), True, step)
        if (s.records / 'pending.2').exists():
            eq('was interrupted' in s.run('service', 'diff', 'app', status=1), True)
        s.run('service', 'recover', COTERIE_RUN_DIR=str(s.t.dir / 'no-daemon'))
        eq(contents(s.etc) in states, True, f'{step}: {contents(s.etc)}')
        changed = {name for name, change in s.local_changes().items() if change != 'new'}
        eq((s.target.stat().st_ino, s.saved(), list(s.etc.rglob('.coterie*')), changed),
           (inode, [], [], set()), step)

    write(s.target, LOCAL)
    for disk in disks:
        disk.settle()
    inode = s.target.stat().st_ino
    with traced(s, '-e', 'trace=' + STEPS):
        s.change(NEW)
        s.wait()
    seen, kills = collections.Counter(), 0
    for line in (s.t.dir / 'trace').read_text().splitlines():
        call = line.partition('(')[0]
        seen[call] += 1
        if not line.endswith('= 0') or 'report' in line or '"spare"' in line:
            continue
        with traced(s, '-e', 'trace=' + call, '-e',
                    f'inject={call}:signal=KILL:when={seen[call]}') as (_, strace):
            before = (s.records / 'installed.2').read_bytes()
            s.change(NEW)
            # The runner's own report takes a varying number of these calls.
            wait_until(lambda: strace.poll() is not None or
                       (s.records / 'installed.2').read_bytes() != before, 100, 'the kill')
            kills += strace.poll() is not None
        if disks:
            with power_cut(s, disks):
                recover(line)
        recover(line)
    at_least(kills, 8, 'steps')


def in_etc(files):
    return {'app/' + name: text for name, text in {**files, **LOCAL}.items()}


@test
def a_kill_or_a_power_cut_at_any_step_leaves_a_whole_state(t):
    s = Site(t)
    disks = [t.image(name, 16 << 20) for name in ('etc', 'services.d/.state')]
    kill_at_every_step(s, [in_etc(OLD), in_etc(NEW)], True, disks)


@test
def merging_ends_in_a_whole_state_too(t):
    s = Site(t)
    s.configure('install = merge')
    disks = [t.image(name, 16 << 20) for name in ('etc', 'services.d/.state')]
    kill_at_every_step(s, [in_etc(OLD), in_etc(NEW)], False, disks)


@test
def recovery_puts_local_changes_back_but_spares_a_running_turn(t):
    s = Site(t)
    began, go = t.dir / 'began', t.dir / 'go'
    s.define('app', f'path = {s.app}\ntarget = {s.target}\nsettle = 100ms\n'
             f'reload = ! grep new {s.target}/conf || '
             f'{{ touch {began}; until test -e {go}; do sleep 0.1; done; }}\n')
    with traced(s, '-e', 'trace=none') as (worker, strace):
        write(s.target, {'conf': 'fix', 'sub/gone': 'fix'})
        s.change(NEW)
        wait_until(began.exists, 100, 'the reload')
        s.run('service', 'recover')
        eq((contents(s.target), s.local_changes()), (NEW, {}))
        write(s.target, {'conf': 'later'})
        eq('in progress' in s.run('service', 'discard', 'app', status=1), True)
        os.kill(worker, signal.SIGKILL)
        go.touch()
        strace.wait(100)
        s.run('service', 'recover')
    eq((contents(s.target), s.saved()),
       ({'conf': 'fix', 'sub/gone': 'fix'}, ['fix', 'fix', 'later']))


@test
def a_recovery_that_is_killed_can_be_repeated(t):
    s = Site(t)
    found = {'conf': 'fix', 'sub/gone': 'old', **LOCAL}
    for mode in ('merge', 'mirror'):
        s.define('app', f'path = {s.app}\ntarget = {s.target}\ninstall = {mode}\nsettle = 100ms\n'
                 f'reload = ! grep new {s.target}/conf || {{ kill -KILL $(cat {t.dir}/pid); }}\n')
        with traced(s, '-e', 'trace=none') as (worker, strace):
            (t.dir / 'pid').write_text(str(worker))
            write(s.target, found)
            s.change(NEW)
            strace.wait(100)
        (t.dir / mode).mkdir()
        run('cp', '-a', s.etc, s.records, t.dir / mode)
        for steps in itertools.count():
            for directory in (s.etc, s.records):
                shutil.rmtree(directory)
                run('cp', '-a', t.dir / mode / directory.name, directory)
            killed = subprocess.run([BIN / 'coterie', 'service', 'recover'], env={
                **s.env, **preloading('libdieatstep.so'),
                'DIE_AFTER_STEPS': str(steps)}).returncode
            s.run('service', 'recover')
            eq((contents(s.target), os.listdir(s.etc), set(s.saved())), (found, ['app'], {'fix'}),
               f'{mode}, step {steps}')
            if not killed:
                break
        at_least(steps, 2, mode)


@test
def one_file_is_installed_across_mounts_of_one_filesystem(t):
    s = Site(t)
    run('mount', '--bind', s.etc, s.etc)
    try:
        with s.runner():
            for text, status, result in (('1', 0, '1'), ('2', 0, '2'), ('SICK', 1, '2')):
                s.change({'conf': text})
                s.wait(status)
                eq((contents(s.etc), os.listdir(s.etc)), ({'app/conf': result}, ['app']))
    finally:
        run('umount', '-l', s.etc)


@test
def a_mount_point_and_a_second_target_are_recovered_together(t):
    s = Site(t)
    s.configure(f'path = {s.app}/conf\ntarget = {s.etc}/file')
    with tmpfs(s.target):
        kill_at_every_step(s, [{**in_etc(f), 'file': f['conf']} for f in (OLD, NEW)], False)


@test
def everything_is_flushed_before_it_counts(t):
    s = Site(t)
    write(s.target, LOCAL)
    with traced(s, '-e', 'trace=fsync,renameat,renameat2'):
        write(s.target, {'conf': 'edited'})
        s.change(NEW)
        s.wait()
    steps = []
    for line in (t.dir / 'trace').read_text().splitlines():
        if line.startswith('fsync'):
            steps.append(re.sub('-[0-9a-f]{32}', '', re.search('([^/]*)>', line)[1]))
        elif line.startswith('rename'):
            steps.append('EXCHANGE' if 'EXCHANGE' in line else '>' + line.split('"')[3])
    remaining = iter(steps)
    for step in ('new new prepared.2 contents app >pending.2 conf app >a >conf copy added sub '
                 '.coterie-work etc EXCHANGE etc >a >conf copy added sub EXCHANGE etc '
                 '>installed.2 app').split():
        eq(step in remaining, True, f'{step} in {steps}')


@test
def what_others_write_meanwhile_is_kept(t):
    s = Site(t)
    write(s.target, {'a': 'old', 'a.dpkg-new': 'new', 'obsolete': 'x', **LOCAL})
    inode = s.target.stat().st_ino
    with open(s.target / 'log', 'w') as log, traced(
            s, '-P', s.etc, '-e', 'inject=renameat2:signal=STOP:when=1') as (worker, _):
        s.change(NEW)
        wait_until(lambda: 'stopped by' in (t.dir / 'trace').read_text(), 100, 'the exchange')
        exchanged = s.target.stat().st_ino != inode
        (s.target / 'a.dpkg-new').rename(s.target / 'a')
        (s.target / 'obsolete').unlink()
        write(s.target, {'made/b': 'b', 'conf.dpkg-new': 'packaged'})
        (s.target / 'conf.dpkg-new').rename(s.target / 'conf')
        os.kill(worker, signal.SIGCONT)
        s.wait()
        log.write('still open')
    eq(contents(s.target), {**NEW, **LOCAL, 'a': 'new', 'made/b': 'b', 'log': 'still open',
                            'conf': 'packaged'})
    eq((exchanged, s.target.stat().st_ino, s.saved()), (True, inode, []))


@test
def a_full_disk_changes_nothing(t):
    s = Site(t)
    for full in (s.etc, s.services / '.state'):
        s.change(OLD)
        with tmpfs(full), s.runner():
            s.change({**OLD, 'conf': full.name})
            s.wait()
            before = contents(s.etc)
            s.change({**NEW, 'large': 'x' * 300000})
            eq('No space left' in s.wait(1), True)
            eq(contents(s.target), {name[4:]: text for name, text in before.items()})
            s.change(NEW)
            s.wait()
            eq((contents(s.target), os.listdir(s.etc)), (NEW, ['app']))


@test
def a_slow_disk_does_not_silence_the_runner(t):
    """The others would take the turn from a silent one, again and again."""
    def beat():
        return int(re.search(r'beat\D+(\d+)', s.run('node', 'get', '--json'))[1])
    s, many = Site(t), {str(i): 'new' for i in range(40)}
    with traced(s, '-e', 'trace=fsync', '-e', 'inject=fsync:delay_enter=500000') as (_, strace):
        s.change(many)
        wait_until(lambda: len(os.listdir(s.etc)) > 1, 100, 'the installation')
        began = beat()
        wait_until(lambda: beat() > began + 1, 100, 'two beats')
        eq(contents(s.target), OLD)
        strace.terminate()
        s.wait()
        eq(contents(s.target), many)


@test
def a_damaged_record_is_reported_and_never_installed(t):
    s = Site(t)
    with s.runner():
        for number, pattern in enumerate(('installed.2', 'contents/*', '*/* *.2')):
            good = {'conf': f'good {number}'}
            s.change(good)
            s.wait()
            eq(s.local_changes(), {})
            for record in (p for word in pattern.split() for p in s.records.glob(word)):
                if record.is_file():
                    record.write_bytes(record.read_bytes().replace(b'o', b'0'))
            good['conf'] += ' and edited'
            write(s.target, good)
            eq('is damaged' in s.run('service', 'diff', 'app', status=1), True)
            s.change({'conf': 'SICK', 'new': 'x'})
            s.wait(1)
            eq(contents(s.target), good)


@test
def the_golden_record_is_read(t):
    s = Site(t)
    s.records.mkdir(parents=True)
    shutil.copy(Path(__file__).parents[2] / 'data/target-record-v1', s.records / 'installed')
    eq(s.local_changes(), dict.fromkeys(('example', 'conf', 'link'), 'removed'))
    eq('-listen 80;\n' in s.run('service', 'diff', 'app'), True)
