"""coterie watch: what changes, resumed by position, over restarts of the daemon, with commands run."""
import json
import os
import signal
import subprocess
import time

from daemon import BIN, wait_until
from harness import at_most, eq, group_options, test, volume
from machine import need_plain_build

group_options(__name__, labels=['asan-nightly'], long=True)


class Watch:
    """`coterie watch` in the background."""

    def __init__(self, d, *argv, cwd=None, env=None):
        self.p = subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'watch', *map(str, argv)], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, cwd=cwd, env=dict(os.environ, **(env or {})))
        os.set_blocking(self.p.stdout.fileno(), False)
        os.set_blocking(self.p.stderr.fileno(), False)
        self.out = self.err = b''

    def look(self):
        self.out += self.p.stdout.read() or b''
        self.err += self.p.stderr.read() or b''
        return self

    def lines(self):
        return self.look().out.decode().splitlines()

    def events(self):
        return [json.loads(line) for line in self.lines()]

    def wait(self, n, what='lines'):
        wait_until(lambda: len(self.lines()) >= n or self.p.poll() is not None, 100, '%d %s' % (n, what))
        eq(len(self.lines()) >= n, True, '%r %r' % (self.out, self.err))
        return self

    def wait_err(self, text):
        wait_until(lambda: text in self.look().err.decode(), 100, text)
        return self

    def end(self, number=signal.SIGINT):
        if self.p.poll() is None:
            self.p.send_signal(number)
        self.p.wait(100)
        self.look()
        self.p.stdout.close()
        self.p.stderr.close()
        return self.p.returncode


def started(d, *argv, **kw):
    """It watches by the time this returns: what a marker file says that is made again until it is seen."""
    w = Watch(d, *argv, **kw)
    number = 0

    def seen():
        nonlocal number
        number += 1
        (d.mnt / ('marker-%d' % number)).mkdir()
        (d.mnt / ('marker-%d' % number)).rmdir()
        return b'marker' in w.look().out or w.p.poll() is not None
    wait_until(seen, 100, 'the beginning')
    last = b'marker-%d' % number
    wait_until(lambda: any(last + b'"' in line and b'delete' in line for line in w.look().out.splitlines(True) if line.endswith(b'\n')) or
               w.p.poll() is not None, 100, 'the last marker')
    w.out = b''
    return w


@test
def a_table(t):
    d = t.daemon()
    w = Watch(d, '--since', '0.0')
    (d.mnt / 'dir').mkdir()
    (d.mnt / 'a\nb').write_text('123')
    os.rename(d.mnt / 'a\nb', d.mnt / 'dir' / 'ü')
    lines = w.wait(5).lines()
    eq(lines[0].split(), ['TIME', '(UTC)', 'POSITION', 'KIND', 'NODE', 'UID', 'PID', 'PROGRAM', 'SIZE', 'PATH'])
    eq([line.split()[1:3] for line in lines[1:]], [['1.1', 'create'], ['1.2', 'create'], ['1.3', 'write'], ['1.4', 'rename']])
    column = lines[0].index('PATH')
    eq([line[column:] for line in lines[1:]], ['/dir', '"/a\\x0ab"', '"/a\\x0ab"', '"/a\\x0ab" -> /dir/ü'])
    eq({line[column - 1] for line in lines}, {' '}, 'the columns align')
    eq(lines[3].split()[7], '3')
    eq(w.end(), 0)
    eq(w.err, b'')


@test
def resumed_by_position(t):
    d = t.daemon()
    for i in range(10):
        (d.mnt / str(i)).mkdir()

    def paths(*argv):
        return [json.loads(line)['path'] for line in d.coterie('watch', '--json', *argv).stdout.splitlines()]
    eq(paths('--since', '0.0', '--count', '10'), ['/%d' % i for i in range(10)])
    eq(paths('--since', '1.7', '--count', '3'), ['/7', '/8', '/9'])
    w = Watch(d, '--since', '1.10', '--json')
    ahead = Watch(d, '--since', '1.11', '--json')
    (d.mnt / 'x').mkdir()
    (d.mnt / 'y').mkdir()
    eq([e['path'] for e in w.wait(2).events()], ['/x', '/y'])
    eq([e['path'] for e in ahead.wait(1).events()], ['/y'])
    eq((w.end(signal.SIGINT), ahead.end(signal.SIGTERM)), (0, 0))


