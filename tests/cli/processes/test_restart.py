"""`coterie restart` on a standalone daemon: what is in use goes on, also if the new one fails."""
import errno
import fcntl
import json
import mmap
import os
import select
import shutil
import subprocess
import sys
import threading

import daemon
from daemon import wait_until, waits_in
from harness import eq, group_options, test
from inotify_watch import IN_CLOSE_WRITE, Watch
from observation import FACTOR
from syscalls import link_fd

group_options(__name__, labels=['asan'])


class Installed:
    """A daemon that was started from a path where the test can install other programs."""

    def __init__(self, t, *options, foreground=False):
        self.real = daemon.BIN.resolve() / 'coteried'
        self.path = t.dir / 'coteried'
        self.config = t.dir / 'coterie.conf'
        self.config.write_text('')
        self.path.symlink_to(self.real)
        self.d = d = t.daemon(start=False, options=['--config', self.config.name, *options])
        argv = daemon.confined([self.path, *d.command()[1:]])
        if foreground:
            self.process = subprocess.Popen([*argv, '-f'], cwd=t.dir)
            wait_until(lambda: os.path.ismount(d.mnt), 100, 'the mount')
        else:
            subprocess.run(argv, cwd=t.dir, check=True)
        d.pid, d.expect_alive = d.read_pid(), True

    def install(self, content, mode=0o755):
        self.path.unlink(missing_ok=True)
        self.path.write_bytes(content)
        self.path.chmod(mode)

    def install_script(self, text):
        """The script is the new daemon. The real program answers whether it can take over."""
        self.install(('#!/bin/sh\n[ "$1" != --can-resume ] || exec "%s" "$@"\n%s\n'
                      % (self.real, text)).encode())

    def repair(self):
        self.install(self.real.read_bytes())


class InUse:
    """Everything that a process can hold in a tree."""

    def __init__(self, t, d):
        self.tree = tree = d.mnt / 'held'
        self.rounds = 0
        for name in 'cwd', 'removed', 'bound/below', 'watched', 'listed':
            (tree / name).mkdir(parents=True)
        self.files = {name: os.open(tree / name, os.O_RDWR | os.O_CREAT)
                      for name in ('named', 'unlinked')}
        self.files['tmpfile'] = os.open(tree, os.O_RDWR | os.O_TMPFILE)
        os.pwrite(self.files['unlinked'], b'tail', 1 << 20)
        os.setxattr(self.files['unlinked'], 'user.kept', b'yes')
        (tree / 'mapped').write_bytes(bytes(4096))
        with open(tree / 'mapped', 'r+b') as f:
            self.map = mmap.mmap(f.fileno(), 0)
        (tree / 'link').symlink_to('target')
        self.link = os.open(tree / 'link', os.O_PATH | os.O_NOFOLLOW)
        self.removed = os.open(tree / 'removed', os.O_PATH)
        (tree / 'unlinked').unlink()
        (tree / 'link').unlink()
        (tree / 'removed').rmdir()
        self.status = os.open(d.mnt / '.coterie/status', os.O_RDONLY)
        self.status_text = os.pread(self.status, 1 << 20, 0)
        self.bind = t.dir / 'container'
        self.bind.mkdir()
        subprocess.run(['mount', '--bind', tree / 'bound', self.bind], check=True)
        subprocess.run(['mount', '-t', 'tmpfs', 'hiding', tree / 'bound/below'], check=True)
        self.watch = Watch(tree / 'watched', IN_CLOSE_WRITE)
        os.chdir(tree / 'cwd')
        self.write()

    def write(self):
        for fd in self.files.values():
            os.pwrite(fd, b'%d' % (self.rounds % 10), self.rounds)
        self.map[self.rounds] = 1
        self.rounds += 1

    def check(self):
        written = bytes(48 + i % 10 for i in range(self.rounds))
        for name, fd in self.files.items():
            os.fsync(fd)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)  # ask the daemon
            eq(os.pread(fd, self.rounds, 0), written, name)
        unlinked = self.files['unlinked']
        eq(os.pread(unlinked, 10, 1 << 20), b'tail')
        eq(os.lseek(unlinked, 1 << 19, os.SEEK_DATA), 1 << 20, 'the hole')
        eq(os.getxattr(unlinked, 'user.kept'), b'yes')
        self.map.flush()
        eq((self.tree / 'mapped').read_bytes().count(1), self.rounds)
        eq(os.readlink('', dir_fd=self.link), 'target')
        eq(os.listxattr('/proc/self/fd/%d' % self.removed), [], 'a removed directory')
        eq(os.pread(self.status, 1 << 20, 0), self.status_text)
        eq(os.getcwd(), str(self.tree / 'cwd'))
        name = 'round%d' % self.rounds
        (self.bind / name).write_text('bound')
        eq((self.tree / 'bound' / name).read_text(), 'bound')
        assert os.path.ismount(self.tree / 'bound/below'), 'the mount in the tree is gone'
        (self.tree / 'watched' / name).write_text('x')
        eq(self.watch.read()[-1], name)
        self.write()

    def close(self):
        link_fd(self.files['tmpfile'], 'linked')
        eq(os.stat('linked').st_size, self.rounds)
        os.chdir('/')
        self.map.close()
        for fd in (*self.files.values(), self.link, self.removed, self.status):
            os.close(fd)
        subprocess.run(['umount', self.tree / 'bound/below', self.bind], check=True)


