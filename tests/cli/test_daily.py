"""top, completion: what an administrator has at hand every day."""
import json
import os
import re
import shutil
import signal
import subprocess

from daemon import BIN, process_state, wait_until, waits_in
from harness import eq, group_options, test
from machine import Skip, need_program
from terminals import Terminal

group_options(__name__, tier='quick', labels=['asan-nightly'])


def script(shell):
    return subprocess.run([str(BIN / 'coterie'), 'completion', shell], check=True, capture_output=True, text=True).stdout


@test(needs_fuse=False)
def shells_read_their_scripts(t):
    need_program('zsh', 'fish')
    for shell in ('bash', 'zsh', 'fish'):
        text = script(shell)
        eq(text.count('completion candidates') > 0, True)
        (t.dir / shell).write_text(text)
        done = subprocess.run([shell, '-n', str(t.dir / shell)], capture_output=True, text=True)
        eq((shell, done.returncode, done.stderr), (shell, 0, ''))
    eq(subprocess.run([str(BIN / 'coterie'), 'completion', 'tcsh'], capture_output=True).returncode, 2)


@test(needs_fuse=False)
def zsh_and_fish_complete(t):
    """Sourced, and in zsh also found by compinit in a directory of functions."""
    if not shutil.which('zsh') or not shutil.which('fish'):
        raise Skip('no zsh, or no fish')
    (t.dir / '_coterie').write_text(script('zsh'))
    begin = 'autoload -U compinit; fpath=(%s $fpath); compinit -u -d %s; ' % (t.dir, t.dir / 'dump')
    for how in ('source %s; ' % (t.dir / '_coterie'), ''):
        done = subprocess.run(['zsh', '-fc', begin + how + 'echo $_comps[coterie]'], capture_output=True, text=True, stdin=subprocess.DEVNULL)
        eq((done.returncode, done.stdout, done.stderr), (0, '_coterie\n', ''), how)
    (t.dir / 'coterie.fish').write_text(script('fish'))
    done = subprocess.run(['fish', '-c', 'source %s; complete -C "coterie statu"; complete -C "coterie backup --re"' % (t.dir / 'coterie.fish')], capture_output=True,
                          text=True, stdin=subprocess.DEVNULL, cwd=t.dir, env={**os.environ, 'HOME': str(t.dir), 'PATH': '%s:%s' % (BIN, os.environ['PATH'])})
    eq([line.split('\t')[0] for line in done.stdout.splitlines()], ['status', '--replace'], done.stderr)


@test
def usage_by_user(t):
    d = t.daemon()
    for uid, size in ((0, 100), (65534, 3000), (4000000000, 2000)):
        (d.mnt / str(uid)).write_text('x' * size)
        os.chown(d.mnt / str(uid), uid, -1)
    status = d.status()['usage']
    usage = json.loads(d.coterie('usage', '--json').stdout)
    eq([(u['uid'], u['inodes']) for u in usage['users']], [(65534, 1), (4000000000, 1), (0, 2)])
    eq((sum(u['bytes'] for u in usage['users']), sum(u['inodes'] for u in usage['users'])), (status['bytes'], status['inodes']))
    eq((usage['user_size_max'], usage['user_inodes_max'], usage['left_out']), (0, 0, 0))
    d.coterie('set', 'user_size_max=2K', 'user_inodes_max=5')
    lines = [re.split(r'\s{2,}', line) for line in d.coterie('usage').stdout.splitlines()]
    eq(lines, [['USER', 'UID', 'SIZE', 'LIMIT', 'INODES', 'LIMIT'], ['nobody', '65534', '3.2 KiB', '2.0 KiB', '1', '5'],
               ['4000000000', '4000000000', '2.2 KiB', '2.0 KiB', '1', '5'], ['root', '0', '613 B', '-', '2', '-']])


@test
def top_in_lines(t):
    d = t.daemon()
    for i in range(20):
        (d.mnt / str(i)).write_text('x')
    lines = [json.loads(line) for line in d.coterie('top', '--count', '2', '--interval', '0.1', '--json').stdout.strip().split('\n')]
    eq([line['sequence'] for line in lines], [40, 40])
    eq('operations' in lines[0] and lines[0]['seconds'] >= 0.1, True)
    eq(d.coterie('top', '--count', '1', '--interval', '0.1').stdout.startswith('sequence 40'), True)
    for wrong in (['--count'], ['--count', '0'], ['--interval', '0'], ['--interval', 'x'], ['x']):
        eq(d.coterie('top', *wrong, check=False).returncode, 2, wrong)


