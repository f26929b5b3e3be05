""".coterie/events: the change feed as a file that is read, waited for and polled."""
import calendar
import errno
import json
import os
import select
import signal
import subprocess
import sys
import threading
import time

from daemon import wait_until, waits_in
from harness import eq, group_options, test

group_options(__name__, tier='quick', labels=['asan', 'tsan-nightly'])


def events_of(d):
    return d.mnt / '.coterie' / 'events'


def lines_of(data):
    return [json.loads(line) for line in data.decode().splitlines()]


def read_now(fd, size=1 << 20):
    """Everything there is, without waiting."""
    data = b''
    while True:
        try:
            data += os.read(fd, size)
        except BlockingIOError:
            return data


def fails(call, *argv):
    try:
        call(*argv)
    except OSError as e:
        return errno.errorcode[e.errno]
    return 'no error'


def open_now(d, flags=0):
    return os.open(events_of(d), os.O_RDONLY | os.O_NONBLOCK | flags)


@test
def every_kind_of_change(t):
    d = t.daemon()
    fd, m = open_now(d), d.mnt
    os.mkdir(m / 'd')
    (m / 'd/f').write_bytes(b'12345')
    os.link(m / 'd/f', m / 'l')
    os.chmod(m / 'l', 0o600)
    os.setxattr(m / 'd', 'user.a', b'v')
    (m / 'new').write_text('x')
    os.rename(m / 'new', m / 'd/f')
    os.symlink('t', m / 's')
    os.mkfifo(m / b'\xff\n'.decode('utf-8', 'surrogateescape'))
    os.unlink(m / 'l')
    os.unlink(m / 'd/f')
    os.rmdir(m / 'd')
    d.coterie('set', 'file_size_max=17M')
    got = lines_of(read_now(fd))
    same = {'node': 1, 'uid': 0, 'gid': 0, 'pid': os.getpid(), 'program': got[0]['program']}
    eq(got[0]['program'].startswith('python'), True)
    for e in got[:-1]:
        eq({k: e[k] for k in same}, same)
        eq(abs(time.time() - calendar.timegm(time.strptime(e['time'][:19], '%Y-%m-%dT%H:%M:%S'))) < 600, True, e['time'])
    rest = [{k: v for k, v in e.items() if k not in same and k not in ('time', 'inode', 'position')} for e in got]
    eq(rest, [
        {'kind': 'create', 'path': '/d', 'directory': True, 'size': 0},
        {'kind': 'create', 'path': '/d/f', 'directory': False, 'size': 0, 'links': 1},
        {'kind': 'write', 'path': '/d/f', 'directory': False, 'size': 5, 'links': 1},
        {'kind': 'link', 'path': '/l', 'directory': False, 'size': 5, 'links': 2},
        {'kind': 'attr', 'path': '/d/f', 'paths': ['/d/f', '/l'], 'directory': False, 'size': 5, 'links': 2},
        {'kind': 'xattr', 'path': '/d', 'name': 'user.a', 'directory': True, 'size': 0},
        {'kind': 'create', 'path': '/new', 'directory': False, 'size': 0, 'links': 1},
        {'kind': 'write', 'path': '/new', 'directory': False, 'size': 1, 'links': 1},
        {'kind': 'rename', 'path': '/d/f', 'from': '/new', 'replaced': True, 'directory': False, 'size': 1, 'links': 1},
        {'kind': 'create', 'path': '/s', 'directory': False, 'size': 1, 'links': 1},
        {'kind': 'create', 'path': '/\ufffd\n', 'path_hex': '2fff0a', 'directory': False, 'size': 0, 'links': 1},
        {'kind': 'delete', 'path': '/l', 'directory': False, 'size': 0, 'links': 0},
        {'kind': 'delete', 'path': '/d/f', 'directory': False, 'size': 0, 'links': 0},
        {'kind': 'delete', 'path': '/d', 'directory': True, 'size': 0},
        {'kind': 'setting', 'name': 'file_size_max'}])
    eq([e['position'] for e in got], ['1.%d' % i for i in range(1, 16)])
    eq(len({e['inode'] for e in got[:-1]}), 5)


@test
def what_is_no_change_is_no_event(t):
    d = t.daemon()
    (d.mnt / 'f').write_text('x')
    fd = open_now(d)
    (d.mnt / 'f').read_text()
    os.listdir(d.mnt)
    (d.mnt / 'f').write_text('x')  # new times alone
    eq(fails(os.mkdir, d.mnt / 'f'), 'EEXIST')
    d.sync(checkpoint=True)
    eq([e['kind'] for e in lines_of(read_now(fd))], ['attr'])