def descriptors(pid):
    return len(os.listdir('/proc/%d/fd' % pid))


@test
def everything_in_use_goes_on(t):
    installed = Installed(t, foreground=True)
    d = installed.d
    held = InUse(t, d)
    d.coterie('node', 'set', 'role', 'kept')
    counts = []
    for _ in range(3):
        installed.repair()
        done = d.coterie('restart')
        eq(done.stdout + done.stderr, 'restarted the daemon\n')
        assert os.path.samefile('/proc/%d/exe' % d.pid, installed.path), 'the old program runs'
        held.check()
        counts.append(descriptors(d.pid))
    assert max(counts) <= counts[0] + 1, 'descriptors leak: %s' % counts  # one: quick_wakeup
    eq((d.mnt / '.coterie/self/role').read_text().strip(), 'kept')
    held.close()
    d.stop()
    eq(installed.process.wait(), 0, 'the supervised process')
    eq(d.check().returncode, 0)


@test
def the_configuration_is_read_again(t):
    installed = Installed(t)
    installed.config.write_text('gather_time = 7s\nthreads = 2\n')
    installed.d.coterie('restart')
    eq(json.loads(installed.d.ask('get', 'gather_time'))[0]['value'], '7s')


@test
def callers_see_no_error(t):
    d = t.daemon()
    stop, errors, counts = threading.Event(), [], [0] * 4

    def work(i):
        try:
            while not stop.is_set():
                (d.mnt / ('new%d' % i)).write_text(str(counts[i]))
                os.rename(d.mnt / ('new%d' % i), d.mnt / ('file%d' % i))
                eq((d.mnt / ('file%d' % i)).read_text(), str(counts[i]))
                with open(d.mnt / 'log', 'a') as f:
                    f.write(str(i))
                d.status()
                counts[i] += 1
        except BaseException as e:
            errors.append(e)

    threads = [threading.Thread(target=work, args=(i,)) for i in range(len(counts))]
    for thread in threads:
        thread.start()
    try:
        for _ in range(10):
            before = list(counts)
            wait_until(lambda: errors or all(a > b for a, b in zip(counts, before)), 100, 'work')
            d.coterie('restart')
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    eq(errors, [])
    log = (d.mnt / 'log').read_text()
    eq([log.count(str(i)) for i in range(len(counts))], counts)


