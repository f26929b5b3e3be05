"""What a terminal gets and a pipe does not: the pager, colors, names, zones and renames."""
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import time

from daemon import BIN, wait_until
from harness import eq, test
from terminals import Terminal
from versions import changes, position, refused

COLOR = re.compile(r'\x1b\[\d+m')


class Job(Terminal):
    """coterie as the foreground job of a terminal with 80 columns. A value of None unsets."""

    def __init__(self, d, *argv, prefix=(), **env):
        env = {**os.environ, 'TERM': 'xterm', 'PAGER': '', 'TZ': 'IST-5:30', 'NO_COLOR': None,
               'LESS': None, 'LESSSECURE': None, 'SUDO_UID': None, **env}
        super().__init__(columns=80)
        self.start([*prefix, BIN / 'coterie', '--run-dir', d.run_dir, *argv], controlling=True,
                   env={k: str(v) for k, v in env.items() if v is not None})

    def after(self, text, keys):
        self.read_until(re.escape(text))
        self.type(keys)
        return self

    def end(self):
        text = self.read_to_end()
        status = self.process.wait(100)
        self.close()
        return status, text.replace('\r\n', '\n')


def shown(d, *argv, **env):
    status, text = Job(d, *argv, **env).end()
    eq(status, 0, text)
    return text


def program(t, name, script):
    """Returns a PATH that has it first."""
    path = t.dir / 'bin' / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(f'#!/bin/sh\n{script}\n')
    path.chmod(0o755)
    return f'{path.parent}:{os.environ["PATH"]}'