@test
def of_some_paths(t):
    d = t.daemon()
    (d.mnt / 'app/conf').mkdir(parents=True)
    (d.mnt / 'other').mkdir()
    since = '1.%d' % d.status()['sequence']
    by_mount = Watch(d, d.mnt / 'app', '--since', since, '--json')
    by_tree = Watch(d, '/app/conf', '--since', since, '--json')
    by_place = Watch(d, 'conf/./x/..', '--since', since, '--json', cwd=d.mnt / 'app')
    two = Watch(d, '/app/conf/f', '/other', '--since', since, '--json')
    (d.mnt / 'app/conf/f').write_text('x')
    for w in (by_mount, by_tree, by_place, two):
        w.wait(2)  # it has found its place, which moves in a moment
    (d.mnt / 'app/g').mkdir()
    (d.mnt / 'application').mkdir()
    (d.mnt / 'other/h').mkdir()
    os.rename(d.mnt / 'other/h', d.mnt / 'app/h')
    os.rename(d.mnt / 'app', d.mnt / 'gone')
    d.coterie('set', 'file_size_max=17M')
    (d.mnt / 'other/last').mkdir()
    (d.mnt / 'app/conf').mkdir(parents=True)
    kinds = [('create', '/app/conf/f'), ('write', '/app/conf/f'), ('create', '/app/g'), ('create', '/other/h'), ('rename', '/app/h'),
             ('rename', '/gone'), ('create', '/other/last'), ('create', '/app'), ('create', '/app/conf')]

    def seen(w, *numbers):
        eq([(e['kind'], e['path']) for e in w.wait(len(numbers)).events()], [kinds[i] for i in numbers])
        eq(w.end(), 0)
    seen(by_mount, 0, 1, 2, 4, 5, 7, 8)
    seen(by_tree, 0, 1, 5, 8)
    seen(by_place, 0, 1, 5, 8)
    seen(two, 0, 1, 3, 4, 5, 6)


@test
def commands_are_run(t):
    """One after the other, with the names in variables: a name is never a part of the command."""
    d = t.daemon()
    evil = '$(touch pwned); touch pwned #\n"\''
    raw = b'raw\xff'.decode('utf-8', 'surrogateescape')
    out = t.dir / 'out'
    command = ('test ! -e running; first=$?; touch running; sleep 0.05; '
               'printf "%%s|" "$first" "$COTERIE_KIND" "$COTERIE_POSITION" "$COTERIE_PATH" "$COTERIE_FROM" "$COTERIE_SIZE" "$COTERIE_NODE" '
               '"$COTERIE_UID" "$COTERIE_GID" "$COTERIE_PID" >> %s; stat -c %%F "$COTERIE_FILE" >> %s; rm running; exit 7' % (out, out))
    w = Watch(d, '--since', '0.0', '--exec', command, '--count', '4', cwd=t.dir)
    (d.mnt / evil).mkdir()
    (d.mnt / raw).write_text('12345')
    os.rename(d.mnt / raw, d.mnt / 'plain')
    w.p.wait(100)
    w.look()
    eq(w.p.returncode, 0)
    pid = os.getpid()
    eq(out.read_bytes().decode('utf-8', 'surrogateescape'), ''.join((
        '0|create|1.1|/%s||0|1|0|0|%d|directory\n' % (evil, pid),
        '0|create|1.2|/%s||0|1|0|0|%d|' % (raw, pid), '0|write|1.3|/%s||5|1|0|0|%d|' % (raw, pid),
        '0|rename|1.4|/plain|/%s|5|1|0|0|%d|regular file\n' % (raw, pid))))
    eq(sorted(p.name for p in t.dir.iterdir()), ['d', 'out'], 'nothing was made by a name')
    told = [line for line in w.err.decode().splitlines() if line.startswith('coterie watch')]
    eq(told, ['coterie watch: 1.%d: the command failed with exit code 7' % i for i in range(1, 5)])
    w.end()
    w = Watch(d, '--since', '1.3', '--exec', 'kill -9 $$', '--count', '1')
    w.p.wait(100)
    w.look()
    eq((w.p.returncode, w.err), (0, b'coterie watch: 1.4: the command was killed by signal 9\n'))
    w.end()


@test
def no_daemon(t):
    d = t.daemon(start=False)
    done = d.coterie('watch', check=False)
    eq((done.returncode, done.stderr.startswith('coterie watch: coteried is not running')), (3, True))


@test
def wrong_arguments(t):
    d = t.daemon()
    for wrong in (['--since'], ['--since', '1'], ['--since', 'soon'], ['--since', '1.x'], ['--count', '0'], ['--count'], ['--exec'], ['--exec', ''],
                  [''], ['--unknown'], ['relative'], ['/%d' % i for i in range(29)]):
        eq(d.coterie('watch', *wrong, check=False).returncode, 2, wrong)
    done = subprocess.run([str(BIN / 'coterie'), 'watch', '--help'], capture_output=True, text=True)
    eq((done.returncode, 'coterie watch --since' in done.stdout, '--exec' in done.stdout), (0, True, True))