def flock_waiter(path, name, log):
    process = subprocess.Popen(['flock', path, 'sh', '-c', 'echo %s >>%s' % (name, log)])
    wait_until(lambda: waits_in(process.pid, 'flock'), 100, '%s waits' % name)
    return process


def is_locked(path):
    return subprocess.run(['flock', '-n', path, 'true']).returncode != 0


def locks_go_on(t, d, queued):
    path, log = d.mnt / 'lock', t.dir / 'order'
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    fcntl.flock(fd, fcntl.LOCK_EX)
    waiters = {}
    for name in 'first', 'killed', 'second':
        waiters[name] = flock_waiter(path, name, log)
        wait_until(lambda: queued(len(waiters)), 100, 'the request is queued')
    for command in ['restart'], ['sync'], ['backup', t.dir / 'backup'], ['restart']:
        d.coterie(*command)
    assert is_locked(path)
    os.write(fd, b'the lock was not lost')
    waiters['killed'].kill()
    waiters['killed'].wait()
    os.close(fd)
    eq([waiters[name].wait() for name in ('first', 'second')], [0, 0])
    wait_until(lambda: not is_locked(path), 100, 'the lock is free')
    return log.read_text().split()


@test
def locks_of_the_kernel_go_on(t):
    eq(sorted(locks_go_on(t, t.daemon(), lambda n: True)), ['first', 'second'])


@test
def waiters_for_cluster_locks_keep_their_place(t):
    d = t.daemon(options=['--posix-locks', 'cluster'])
    eq(locks_go_on(t, d, lambda n: len(json.loads(d.ask('locks'))) == n + 1), ['first', 'second'])


def start(d, *argv, **kw):
    return subprocess.Popen([daemon.BIN / 'coterie', '--run-dir', d.run_dir, *argv], text=True,
                            stdout=subprocess.PIPE, **kw)


@test
def leases_go_on(t):
    d = t.daemon()
    holder = start(d, 'lock', 'job', '--', 'sh', '-c', 'echo held; cat', stdin=subprocess.PIPE)
    eq(holder.stdout.readline(), 'held\n')
    waiter = start(d, 'lock', '--wait', 'job', '--', 'echo', 'next')
    wait_until(lambda: len(json.loads(d.ask('locks'))) == 2, 100, 'the waiter is queued')
    d.coterie('restart')
    eq(d.coterie('lock', 'job', '--', 'true', check=False).returncode, 1)
    eq(waiter.poll(), None)
    holder.stdin.close()
    eq((holder.wait(), waiter.stdout.read(), waiter.wait()), (0, 'next\n', 0))


@test
def readers_of_the_feed_miss_nothing(t):
    d = t.daemon()
    events = d.mnt / '.coterie/events'
    behind = open(events, 'rb', buffering=0)
    position = '%(epoch)d.%(sequence)d' % d.status()
    watch = start(d, 'watch', '--json', '--since', position)
    (d.mnt / 'before').mkdir()
    eq(json.loads(watch.stdout.readline())['path'], '/before')
    begun = behind.read(5)
    blocked = subprocess.Popen([sys.executable, '-c', 'import sys; f = open(sys.argv[1]);'
                                'print(flush=True); print(f.readline())', events],
                               stdout=subprocess.PIPE)
    blocked.stdout.readline()
    wait_until(lambda: waits_in(blocked.pid, 'read'), 100, 'the reader waits')
    polled = os.open(events, os.O_RDONLY | os.O_NONBLOCK)
    poller = select.epoll()
    poller.register(polled, select.EPOLLIN)
    eq(poller.poll(0), [])
    d.coterie('restart')
    (d.mnt / 'after').mkdir()
    eq(poller.poll(100), [(polled, select.EPOLLIN)])
    lines = [begun + behind.readline(), behind.readline(), blocked.stdout.readline(),
             os.read(polled, 65536), watch.stdout.readline()]
    eq([json.loads(line)['path'] for line in lines], ['/before'] + ['/after'] * 4)
    watch.kill()