@test
def the_file_itself(t):
    d = t.daemon()
    st = os.stat(events_of(d))
    eq((oct(st.st_mode), st.st_uid, st.st_size), ('0o100400', 0, 0))
    fd = open_now(d)
    eq(fails(os.read, fd, 100), 'EAGAIN')
    eq((fails(os.lseek, fd, 0, 0), fails(os.pread, fd, 1, 0)), ('ESPIPE', 'ESPIPE'))
    eq((fails(os.open, events_of(d), os.O_WRONLY), fails(os.open, events_of(d), os.O_RDWR)), ('EPERM', 'EPERM'))
    child = os.fork()
    if child == 0:
        os.setresuid(1000, 1000, 1000)
        os._exit(0 if fails(os.open, events_of(d), os.O_RDONLY) == 'EACCES' else 1)
    eq(os.waitpid(child, 0)[1], 0, 'it is for root')
    (d.mnt / 'before').write_text('')
    other = open_now(d)
    (d.mnt / 'after').write_text('')
    eq([e['path'] for e in lines_of(read_now(fd, 7))], ['/before', '/after'], 'in pieces of any size')
    eq([e['path'] for e in lines_of(read_now(other))], ['/after'], 'each has a place of its own')
    copy = os.dup(fd)
    (d.mnt / 'x').write_text('')
    eq([e['path'] for e in lines_of(read_now(copy))], ['/x'])
    eq(read_now(fd), b'', 'which a copy shares')


@test
def waiting_for_it(t):
    d = t.daemon(options=['--threads', '2'])
    readers = [subprocess.Popen([sys.executable, '-c', 'import os, sys\nfd = os.open(sys.argv[1], os.O_RDONLY)\nprint("open", flush=True)\n'
                                 'print(os.read(fd, 65536).decode(), end="")', str(events_of(d))], stdout=subprocess.PIPE, text=True)
               for _ in range(8)]
    for r in readers:
        eq(r.stdout.readline(), 'open\n')
        wait_until(lambda: waits_in(r.pid, 'read'), 100, 'it waits')
    # none of the two threads is taken
    (d.mnt / 'f').write_text('text')
    eq((d.mnt / 'f').read_text(), 'text')
    for r in readers:
        out, _ = r.communicate(timeout=100)
        eq((r.returncode, json.loads(out.splitlines()[0])['path']), (0, '/f'))


