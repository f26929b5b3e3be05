"""What another node changes is told to those who watch it here, as Linux would, and changes nothing that anybody sees."""
import os
import re
import shutil
import signal
import subprocess
import sys
import time

import damage
from harness import at_least, at_most, eq, test
from machine import need_program
from watching import (ALL, HERE, Sitter, Watcher, all_told, counters, enter, fresh, herald_of,
                      mounts_in, stop_herald, told)

OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow
# What systemd asks for, as its path.c has it: of the path itself for PathModified=, and of the directories on the way there.
SYSTEMD_PATH = 0x2 | 0x8 | 0x4 | 0x100 | 0x200 | 0x40 | 0x80 | 0x400 | 0x800
SYSTEMD_WAY = 0x4 | 0x100 | 0x80 | 0x400 | 0x800


def is_waited_for(c, node, inner):
    """A herald that does not answer for 5 s is replaced: this one is not."""
    s = c.status(node)['notify']
    return s['herald'] == inner and not s['hung']


# --- what is raised

def workload(d):
    """Everything that can be told, with a pause where the order on the other node would not be certain."""
    def write(name, text, mode='w'):
        with open(d / name, mode) as f:
            f.write(text)
    write('new', 'hello')
    yield 'CLOSE_WRITE', 'new'
    write('new', 'more', 'a')
    yield 'CLOSE_WRITE', 'new'
    os.chmod(d / 'new', 0o600)
    yield 'ATTRIB', 'new'
    os.utime(d / 'new', (1, 2))
    yield 'ATTRIB', 'new'
    os.rename(d / 'new', d / 'moved')
    yield 'MOVED_TO', 'moved'
    write('temporary', 'replaces')
    os.rename(d / 'temporary', d / 'file')
    yield 'MOVED_TO', 'file'
    os.mkdir(d / 'dir')
    yield 'CREATE', 'dir'
    os.rename(d / 'dir', d / 'dir2')
    yield 'MOVED_TO', 'dir2'
    os.chmod(d / 'dir2', 0o700)
    yield 'ATTRIB', 'dir2'
    os.rmdir(d / 'dir2')
    yield 'DELETE', 'dir2'
    os.symlink('anywhere', d / 'symlink')
    yield 'CREATE', 'symlink'
    os.link(d / 'moved', d / 'link')
    yield 'CREATE', 'link'
    os.unlink(d / 'moved')
    yield 'DELETE', 'moved'
    os.mkfifo(d / 'fifo')
    yield 'CREATE', 'fifo'
    with open(d / 'link', 'r+') as f:  # by its path it would not be closed here, but there it is
        f.truncate(2)
    yield 'CLOSE_WRITE', 'link'
    os.rename(d / 'out' / 'of', d / 'into')
    yield 'MOVED_TO', 'into'
    os.rename(d / 'sub', d / 'sub2')
    yield 'MOVED_TO', 'sub2'
    os.rmdir(d / 'sub2')
    yield 'DELETE', 'sub2'
    os.unlink(d / 'watched')
    yield 'DELETE', 'watched'
    os.mkdir(d / 'last')  # told when all the others are
    yield 'CREATE', 'last'


def prepare(d):
    for name in ('out', 'sub'):
        os.mkdir(d / name)
    for name in ('file', 'watched', 'out/of'):
        (d / name).write_text('before')


def heard(w, d, directory, settle):
    """All that a watcher hears of the workload, by path that is watched; MODIFY and ATTRIB once, however often one after the other."""
    seen, last, pairs = {}, {}, {}
    for flag, name in workload(d):
        w.wait_for(flag, name)
        settle()
        step = w.take()
        for e in step:
            if e[3]:
                pairs.setdefault(e[3], []).append((e[0], e[1][0], e[2]))
        for path, flags, what in told(step):
            path = re.sub('^' + re.escape(directory), 'd', path)
            if flags in ('MODIFY', 'ATTRIB') and last.get(path) == (flags, what):
                continue
            last[path] = (flags, what)
            seen.setdefault(path, []).append((flags, what))
    for pair in pairs.values():
        eq([p[1] for p in pair], ['MOVED_FROM', 'MOVED_TO'][-len(pair):], 'a pair by its cookie: %s' % pair)
    return seen


