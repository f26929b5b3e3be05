"""Calls on a node whose copy is behind: each takes effect or fails."""
import errno
import multiprocessing
import os
import signal
import stat
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from daemon import Control
from harness import at_most, eq, test

ALL = (1, 2, 3)
OPTIONS = ['--gather-time=30s']
TOKEN_MS = 1500
LARGE = os.urandom(300_000)


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return errno.errorcode[e.errno]
    return 'ok'


def save(path, data, flags=os.O_TRUNC):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o644)
    try:
        os.write(fd, data)
        os.fsync(fd)
    finally:
        error_of(os.close, fd)  # it repeats an error of fsync


def overwrite_and_cut(path, data):
    with open(path, 'r+b', buffering=0) as f:
        f.write(data)
        f.truncate()
        os.fsync(f.fileno())


def allocate(path, size):
    fd = os.open(path, os.O_WRONLY)
    try:
        os.posix_fallocate(fd, 0, size)
    finally:
        os.close(fd)


def replace(path, data):
    save(path.with_suffix('.new'), data)
    path.with_suffix('.new').rename(path)


def move_aside(path, data):
    path.rename(path.with_suffix('.old'))
    save(path, data)


def replace_directory(path, data):
    path.parent.rename(path.parent.with_suffix('.old'))
    path.parent.mkdir()
    save(path, data)


def rings_alone(c):
    return (c.dir / 'node3/corosync.log').read_text().count('Sync members[1]: 3')


def while_behind(c, names, missed, calls):
    """Node 1 does missed(name) while node 3 is paused; node 3 then begins calls(name).

    A corosync that resumes may form a ring of its own before it finds the others. Node 3 is then in
    a minority, and refuses the calls that wait. Only then are those repeated."""
    alone = rings_alone(c)
    for name in names:
        (c.mnt(3) / name).read_bytes()  # its kernel knows the name
    corosync = int(c.script('pid', 3, 'corosync').stdout)
    c.script('stop', 3, 'corosync')
    with ThreadPoolExecutor(len(names)) as pool:
        try:
            c.wait_primary((1, 2), 60, synced=2)
            for name in names:
                missed(name)
            results = [pool.submit(error_of, calls, name) for name in names]
            time.sleep(1)  # a call that comes later is only a weaker test
        finally:
            os.kill(corosync, signal.SIGCONT)  # a fork would close the descriptors
    c.wait_primary(ALL, 60, synced=3)
    errors = dict(zip(names, (r.result() for r in results)))
    if rings_alone(c) > alone:
        errors |= {name: error_of(calls, name) for name in names if errors[name] == 'EROFS'}
    return errors


def contents(c, name):
    return {(c.mnt(n) / name).read_bytes() for n in ALL}


@test(timeout=120)
def a_change_that_looks_like_none_takes_effect(c):
    cases = {  # before, the call on node 3, after
        'small': (b'on', lambda p: save(p, b'on'), b'on'),
        'large': (LARGE, lambda p: save(p, LARGE), LARGE),
        'in-place': (b'on', lambda p: save(p, b'on', 0), b'onf and more'),
        'emptied': (b'', lambda p: save(p, b''), b''),
        'truncated': (b'on', lambda p: os.truncate(p, 2), b'of'),
        'emptied-log': (b'', lambda p: save(p, b'line', os.O_TRUNC | os.O_APPEND), b'line'),
        'allocated': (b'on', lambda p: allocate(p, 8), b'off and more')}
    for name, (before, _, _) in cases.items():
        save(c.mnt(1) / name, before)
    results = while_behind(c, list(cases), lambda name: save(c.mnt(1) / name, b'off and more'),
                           lambda name: cases[name][1](c.mnt(3) / name))
    for name, (_, _, after) in cases.items():
        eq((results[name], contents(c, name) == {after}), ('ok', True), name)


@test(timeout=120)
def a_change_does_not_go_to_a_file_that_was_replaced(c):
    moves = {f.__name__: f for f in (replace, move_aside, replace_directory)}
    calls = {'write': lambda p: save(p, b'new'), 'same': lambda p: save(p, b'on'),
             'truncate': lambda p: os.truncate(p, 1), 'chmod': lambda p: os.chmod(p, 0o600)}
    took_effect = {'write': (b'new', 0o644), 'same': (b'on', 0o644), 'truncate': (b'o', 0o644),
                   'chmod': (b'off', 0o600)}
    cases = {f'{move}-{call}/f': (move, call) for move in moves for call in calls}
    for name in cases:
        (c.mnt(1) / name).parent.mkdir()
        save(c.mnt(1) / name, b'on')
    results = while_behind(c, list(cases),
                           lambda name: moves[cases[name][0]](c.mnt(1) / name, b'off'),
                           lambda name: calls[cases[name][1]](c.mnt(3) / name))
    for name, (_, call) in cases.items():
        path = c.mnt(1) / name
        assert results[name] in ('ok', 'ESTALE', 'EIO'), name
        eq((path.read_bytes(), stat.S_IMODE(path.stat().st_mode)),
           took_effect[call] if results[name] == 'ok' else (b'off', 0o644), name)
        for old in (path.with_suffix('.old'), path.parent.with_suffix('.old') / 'f'):
            if old.exists():
                eq((old.read_bytes(), stat.S_IMODE(old.stat().st_mode)), (b'on', 0o644), old)
    c.coterie(3, 'conflicts', 'drop', '--all', check=False)