@test
def listings_use_the_pager(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('one\n')
    d.coterie('log', '--append', 'hello')
    path = program(t, 'less', 'echo "less $LESS $LESSSECURE"; cat')
    for argv in ['history', d.mnt], ['diff', d.mnt / 'file'], ['log']:
        plain = shown(d, *argv)
        eq(shown(d, *argv, PAGER='sed "s/^/>/"'), re.sub('(?m)^(?=.)', '>', plain))
        eq(shown(d, *argv, PAGER=None, PATH=path), 'less FRX \n' + plain)
        eq(shown(d, *argv, PAGER=None, PATH=t.dir), plain, 'less is missing')
    eq(shown(d, 'log', PAGER='less', PATH=path, LESS='S', SUDO_UID=1), 'less S 1\n' + plain)
    eq(shown(d, 'log', PAGER='no-such-pager').endswith('not found\n' + plain), True)
    eq(shown(d, 'log', PAGER='false', TERM='dumb'), plain)
    for script in '"$@" </dev/null', 'echo -n; "$@"; exit':
        (t.dir / 'script').write_text(f'set -- {BIN}/coterie --run-dir {d.run_dir} log; {script}')
        eq(shown(d, prefix=['sh', t.dir / 'script'], PAGER='false'), plain, script)
    for argv in ['log'], ['help'], ['help', 'undo']:
        text = shown(d, '--no-pager', *argv, PAGER='false')
        eq(shown(d, *argv, '--no-pager', PAGER='false'), text)
        eq(shown(d, *argv, PAGER='echo paged; cat'), 'paged\n' + text)
    eq(json.loads(shown(d, 'log', '--json', PAGER='false'))[-1]['text'], 'hello')
    eq(Job(d, 'log', '-f', PAGER='false').after(b'hello', b'\x03').end()[0], 0)
    status, text = Job(d, 'log', PAGER='false').end()
    eq((status, 'the pager has failed' in text), (1, True), text)


@test
def the_pager_has_the_terminal_until_it_ends(t):
    d = t.daemon()
    (d.mnt / 'a').write_text('secret\n')
    before = position(d.status())
    (d.mnt / 'a').write_text('other\n')
    (d.mnt / 'big').write_text('line\n' * 100000)  # more than a pipe holds
    last = 'coterie diff: this is only the last change; --from WHEN shows more\n'
    whole = shown(d, 'diff', d.mnt, NO_COLOR=1)
    eq(shown(d, 'diff', d.mnt, PAGER='head -n1; echo quit', NO_COLOR=1),
       'diff a/big b/big\nquit\n' + last)

    program(t, 'patient', 'trap "" INT; echo ready; read key </dev/tty; wc -l')
    patient = {'PAGER': f'exec {t.dir}/bin/patient'}
    status, text = Job(d, 'diff', d.mnt, **patient).after(b'ready', b'\x03\n').end()
    eq((status, text.endswith(f'{whole.count(chr(10)) - 1}\n{last}')), (0, True), text)
    program(t, 'plain', 'echo ready; exec sleep 600')
    killed = Job(d, 'diff', d.mnt, PAGER=t.dir / 'bin/plain').after(b'ready', b'\x03')
    eq(killed.end()[0], -signal.SIGINT)
    ended = Job(d, 'diff', d.mnt, **patient).after(b'ready', b'')
    ended.process.terminate()
    status, text = ended.after(b'', b'\n').end()
    eq((status, text.endswith(last)), (-signal.SIGTERM, True), text)

    d.coterie('history', 'forget', d.mnt / 'a')
    status, text = Job(d, 'diff', d.mnt, '--from', before, PAGER='head -n1 >/dev/null').end()
    eq((status, 'pruned or forgotten' in text), (1, True), text)


@test
def colors_are_optional_and_content_is_escaped(t):
    d = t.daemon()
    file = d.mnt / 'file'
    file.write_bytes(b'same\n--old\n')
    file.write_bytes(b'same\n\t\x1b]0;title\x07\r\xc2\x9b\xff\xc3\xa4\n')
    escaped = '+\t\\x1b]0;title\\x07\\x0d\\xc2\\x9b\\xffä'
    eq(shown(d, 'diff', file).splitlines()[3:],
       ['\x1b[36m@@ -1,2 +1,2 @@\x1b[0m', ' same', '\x1b[31m---old\x1b[0m',
        f'\x1b[32m{escaped}\x1b[0m'])
    file.unlink()
    eq(shown(d, 'diff', file, NO_COLOR=1).splitlines()[-1], '-' + escaped[1:])
    d.coterie('log', '--append', '--severity', 'err', 'bad')
    for argv, colored in ((['diff', file], '\x1b[31m-same'), (['status'], '\x1b[32mwritable'),
                          (['doctor'], '\x1b[32mok\x1b[0m   '), (['log'], 'bad\x1b[0m')):
        text = Job(d, *argv).end()[1]
        eq(colored in text, True, text)
        eq(colored in d.coterie(*argv, '--color', check=False).stdout, True, argv)
        eq(colored in Job(d, '--color=always', *argv, NO_COLOR=1).end()[1], True)
        eq('\x1b' in Job(d, *argv, '--color=never').end()[1], False)
        for env in {'NO_COLOR': 1}, {'TERM': 'dumb'}:
            plain = Job(d, *argv, **env).end()[1]
            eq('\x1b' in plain, False, plain)
            eq(plain.splitlines()[:2], COLOR.sub('', text).splitlines()[:2])
        piped = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, *argv],
                               capture_output=True, env={**os.environ, 'TERM': 'xterm'}).stdout
        eq((b'\x1b[' in piped, b'\x1b]0;title' in piped), (False, argv[0] == 'diff'))


