"""Another node's change breaks a lease of fcntl(2), which is what an NFS delegation is."""
import contextlib
import fcntl
import os
import signal

from harness import eq, test
from watching import Watcher, all_told, fresh, stop_herald

OPTIONS = ['--ack-timeout=60s']
ALL_BUT_CLOSE_NOWRITE = 0xfef  # the holder raises that itself


def replace(path):
    path.with_name('next').write_text('new')
    os.rename(path.with_name('next'), path)


def append(path):
    with open(path, 'a') as f:
        f.write('more')


def remove_directory(path):
    path.unlink()
    path.parent.rmdir()


def move_directory_and_write(path):
    moved = path.parent.rename(f'{path.parent}.moved')
    (moved / path.name).write_text('new')


CHANGES = {
    'rewritten': lambda path: path.write_text('new'),
    'appended': append,
    'truncated': lambda path: os.truncate(path, 1),
    'chmod': lambda path: path.chmod(0o600),
    'setxattr': lambda path: os.setxattr(path, 'user.x', b'1'),
    'replaced': replace,
    'renamed': lambda path: path.rename(path.with_name('other')),
    'linked': lambda path: os.link(path, path.with_name('other')),
    'removed': lambda path: path.unlink(),
    'removed with its directory': remove_directory,
    'written in a moved directory': move_directory_and_write,
}


@contextlib.contextmanager
def leased(path):
    """The holder never lets go. Yields a function that tells whether a break has begun."""
    with open(path, 'rb') as f:
        fcntl.fcntl(f, fcntl.F_SETSIG, signal.SIGWINCH)  # ignored by default
        fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        yield lambda: fcntl.fcntl(f, fcntl.F_GETLEASE) == fcntl.F_UNLCK


def new_file(c, name='file'):
    """Its path in the tree."""
    directory, d = fresh(c, 'leases')
    (d / name).write_text('old')
    all_told(c, 2)
    return f'{directory}/{name}'


@test(timeout=200)
def every_change_breaks_it(c):
    for name, change in CHANGES.items():
        path = new_file(c)
        with leased(c.mnt(2) / path) as broken:
            change(c.mnt(1) / path)
            c.wait(broken, 20, f'the break of a lease on a file that was {name}')


@test
def a_transaction_on_its_own_node_breaks_it(c):
    path = new_file(c)
    with leased(c.mnt(2) / path) as broken:
        c.inside(2, 'sh', '-c', f'echo new | {c.bin}/coterie put /mnt/{path}')
        c.wait(broken, 20, 'the break')


@test
def also_on_a_file_of_another_user(c):
    path = new_file(c)
    os.chown(c.mnt(1) / path, 1234, 1234)
    os.chmod(c.mnt(1) / path, 0o440)
    all_told(c, 2)
    with leased(c.mnt(2) / path) as broken:
        (c.mnt(1) / path).write_text('new')
        c.wait(broken, 20, 'the break')


@test
def other_leases_stay(c):
    changed, other = new_file(c), new_file(c)
    with leased(c.mnt(2) / other) as other_broken, leased(c.mnt(2) / changed) as broken:
        (c.mnt(1) / other).read_text()
        (c.mnt(1) / other).with_name('neighbour').write_text('new')
        (c.mnt(1) / changed).write_text('new')
        c.wait(broken, 20, 'the break')
        eq(other_broken(), False, 'the lease on the unchanged file is broken')


@test
def a_holder_that_keeps_it_delays_nobody(c):
    path = new_file(c)
    directory = os.path.dirname(path)
    with leased(c.mnt(2) / path) as broken, Watcher(c, 2, directory) as w:
        herald = c.status(2)['notify']['herald']
        for i in range(20):
            (c.mnt(1) / path).write_text(str(i))
            eq((c.mnt(2) / path).read_text(), str(i))
        c.wait(broken, 20, 'the break')
        os.mkdir(c.mnt(1) / directory / 'last')
        w.wait_for('CREATE', 'last')
        eq(c.status(2)['notify']['herald'], herald, 'the process of the herald')


@test
def watchers_hear_nothing_of_it(c):
    """Without a lease, the herald's open gets as far as the daemon."""
    for hold in (leased, open):
        path, marker = new_file(c), new_file(c)
        directory = os.path.dirname(path)
        with contextlib.ExitStack() as holder, leased(c.mnt(2) / marker) as passed:
            holder.enter_context(hold(c.mnt(2) / path))
            with Watcher(c, 2, '.', directory, path, mask=ALL_BUT_CLOSE_NOWRITE) as w:
                os.chmod(c.mnt(1) / path, 0o600)
                w.wait_for('ATTRIB', 'file')
                os.unlink(c.mnt(1) / path)
                os.chmod(c.mnt(1) / marker, 0o600)
                c.wait(passed, 20, 'the break that comes last')
                holder.close()
                heard = {(where, flags[0], name)
                         for where, flags, name, _ in w.wait_for('IGNORED', '')}
        eq(heard, {(directory, 'ATTRIB', 'file'), (directory, 'DELETE', 'file'),
                   (path, 'ATTRIB', ''), (path, 'DELETE_SELF', ''), (path, 'IGNORED', '')})


@test(timeout=120)
def the_next_herald_breaks_it(c):
    path = new_file(c)
    with leased(c.mnt(2) / path) as broken:
        _, herald = stop_herald(c, 2)
        (c.mnt(1) / path).write_text('new')
        os.kill(herald, signal.SIGKILL)
        c.wait(broken, 60, 'the break')


@test(timeout=180)
def a_change_during_a_partition_breaks_it(c):
    path = new_file(c)
    with leased(c.mnt(2) / path) as broken:
        c.script('partition', '2', '1,3')
        c.wait_primary((1, 3), 60, synced=2)
        replace(c.mnt(1) / path)
        c.script('heal')
        c.wait(broken, 90, 'the break')