def refused(installed, held, why, *options):
    done = installed.d.coterie('restart', *options, check=False)
    eq(done.returncode, 1, done.stderr)
    assert 'the old daemon is still running' in done.stderr and why in done.stderr, done.stderr
    assert os.path.samefile('/proc/%d/exe' % installed.d.read_pid(), installed.real)
    held.check()


@test
def a_program_that_cannot_start_changes_nothing(t):
    installed = Installed(t)
    held = InUse(t, installed.d)
    for text, why in (('no_such_key = 1', 'no_such_key'), ('exec = no', 'exec cannot change'),
                      ('sync_level = paper', 'coterie.conf:1')):
        installed.config.write_text(text + '\n')
        refused(installed, held, why)
    installed.config.write_text('')
    installed.path.unlink()
    refused(installed, held, os.strerror(errno.ENOENT))
    patch = ('#!%s\nimport os, sys\nos.pwrite(int(sys.argv[2]), b"\\x63", 8)\n'
             'os.execv("%s", sys.argv)\n' % (sys.executable, installed.real))
    with open(shutil.which('true'), 'rb') as f:
        stranger = f.read()
    for content, why in ((b'garbage', os.strerror(errno.ENOEXEC)),
                         (installed.real.read_bytes()[:4096], str(installed.path)),
                         (stranger, 'is not a coteried'), (patch.encode(), 'has version 99')):
        installed.install(content)
        refused(installed, held, why)
    installed.install(b'#!/bin/sh\nexec sleep 1000\n')
    refused(installed, held, 'did not respond in time', '--within', '%.0f' % FACTOR)
    installed.repair()
    installed.d.coterie('restart')
    held.check()
    held.close()


@test
def the_old_program_returns_if_the_new_one_fails_midway(t):
    installed = Installed(t, '--posix-locks', 'cluster')
    d = installed.d
    held = InUse(t, d)
    fcntl.flock(held.files['named'], fcntl.LOCK_EX)
    holder = start(d, 'lock', 'job', '--', 'sh', '-c', 'echo held; cat', stdin=subprocess.PIPE)
    holder.stdout.readline()
    real = 'exec "%s" "$@"' % installed.real
    installed.install_script('echo bad >%s; %s' % (installed.config, real))
    refused(installed, held, 'coterie.conf:1')
    installed.config.write_text('')
    installed.install_script('COTERIE_FAILPOINTS=resume.commit=EIO@1 ' + real)
    refused(installed, held, os.strerror(errno.EIO))
    eq(d.read_pid(), d.pid)
    for script, why, options in (('exit 3', 'died', ()),
                                 ('COTERIE_FAILPOINTS=resume.kill=EIO@1 ' + real, 'died', ()),
                                 ('exec sleep 1000', 'in time', ('--within', '5'))):
        installed.install_script(script)
        refused(installed, held, why, *options)
        d.pid = d.read_pid()
    assert is_locked(held.tree / 'named')
    holder.stdin.close()
    eq(holder.wait(), 0)
    installed.install_script('unset COTERIE_FAILPOINTS; ' + real)
    d.coterie('restart')
    held.check()
    held.close()
    d.stop()
    eq(d.check().returncode, 0)


@test
def a_crash_after_a_restart_cuts_the_mount_off(t):
    d = t.daemon(options=['--dead-mount-delay', '100ms'])
    d.coterie('restart')
    (d.mnt / 'kept').write_text('x')
    d.crash()
    wait_until(lambda: 'is disconnected' in d.log_tail(), 100, 'the guardian has noticed')
    d.start()
    eq((d.mnt / 'kept').read_text(), 'x')


@test
def wrong_use_is_refused(t):
    d = t.daemon()
    for argv in ('now',), ('--within', '0'), ('--within', '5x'), ('--within',):
        eq(d.coterie('restart', *argv, check=False).returncode, 2, argv)
    d.stop()
    eq(d.coterie('restart', check=False).returncode, 3)