@test
def interrupted(t):
    """A read that waits ends by a signal at once, whatever it does; so does the program by SIGKILL. Nothing is left behind."""
    d = t.daemon()
    code = ('import os, signal, sys\nfd = os.open(sys.argv[1], os.O_RDONLY)\n'
            'class Woken(Exception): pass\n'
            'def handler(*_): raise Woken\n'
            'signal.signal(signal.SIGUSR1, handler)\nprint("open", flush=True)\n'
            'try:\n    os.read(fd, 100)\nexcept Woken:\n    print("interrupted", flush=True)\nprint(os.read(fd, 65536).decode(), end="")')
    def start():
        p = subprocess.Popen([sys.executable, '-c', code, str(events_of(d))], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        eq(p.stdout.readline(), 'open\n')
        wait_until(lambda: waits_in(p.pid, 'read'), 100, 'it waits')
        return p
    p = start()
    p.send_signal(signal.SIGUSR1)
    eq(p.stdout.readline(), 'interrupted\n')
    (d.mnt / 'f').write_text('')
    eq(json.loads(p.communicate(timeout=100)[0])['path'], '/f', 'nothing was swallowed')
    for number in (signal.SIGKILL, signal.SIGINT, signal.SIGTERM):
        p = start()
        p.send_signal(number)
        p.wait(100)
        p.stdout.close()
    (d.mnt / 'g').write_text('')
    eq((d.mnt / 'g').exists(), True)


@test
def polled(t):
    d = t.daemon()
    fd = open_now(d)
    p, e = select.poll(), select.epoll()
    p.register(fd, select.POLLIN)
    e.register(fd, select.EPOLLIN)

    def later(name):
        timer = threading.Timer(0.2, lambda: (d.mnt / name).mkdir())
        timer.start()
        return timer
    eq(p.poll(100), [])
    eq(select.select([fd], [], [], 0.1)[0], [])
    eq(e.poll(0.1), [])
    for wait in (lambda: p.poll(100000), lambda: select.select([fd], [], [], 100)[0], lambda: e.poll(100)):
        timer = later('dir%d' % time.monotonic_ns())
        eq(len(wait()), 1)
        timer.join()
        eq(p.poll(0), [(fd, select.POLLIN)])
        eq(len(lines_of(read_now(fd))), 1)
        eq(p.poll(0), [])
    # a file of the tree is always ready, as on a disk
    (d.mnt / 'f').write_text('')
    with open(d.mnt / 'f') as f:
        q = select.poll()
        q.register(f, select.POLLIN | select.POLLOUT)
        eq(q.poll(0), [(f.fileno(), select.POLLIN | select.POLLOUT)])


@test
def nonblocking_by_fcntl(t):
    d = t.daemon()
    fd = os.open(events_of(d), os.O_RDONLY)
    os.set_blocking(fd, False)
    eq(fails(os.read, fd, 100), 'EAGAIN')
    os.set_blocking(fd, True)
    threading.Timer(0.2, lambda: (d.mnt / 'd').mkdir()).start()
    eq(lines_of(os.read(fd, 65536))[0]['path'], '/d')


@test(timeout=120)
def many_readers(t):
    """A hundred, of which some do not read: the others miss nothing, and changes wait for none of them."""
    d = t.daemon(options=['--feed-size', '64K'])
    lazy = [open_now(d) for _ in range(50)]
    eager = [open_now(d) for _ in range(50)]
    p, seen, number_of = select.poll(), {fd: [] for fd in eager}, 1500
    for fd in eager:
        p.register(fd, select.POLLIN)
    end = threading.Event()

    def read_all():
        while not end.is_set():
            for fd, _ in p.poll(100):
                seen[fd].append(read_now(fd))
    thread = threading.Thread(target=read_all)
    thread.start()
    for i in range(number_of):
        os.mkdir(d.mnt / ('dir%d' % i))
        while i % 100 == 99 and any(len(b''.join(s).splitlines()) <= i for s in seen.values()):
            time.sleep(0.02)  # they have the processor to share
    end.set()
    thread.join()
    for fd in eager:
        eq([e['path'] for e in lines_of(b''.join(seen[fd]))], ['/dir%d' % i for i in range(number_of)])
    for fd in lazy:
        got = lines_of(read_now(fd))
        eq((got[0]['kind'], got[0]['after']), ('gap', '0.0'))
        missed = int(got[0]['position'].split('.')[1])
        eq([e['path'] for e in got[1:]], ['/dir%d' % i for i in range(missed, number_of)], 'what is held comes after the gap')
        eq(number_of / 10 < missed < number_of, True)
    eq(d.counters()['feed_gaps'], len(lazy))
    eq(d.counters()['feed_events'], number_of)


@test
def no_byte_to_disk(t):
    """The same operations cost the same bytes with readers as without, and reading costs none."""
    def work(d, name):
        before = d.counters()
        for i in range(100):
            (d.mnt / name).mkdir()
            (d.mnt / name / 'f').write_text(str(i))
            (d.mnt / name / 'f').unlink()
            (d.mnt / name).rmdir()
        after = d.counters()
        return {k: after[k] - before[k] for k in ('log_bytes', 'content_bytes', 'home_bytes', 'log_records', 'log_flushes')}
    plain = work(t.daemon('plain', level='none'), 'a')  # the log counts whole pages, so both begin at the same offset
    d = t.daemon(level='none')
    files = sorted(p.name for p in d.db.parent.iterdir())
    fds = [open_now(d) for _ in range(10)]
    watched = work(d, 'b')
    eq(watched, plain)
    before = d.counters()
    eq([len(read_now(fd).splitlines()) for fd in fds], [500] * 10)
    after = d.counters()
    eq({k: after[k] - before[k] for k in plain}, dict.fromkeys(plain, 0))
    eq(sorted(p.name for p in d.db.parent.iterdir()), files)


@test
def the_daemon_ends(t):
    """Readers that wait come to the end of the file; those whose daemon was killed hear of it as of any other file."""
    d = t.daemon()
    code = ('import errno, os, sys\nfd = os.open(sys.argv[1], os.O_RDONLY)\nprint("open", flush=True)\n'
            'try:\n    print(os.read(fd, 100))\nexcept OSError as e:\n    print(errno.errorcode[e.errno])')

    def start():
        p = subprocess.Popen([sys.executable, '-c', code, str(events_of(d))], stdout=subprocess.PIPE, text=True)
        eq(p.stdout.readline(), 'open\n')
        wait_until(lambda: waits_in(p.pid, 'read'), 100, 'it waits')
        return p
    p = start()
    fd = open_now(d)
    q = select.poll()
    q.register(fd, select.POLLIN)
    polled_end = []
    thread = threading.Thread(target=lambda: polled_end.extend(q.poll(100000)))
    thread.start()
    time.sleep(0.2)  # mostly it polls by now; it ends as well if it does not
    d.stop()
    eq(p.communicate(timeout=100)[0], "b''\n")
    thread.join()
    eq(bool(polled_end), True, 'who polls is woken')
    d.start()
    p = start()
    d.kill()
    eq(p.communicate(timeout=100)[0] in ('ECONNABORTED\n', 'ENOTCONN\n'), True)
    d.start()
    wait_until(lambda: (d.mnt / '.coterie').exists(), 100, 'the mount')
    fd = open_now(d)
    (d.mnt / 'f').mkdir()
    eq(lines_of(read_now(fd))[0]['path'], '/f')