class Top(Terminal):
    """coterie top on a terminal of its own."""

    def __init__(self, d, *options):
        super().__init__()
        self.before = self.attributes()
        self.start([BIN / 'coterie', '--run-dir', d.run_dir, *options, 'top', '--interval=0.2'], controlling=True)
        self.wait(b'NODE')

    def see(self, text):
        return text in self.read_available()

    def wait(self, text):
        wait_until(lambda: self.see(text), 100, '%r on the terminal' % text)

    def end(self):
        """The exit status, and what stands on the terminal behind the screen that was left."""
        wait_until(lambda: self.see(b'') and self.process.poll() is not None, 100, 'the end')
        self.see(b'')
        eq(self.attributes() == self.before, True, 'the terminal is as it was')
        self.close()
        return self.process.returncode, self.seen.rpartition(b'\033[?1049l')[2].decode()


@test
def top_without_its_daemon(t):
    """Why it ended stands on the screen that one sees then."""
    d = t.daemon()
    top = Top(d)
    d.stop()
    status, left = top.end()
    eq((status, left.startswith('coterie top: '), left.count('\n')), (3, True, 1), left)


@test
def top_is_interrupted(t):
    """^C and ^Z, while a daemon that is stopped owes it an answer."""
    d = t.daemon()
    top = Top(d, '--timeout=86400')
    top.type(b'\x1a')
    wait_until(lambda: process_state(top.process.pid) == 'T', 100, 'the stop')
    eq((top.see(b''), top.seen.endswith(b'\033[?25h\033[?1049l')), (True, True), top.seen[-50:])
    eq(top.attributes() == top.before, True, 'the terminal is as it was')
    top.seen = b''
    os.kill(top.process.pid, signal.SIGCONT)
    top.wait(b'NODE')
    d.freeze()
    wait_until(lambda: waits_in(top.process.pid, 'recvfrom'), 100, 'a question')
    top.type(b'\x1a')
    wait_until(lambda: process_state(top.process.pid) == 'T', 100, 'the stop while it asks')
    eq(top.attributes() == top.before, True, 'the terminal is as it was')
    os.kill(top.process.pid, signal.SIGCONT)
    wait_until(lambda: top.attributes() != top.before and waits_in(top.process.pid, 'recvfrom'), 100, 'the same question')
    top.type(b'\x03')
    eq(top.end(), (0, ''))
    d.signal(signal.SIGCONT)


@test
def log_without_a_reader(t):
    """`coterie log --follow | head` ends with head, not with the next line of the log."""
    d = t.daemon()
    with subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'log', '--follow'], stdout=subprocess.PIPE) as follower:
        follower.stdout.close()
        eq(follower.wait(100), 0)


@test
def dump_is_interrupted(t):
    """No half archive is left."""
    d = t.daemon()
    d.freeze()
    with subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), '--timeout=86400', 'dump', str(t.dir / 'x.tar')]) as dump:
        wait_until(lambda: waits_in(dump.pid, 'recvfrom'), 100, 'a question')
        meanwhile = [p.name for p in t.dir.glob('x.tar*')]
        dump.terminate()
        eq(dump.wait(100), -signal.SIGTERM)
    d.signal(signal.SIGCONT)
    eq((meanwhile, list(t.dir.glob('x.tar*'))), (['x.tar.coterie-partial'], []))


@test
def top_on_a_terminal(t):
    d = t.daemon()
    terminal = Terminal(columns=100, rows=30)
    before = terminal.attributes()
    p = terminal.start([BIN / 'coterie', '--run-dir', d.run_dir, 'top', '--interval', '0.2'], controlling=True, stderr=None)

    def see(text):
        return text in terminal.read_available()

    wait_until(lambda: see(b'NODE'), 100, 'the first picture')
    eq(terminal.seen.count(b'\033[2J'), 1, 'it is cleared once, at the beginning')
    wait_until(lambda: see(b'NODE') and terminal.seen.count(b'\033[H') >= 3, 100, 'pictures')

    def busy():
        (d.mnt / 'a').write_text('x')
        return see(b'REQUEST') and b'lookup' in terminal.seen.rsplit(b'REQUEST', 1)[1] and b' us ' in terminal.seen.rsplit(b'REQUEST', 1)[1]
    wait_until(busy, 100, 'latencies')
    eq(terminal.seen.count(b'\033[2J'), 1, 'later ones are drawn over it')
    terminal.resize(columns=40, rows=10)
    terminal.seen = b''

    def fits():
        """Of what may have been drawn before, the last whole picture."""
        see(b'')
        pictures = terminal.seen.split(b'\033[H')
        lines = [line.replace(b'\033[K', b'').replace(b'\033[J', b'').strip(b'\r') for line in pictures[-2 if len(pictures) > 2 else 0].split(b'\r\n')]
        return len(pictures) > 2 and len(lines) <= 10 and max(map(len, lines)) <= 40
    wait_until(fits, 100, 'a picture of another size')
    terminal.type(b'q')
    wait_until(lambda: p.poll() is not None, 100, 'the end')
    see(b'')
    eq((p.returncode, terminal.seen.endswith(b'\033[?25h\033[?1049l'), terminal.attributes() == before), (0, True, True))
    terminal.close()