def stored(c):
    """Bytes that each daemon has written to its disk."""
    c.coterie(1, 'sync')
    pids = (c.script('pid', n, 'daemon').stdout.strip() for n in ALL)
    return [int(open(f'/proc/{pid}/io').read().split('write_bytes: ')[1].split()[0])
            for pid in pids]


def set_acknowledge(c, value):
    for n in ALL:
        c.coterie(n, 'set', f'acknowledge={value}')
    c.wait_primary(ALL, 60, synced=3)


@test(timeout=120)
def the_same_large_content_reaches_no_disk(c):
    save(c.mnt(1) / 'same', LARGE)
    versions = c.coterie(1, 'history', '/mnt/same').stdout
    for value in ('local', 'all'):
        set_acknowledge(c, value)
        before = stored(c)
        for n in ALL:
            save(c.mnt(n) / 'same', LARGE)
            overwrite_and_cut(c.mnt(n) / 'same', LARGE)
        for now, then in zip(stored(c), before):
            at_most(now - then, len(LARGE) // 2, f'bytes for six rewrites with {value}')
    eq(c.coterie(1, 'history', '/mnt/same').stdout, versions)


@test(timeout=120)
def with_local_acknowledgement_the_last_synced_write_stays(c):
    set_acknowledge(c, 'local')
    save(c.mnt(1) / 'switch', b'on')
    for i in range(200):
        if i % 2:
            (c.mnt(1) / 'switch').write_bytes(b'off')
        else:
            (c.mnt(1) / 'switch.new').write_bytes(b'off')
            (c.mnt(1) / 'switch.new').rename(c.mnt(1) / 'switch')
        result = error_of(save, c.mnt(3) / 'switch', b'on')
        if result in ('ESTALE', 'EIO') and i % 2 == 0:
            save(c.mnt(3) / 'switch', b'on')
        else:
            eq(result, 'ok')
        eq(contents(c, 'switch'), {b'on'}, f'round {i}')
    set_acknowledge(c, 'all')
    c.coterie(3, 'sync')
    with open(c.mnt(3) / 'switch', 'wb', buffering=0) as f:  # it was open first, so it stays usable
        (c.mnt(1) / 'switch').unlink()
        f.write(b'on')
        os.fsync(f.fileno())


@test(timeout=120)
def a_writer_does_not_get_the_error_of_another(c):
    def start_corosync():
        if stopped.wait(100):
            c.script('start', 3, 'corosync')
    # A later fork would close copies of the descriptors, and that would take the errors.
    stopped = multiprocessing.Event()
    starter = multiprocessing.Process(target=start_corosync, daemon=True)
    starter.start()
    control = Control(c.mnt(3).parent / 'run/coterie')
    corosync = int(c.script('pid', 3, 'corosync').stdout)
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
    unlucky, other = (os.open(c.mnt(3) / 'log', flags) for _ in range(2))
    try:
        os.write(unlucky, b'lost\n')
        os.kill(corosync, signal.SIGKILL)
        c.wait(lambda: not control.status()['writable'], 30, 'node 3 is read-only')
        eq(error_of(os.close, unlucky), 'EROFS')
        stopped.set()
        starter.join()
        c.wait_primary(ALL, 60, synced=3)
        os.write(other, b'later\n')
        os.fsync(other)
    finally:
        os.close(other)
    eq(contents(c, 'log'), {b'later\n'})


@test(timeout=120)
def a_new_link_does_not_bring_old_attributes_back(c):
    """The caller gets the processor only after node 2 has changed the file."""
    link = ('import os, sys; os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))\n'
            'for i in range(20): input(); os.link(f"{sys.argv[1]}{i}", f"{sys.argv[1]}{i}.link")')
    with subprocess.Popen(['python3', '-c', link + '; print(flush=True)', c.mnt(1) / 'linked'],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as caller:
        for i in range(20):
            c.write(1, f'linked{i}', '')
            caller.stdin.write(b'\n')
            while not (c.mnt(2) / f'linked{i}.link').exists():
                eq(caller.poll() or 0, 0)
            c.write(2, f'linked{i}.link', 'on')
            caller.stdout.readline()
            eq(c.read(1, f'linked{i}'), 'on')