@test
def the_daemon_restarts(t):
    """Who watches goes on where it was, whether the daemon was stopped or killed, and misses nothing that it had not been told."""
    d = t.daemon()
    w = started(d, '--json')
    (d.mnt / 'a').mkdir()
    w.wait(1)
    d.stop()
    w.wait_err('lost the connection to the daemon')
    d.start()
    (d.mnt / 'b').mkdir()
    w.wait(2)
    w.wait_err('reconnected to the daemon')
    d.kill()
    d.start()
    (d.mnt / 'c').mkdir()
    w.wait(3)
    # the client is stopped while things happen, and the daemon is killed before it hears of them
    w.p.send_signal(signal.SIGSTOP)
    for i in range(5):
        (d.mnt / ('d%d' % i)).mkdir()
    d.kill()
    d.start()
    w.p.send_signal(signal.SIGCONT)
    (d.mnt / 'e').mkdir()
    eq([e.get('path', e) for e in w.wait(9).events()], ['/a', '/b', '/c', '/d0', '/d1', '/d2', '/d3', '/d4', '/e'])
    eq(w.end(), 0)


@test
def what_a_restart_forgets_is_a_gap(t):
    d = t.daemon()
    for i in range(5):
        (d.mnt / str(i)).mkdir()
    d.kill()
    d.start()  # all of it is in the log

    def events(since, n):
        return [json.loads(line) for line in d.coterie('watch', '--json', '--since', since, '--count', str(n)).stdout.splitlines()]
    eq([e['path'] for e in events('1.1', 4)], ['/1', '/2', '/3', '/4'])
    d.stop()
    d.start()  # the log is empty, and nothing else remembers
    w = Watch(d, '--json', '--since', '1.5')
    (d.mnt / 'x').mkdir()
    eq([e['path'] for e in w.wait(1).events()], ['/x'], 'who had seen everything misses nothing')
    eq(w.end(), 0)
    epoch = d.status()['epoch']
    got = events('1.3', 2)
    eq(got[0], {'position': '1.5', 'kind': 'gap', 'after': '1.3'})
    eq((got[1]['path'], got[1]['position']), ('/x', '%d.6' % epoch))
    table = d.coterie('watch', '--since', '1.3', '--count', '1').stdout
    eq('gap' in table and 'the changes after 1.3 are not known' in table, True)
    done = d.coterie('watch', '--since', '1.3', '--count', '1', '/nowhere', '--exec', 'echo $COTERIE_KIND $COTERIE_AFTER $COTERIE_POSITION')
    eq(done.stdout, 'gap 1.3 1.5\n', 'a gap concerns everybody')


@test(timeout=280)
def many_watchers(t):
    """A dozen, and nightly a hundred and more, of which one is stopped: the others miss nothing, other commands are answered, and changes wait for nobody."""
    d = t.daemon(options=['--feed-size', '64K'])
    need_plain_build(d, 'a hundred processes with sanitizers take too long')
    watchers = [Watch(d, '--json') for _ in range(volume(11, 110))]
    stopped = started(d, '--json')
    stopped.p.send_signal(signal.SIGSTOP)

    def all_began():
        (d.mnt / 'x').mkdir()
        (d.mnt / 'x').rmdir()
        return all(b'"/x"' in w.look().out for w in watchers)
    wait_until(all_began, 200, 'the beginning of all')
    first = d.status()['sequence']
    number_of = 4000
    began = time.monotonic()
    for i in range(number_of // 2):
        (d.mnt / 'y').mkdir()
        (d.mnt / 'y').rmdir()
    took = time.monotonic() - began
    at_most(d.coterie('status').returncode, 0, 'exit code')
    last = '.%d"' % (first + number_of)
    wait_until(lambda: all(last.encode() in w.look().out[-400:] for w in watchers), 200, 'the end of all')
    for w in watchers:
        got = [e for e in w.events() if int(e['position'].split('.')[1]) > first]
        at = first
        for e in got:
            if e['kind'] == 'gap':
                eq(int(e['after'].split('.')[1]), at)
                at = int(e['position'].split('.')[1])
            else:
                at += 1
                eq(e['position'].split('.')[1], str(at))
        eq(at, first + number_of)
    stopped.p.send_signal(signal.SIGCONT)
    wait_until(lambda: last.encode() in stopped.look().out[-400:], 200, 'the end of the stopped one')
    gaps = [e for e in stopped.events() if e['kind'] == 'gap']
    eq(len(gaps) >= 1, True, 'it was overtaken, and told so')
    for w in watchers + [stopped]:
        w.p.send_signal(signal.SIGINT)
    eq({w.end() for w in watchers + [stopped]}, {0})
    t.note('%d changes beside %d watchers in %.2f s' % (number_of, len(watchers) + 1, took))


@test
def nobody_reads_it(t):
    d = t.daemon()
    p = subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'watch', '--since', '0.0', '--json'], stdout=subprocess.PIPE,
                         stderr=subprocess.PIPE)
    (d.mnt / 'a').mkdir()
    eq(json.loads(p.stdout.readline())['path'], '/a')
    p.stdout.close()
    p.wait(100)
    eq((p.returncode, p.stderr.read()), (0, b''), 'it ends with its reader')
    p.stderr.close()