@test(timeout=60)
def raises_what_linux_raises(c):
    """The same calls, made here on another filesystem and there on another node."""
    directory, d = fresh(c, 'raises')
    prepare(d)
    local = c.dir / 'local' / 'd'
    os.makedirs(local)
    prepare(local)
    watched = ['', 'file', 'sub', 'watched']
    try:
        with subprocess.Popen([sys.executable, str(HERE / 'watcher.py'), *[str(local / p).rstrip('/') for p in watched]], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
            eq(p.stdout.readline(), b'"ready"\n')
            os.set_blocking(p.stdout.fileno(), False)
            w = Watcher.__new__(Watcher)
            w.process, w.rest, w.events = p, b'', []
            expected = heard(w, local, 'd', lambda: None)
            p.stdin.close()
    finally:
        shutil.rmtree(local.parent)
    with Watcher(c, 2, *[os.path.join(directory, p).rstrip('/') for p in watched]) as w:
        got = {os.path.basename(path): events for path, events in heard(w, d, directory, lambda: all_told(c, 2)).items()}
    for path in sorted(expected):
        eq(got.get(path), expected[path], 'of ' + path)
    c.wait_equal()


@test(timeout=30)
def only_elsewhere_and_only_once(c):
    """The kernel of the node that makes a change has raised its events. On a node where nobody watches that directory, nothing is called."""
    directory, d = fresh(c, 'once')
    before = [counters(c, n) for n in ALL]
    with Watcher(c, 1, directory) as here, Watcher(c, 2, directory) as there:
        os.listdir(c.mnt(3) / directory)
        for i in range(20):
            (d / ('f%d' % i)).write_text('x')
        for w in (here, there):
            w.wait_for('CLOSE_WRITE', 'f19')
        there.silence()
        for w in (here, there):
            for flag in ('CREATE', 'CLOSE_WRITE'):
                eq(sorted(e[2] for e in w.look() if flag in e[1]), sorted('f%d' % i for i in range(20)), flag)
    after = [counters(c, n) for n in ALL]
    grown = [{k: a[k] - b[k] for k in a if a[k] != b[k] and k != 'scans'} for a, b in zip(after, before)]
    eq((grown[0], {k: grown[2][k] for k in grown[2] if k not in ('callers', 'coalesced')}), ({}, {}))
    at_least(grown[1]['events'], 40, 'changes told')
    at_most(grown[1].get('dropped', 0), 0, 'changes not told')


@test(timeout=30)
def everyday_watchers(c):
    """inotifywait(1), and what systemd asks for on behalf of a .path unit: of the path and of the directories on the way to it."""
    need_program('inotifywait')
    directory, d = fresh(c, 'everyday')
    (d / 'conf').write_text('before')
    all_told(c, 2)
    wait = subprocess.Popen([*enter(c, 2), 'inotifywait', '-m', '--format', '%e %f', '/mnt/' + directory], stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        with Watcher(c, 3, directory + '/conf', mask=SYSTEMD_PATH) as path, Watcher(c, 3, directory, '.', mask=SYSTEMD_WAY) as way:
            eq([wait.stderr.readline() for _ in range(2)][1], 'Watches established.\n')
            (d / 'conf').write_text('in place')
            lines = []
            while '' not in lines and 'CLOSE_WRITE,CLOSE conf\n' not in lines:  # of a file that has been replaced meanwhile nothing would be told
                lines.append(wait.stdout.readline())
            path.wait_for('CLOSE_WRITE', '')
            path.take()
            (d / 'conf.new').write_text('replaced')
            os.rename(d / 'conf.new', d / 'conf')
            path.wait_for('DELETE_SELF', '')
            way.wait_for('MOVED_TO', 'conf')
        while '' not in lines and not lines[-1].startswith('MOVED_TO'):
            lines.append(wait.stdout.readline())
        lines = [x.strip() for x in lines if 'OPEN' not in x]
        eq([x for i, x in enumerate(lines) if i == 0 or x != lines[i - 1]],
           ['MODIFY conf', 'CLOSE_WRITE,CLOSE conf', 'CREATE conf.new', 'MODIFY conf.new', 'CLOSE_WRITE,CLOSE conf.new', 'MOVED_FROM conf.new', 'MOVED_TO conf'])
    finally:
        wait.kill()
        wait.wait()
        wait.stdout.close()
        wait.stderr.close()


# --- nothing is changed


@test(timeout=30)
def what_is_in_use_stays(c):
    """A process with its working directory and an open file in a directory, and a mount below it, while it is made, moved and worked in elsewhere: they see
    where it is, and nothing else."""
    in_use(c)
    c.wait_equal()


def in_use(c):
    directory, d = fresh(c, 'use')
    with Watcher(c, 2, directory) as w:
        os.mkdir(d / 'first')
        w.wait_for('CREATE', 'first')
        for name in ('held', 'mountpoint'):
            (d / 'first' / name).write_text('mine')
        (d / 'all').write_text('x')
        w.wait_for('CLOSE_WRITE', 'all')  # and so what was before it
        all_told(c, 2)
        sitter = Sitter(c, 2, '/mnt/%s/first' % directory)
        try:
            c.inside(2, 'mount', '--bind', '/etc/hosts', '/mnt/%s/first/mountpoint' % directory)
            c.inside(2, 'mount', '--bind', '/mnt/%s/first' % directory, '/srv')
            hosts = c.inside(2, 'cat', '/etc/hosts').stdout
            w.take()
            for i in range(30):
                os.chmod(d / 'first', 0o700 if i % 2 else 0o755)
                (d / 'first' / ('other%d' % i)).write_text('x')
                (d / 'other').write_text('y')
                os.rename(d / 'other', d / 'other2')
            os.rename(d / 'first', d / 'second')
            w.wait_for('MOVED_TO', 'second')
            eq(mounts_in(c, 2, directory), ['/mnt/%s/second/mountpoint' % directory])
            eq(c.inside(2, 'cat', '/mnt/%s/second/mountpoint' % directory).stdout, hosts)
            at_least(len(c.inside(2, 'ls', '/srv').stdout.split()), 32, 'names seen through a bind mount')
            seen = sitter.leave()
        finally:
            sitter.process.kill()
            for mount in ('/mnt/%s/second/mountpoint' % directory, '/srv'):
                c.inside(2, 'umount', mount, check=False)
        for i, name in ((0, ''), (1, '/held')):  # one after the other: it may be moved in between
            eq({s[i] for s in seen}, {'/mnt/%s/%s%s' % (directory, at, name) for at in ('first', 'second')})
        eq({s[2:] for s in seen}, {(2, 1, 4)})


@test(timeout=30)
def what_was_found_already(c):
    """A name that a process has in use before its events could be raised is told by another event, and stays as it is for that process."""
    for _ in range(10):
        if found_before_it_was_told(c):
            break
    else:
        raise AssertionError('the herald was replaced every time')
    at_least(counters(c, 2)['instead'], 1, 'told by another event')


@test(timeout=60)
def a_write_keeps_its_name_when_a_rename_follows(c):
    """The rename is applied after the herald has taken the write from its queue."""
    directory, d = fresh(c, 'renamed')
    (d / 'first').write_text('before')
    damage.stop(c, 2)
    damage.start_ok(c, 2, failpoints='herald.taken=EIO@1+')
    try:
        c.wait_primary(ALL, 30, synced=3)
        with Watcher(c, 2, directory) as w:
            os.chmod(d, 0o700)
            w.wait_for('ATTRIB', '')  # the herald knows of the watch
            w.take()
            (d / 'first').write_text('after')
            all_told(c, 2)
            os.rename(d / 'first', d / 'second')
            eq([e[1:] for e in told(w.wait_for('MOVED_TO', 'second'))],
               [('MODIFY', 'first'), ('CLOSE_WRITE', 'first'), ('MOVED_FROM', 'first'),
                ('MOVED_TO', 'second')])
    finally:
        damage.stop(c, 2)
        damage.start_ok(c, 2)


def found_before_it_was_told(c):
    """False where the herald was stopped for too long."""
    directory, d = fresh(c, 'found')
    with Watcher(c, 2, directory) as w:
        (d / 'zero').write_text('')
        w.wait_for('CREATE', 'zero')
        inner, outer = stop_herald(c, 2)
        os.mkdir(d / 'dir')
        (d / 'dir' / 'held').write_text('mine')
        (d / 'file').write_text('open')
        sitter = Sitter(c, 2, '/mnt/%s/dir' % directory)
        with open(c.mnt(2) / directory / 'file') as f:
            if not is_waited_for(c, 2, inner):
                sitter.leave()
                return False
            os.kill(outer, signal.SIGCONT)
            c.wait(lambda: not is_waited_for(c, 2, inner) or {('ATTRIB', 'dir'), ('CLOSE_WRITE', 'file')} <= {(flag, e[2]) for e in w.look() for flag in e[1]},
                   20, lambda: 'ATTRIB of dir, CLOSE_WRITE of file; heard: %s' % told(w.events))
            if not is_waited_for(c, 2, inner):
                sitter.leave()
                return False
            eq(f.read(), 'open')
            eq(os.readlink('/proc/self/fd/%d' % f.fileno()).rpartition('/')[2], 'file')
        eq({s for s in sitter.leave()}, {('/mnt/%s/dir' % directory, '/mnt/%s/dir/held' % directory, 2, 1, 4)})
    return True


# --- the process

def restart_without_service(c, caps):
    """Node 2's daemon then starts its herald itself."""
    (c.mnt(2).parent / 'run/coterie/mount-herald').unlink(missing_ok=True)  # see tools/confined.sh
    c.coterie(2, 'stop')
    c.start_daemon(2, caps=caps, herald=False)
    c.wait_primary(ALL, 30, synced=3)


@test(timeout=60)
def stopped_and_killed(c):
    """Nobody waits for it: with the process stopped changes are acknowledged; it is noticed, replaced, and who watches is told to look."""
    directory, d = fresh(c, 'stopped')
    restart_without_service(c, '+all')
    with Watcher(c, 2, directory) as w:
        (d / 'a').write_text('x')
        w.wait_for('CLOSE_WRITE', 'a')
        for attempt in range(10):
            w.take()
            inner, outer = stop_herald(c, 2)
            names = ['b%d-%d' % (attempt, i) for i in range(50)]
            for name in names * 3:
                (d / name).write_text('x')
            queued, heard_of = c.status(2)['notify']['queued'], told([e for e in w.look() if e[2] in names])
            if is_waited_for(c, 2, inner):
                break
        else:
            raise AssertionError('the herald was replaced every time')
        eq(heard_of, [], 'told by a process that is stopped')
        at_least(queued, 50, 'changes that wait')
        w.wait_for('ATTRIB', '', 15)
        c.wait(lambda: c.status(2)['notify']['herald'] not in (0, inner), 20, 'another process')
        second, outer = herald_of(c, 2)
        w.take()
        os.kill(outer, signal.SIGKILL)
        (d / 'c').write_text('x')
        c.wait(lambda: c.status(2)['notify']['herald'] not in (0, second), 10, 'a third process')
        w.wait_for('ATTRIB', '', 15)
        (d / 'e').write_text('x')
        w.wait_for('CLOSE_WRITE', 'e')
        eq(len([e for e in w.events if 'CREATE' in e[1] and e[2] == 'e']), 1)
    log = (c.mnt(2).parent / 'run/coterie/coteried.log').read_text()
    eq(('is not responding' in log, 'has exited' in log), (True, True), log[-800:])


@test
def one_slow_search_for_watchers_does_not_put_off_the_next(c):
    """The pause between two searches grows with their length, but has a limit."""
    directory, d = fresh(c, 'slow')
    os.listdir(c.mnt(2) / directory)
    all_told(c, 2)
    _, outer = stop_herald(c, 2)
    (d / 'first').touch()
    time.sleep(4)
    os.kill(outer, signal.SIGCONT)
    with Watcher(c, 2, directory):
        (d / 'second').touch()
        all_told(c, 2)


@test(timeout=90)
def in_service_of_its_own(c):
    """With the capabilities of the units: the daemon alone does not see who watches, nor act in others' directories; with the herald's service it does."""
    directory, d = fresh(c, 'service')
    (d / 'theirs').mkdir()
    os.chown(d / 'theirs', 1000, 1000)
    (d / 'theirs').chmod(0o555)
    restart_without_service(c, '-sys_ptrace')
    visit = [*enter(c, 2), 'setpriv', '--bounding-set', '-all,+sys_admin,+sys_ptrace,+dac_override', str(c.bin / 'coteried'), '--herald-of', '/run/coterie']
    guest = subprocess.Popen(visit, stdin=subprocess.DEVNULL)
    try:
        c.wait(lambda: c.status(2)['notify']['service'], 10, 'it is taken')
        second = c.inside(2, c.bin / 'coteried', '--herald-of', '/run/coterie', check=False)
        eq(second.returncode != 2 and c.status(2)['notify']['service'], True, 'another one finds the place taken')
        with Watcher(c, 2, directory + '/theirs') as w:
            (d / 'theirs/a').write_text('x')
            w.wait_for('CREATE', 'a')
            w.wait_for('CLOSE_WRITE', 'a')
            (d / 'theirs/a').unlink()
            w.wait_for('DELETE', 'a')
            eq((c.status(2)['notify']['watches_unknown'], c.status(2)['notify']['watched']), (False, 1), 'it sees who watches')
            os.kill(herald_of(c, 2)[1], signal.SIGTERM)
            eq(c.wait_ended(guest, 'it ends') != 0, True)
            c.wait(lambda: not c.status(2)['notify']['service'], 10, 'it has gone')
            w.take()
            (d / 'theirs/b').write_text('x')
            w.wait_for('ATTRIB', '')
        guest = subprocess.Popen(visit, stdin=subprocess.DEVNULL)
        c.wait(lambda: c.status(2)['notify']['service'], 10, 'another one is taken')
        eq(c.coterie(2, 'stop').returncode, 0)
        eq(c.wait_ended(guest, 'it ends'), 75, 'it ends with the daemon, and is not killed')
        gone = c.inside(2, c.bin / 'coteried', '--herald-of', '/run/coterie', check=False)
        eq((gone.returncode, 'needs a herald' in gone.stdout), (0, True), gone.stdout)
    finally:
        guest.kill()
        guest.wait()