@test
def listings_have_names_and_zones(t):
    d = t.daemon()
    for name in 'a', 'b', 'c':
        (d.mnt / name).mkdir()
    d.coterie('log', '--append', 'hello')
    d.coterie('set', 'inodes_max=1000')
    d.coterie('node', 'set', 'key', 'value')
    d.coterie('scrub')
    d.coterie('repo', 'init', t.dir / 'repo')
    d.coterie('repo', 'backup', t.dir / 'repo')
    history, watch = ['history', d.mnt], ['watch', '--since', '1.1', '--count', '1']
    for argv in (['changes'], watch, ['log'], ['get', '--verbose'], ['node', 'get'], ['status'],
                 ['repo', 'list', t.dir / 'repo'], ['repo', 'ls', t.dir / 'repo', 'latest']):
        zones = re.findall(r'\d\d:\d\d:\d\d(.{0,6})', shown(d, *argv))
        eq((argv, set(zones)), (argv, {' +0530'}))
        eq(re.findall(r':\d\d (?:\+|UTC)', d.coterie(*argv).stdout), [])
    for argv in history, watch:
        eq(f'  {socket.gethostname()} ' in shown(d, *argv), True)
        eq(socket.gethostname() in d.coterie(*argv).stdout.split(), False)
    text = shown(d, *history)
    eq([line for line in text.splitlines() if len(line) > 80 and str(d.mnt) not in line], [])
    rows = re.findall(r'(?m)^\d+\.\d+ +(\d\d:\d\d:\d\d) .*?\s+(\w)\s+created$', text)
    eq([name for _, name in rows], ['c', 'b', 'a'], text)
    if len(socket.gethostname()) <= 20:
        eq(re.findall(r'(?m)^ .*', text), [], 'a row takes one line')
    day, zone = text[text.index('CHANGE'):].split()[1:3]
    eq(zone, '+0530')
    eq(re.findall(r':\d\d (?:\+|UTC)', d.coterie(*history).stdout), [])
    pasted = f'{day} {rows[0][0]} {zone}'
    eq(changes(d.coterie(*history, '--json', '--since', pasted))[-1], ('/c', 'created'))
    eq(changes(d.coterie(*history, '--json', '-n', 2)), [('/b', 'created'), ('/c', 'created')])
    eq(d.coterie(*history, '-n', 4).stdout, d.coterie(*history).stdout)
    eq(d.coterie(*history, '-n', 1).stdout.count('created'), 1)
    refused(d.coterie(*history, '-n', 0, check=False), 2, '1 or more')


@test
def since_is_the_same_everywhere(t):
    d = t.daemon()

    def change(name):
        d.coterie('log', '--append', name)
        (d.mnt / name).mkdir()
    change('old')
    second = int(time.time()) + 1
    wait_until(lambda: time.time() > second + 0.02, 10, 'the next second, as the log counts')
    between = position(d.status())
    change('new')

    def listed(*since):
        events = d.coterie('watch', '--json', '--since', *since, '--count', 1, '/old', '/new')
        log = json.loads(d.coterie('log', '--json', '--since', *since).stdout)
        return (changes(d.coterie('history', d.mnt, '--json', '--since', *since))[0][0],
                ['/' + e['text'] for e in log if e['text'] in ('old', 'new')][0],
                json.loads(events.stdout)['path'])
    for since in between, time.strftime('%FT%TZ', time.gmtime(second)):
        eq(listed(since), ('/new',) * 3, since)
    os.environ['TZ'] = 'CET-1CEST,M3.5.0,M10.5.0/3'
    for since in ('1h', '1h ago', 'yesterday', 'yesterday 09:00', '2020-01-01', '0.0',
                  '2020-10-25 02:30'):  # that time came twice
        eq(listed(*since.split(' ', 0 if since[0] == '2' else 1)), ('/old',) * 3, since)
    for command in ['history', d.mnt], ['log'], ['watch']:
        refused(d.coterie(*command, '--since', 'soon', check=False), 2, 'give a position such as')
    refused(d.coterie('watch', '--since', '2100-01-01', check=False), 1, 'in the future')
    eq(len(json.loads(d.coterie('log', '--json', '--since', '0.1', '-n', 1).stdout)), 1)
    d.stop()
    d.start()
    first = d.coterie('watch', '--json', '--since', '1h', '--count', 1)
    eq(json.loads(first.stdout)['kind'], 'gap')


@test
def a_renamed_directory_takes_one_line(t):
    d = t.daemon()
    old, new = d.mnt / 'old', d.mnt / 'new'
    for name in 'same', 'edited', 'deleted', 'sub/deep/file', 'moved/file':
        (old / name).parent.mkdir(parents=True, exist_ok=True)
        (old / name).write_text(name + '\n')
    before = position(d.status())
    old.rename(new)

    def outline(path, since=before):
        text = shown(d, 'diff', path, '--from', since, NO_COLOR=1).replace(str(d.mnt), '')
        return [line for line in text.splitlines() if line.startswith(('diff ', '/'))]
    for path in old, new:
        eq(shown(d, 'diff', path, NO_COLOR=1).splitlines()[:-1], [f'{old} renamed to {new}'])
    eq(outline(d.mnt), ['/old renamed to /new'])
    eq(outline(new / 'sub'), ['/old/sub renamed to /new/sub'])
    eq(d.coterie('diff', d.mnt).stdout.count('/dev/null'), 10, 'a pipe gets a patch')

    (new / 'edited').write_text('changed\n')
    (new / 'deleted').unlink()
    (new / 'added').write_text('added\n')
    (new / 'moved').rename(new / 'other')
    eq(outline(d.mnt), ['/old renamed to /new', 'diff a/new/added b/new/added',
                        'diff a/old/edited b/new/edited', '/old/moved renamed to /new/other',
                        'diff a/old/deleted b/old/deleted'])
    eq('-edited\n+changed\n' in shown(d, 'diff', new, '--from', before, NO_COLOR=1), True)

    shutil.copytree(new, d.mnt / 'next')
    (d.mnt / 'next/same').write_text('next\n')
    before = position(d.status())
    new.rename(old)
    (d.mnt / 'next').rename(new)
    eq(outline(new, before), ['diff a/new/same b/new/same'], 'it took the place of another')


@test
def added_and_removed_files_start_no_process(t):
    d = t.daemon()
    page, rng = os.sysconf('SC_PAGESIZE'), random.Random(1)
    contents = [b'a', b'\n', b'a\n', b'a\nb', b'\n\n', b'a\r\n', b'\0', b'\xff\n',
                *(b'x' * n + b'\0\n' for n in (page - 1, page, 20 * page)),
                *(bytes(rng.choices(b'ab\n\\-+ ', k=rng.randrange(1, 40))) for _ in range(20))]
    (d.mnt / 'old').mkdir()
    for i, content in enumerate(contents):
        (d.mnt / f'old/{i:02}').write_bytes(content)
    (d.mnt / 'old').rename(d.mnt / 'new')
    wanted, real = b'', shutil.which('diff')
    env = {**os.environ, 'LANGUAGE': '', 'LC_ALL': 'C',
           'PATH': program(t, 'diff', f'echo >>{t.dir}/started; exec {real} "$@"')}
    for side, name in ('b', 'new'), ('a', 'old'):
        for i in range(len(contents)):
            with open(os.memfd_create('content'), 'wb') as f:
                f.write(contents[i])
                f.flush()
                pair = [('/dev/null', '/dev/null'), (f'{side}/{name}/{i:02}', '/dev/stdin')]
                (a, from_a), (b, from_b) = pair if side == 'b' else reversed(pair)
                wanted += subprocess.run([real, '-u', '--label', a, '--label', b, from_a, from_b],
                                         stdin=f, stdout=subprocess.PIPE, env=env).stdout

    def diff():
        return subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'diff', d.mnt], env=env,
                              capture_output=True, check=True).stdout
    eq(re.sub(rb'(?m)^(diff|new|deleted) .*\n', b'', diff()), wanted)
    eq((t.dir / 'started').exists(), False)
    (d.mnt / 'new/00').write_text('b')
    diff()
    eq((t.dir / 'started').read_text(), '\n')
