"""One run of diff(1) compares many files, and the output is that of a run for each."""
import os
import random
import shutil
import signal
import subprocess

from daemon import BIN, wait_until
from harness import eq, test

LINES = [b'a\n', b'b\n', b'\n', b'-- x\n', b'++ y\n', b'diff -u a b\n', b'@@ -1 +1 @@\n', b'\r\n',
         b'\\ z\n', b'\xff\x1b[0m\n', b'Binary files a and b differ\n']
NAMES = ['plain', 'with space', 'new\nline', 'quo"te', 'back\\slash', '-dash', 'tab\t', '\udcff']


def content(rng):
    text = b''.join(rng.choices(LINES, k=rng.choice([0, 1, 5, 40])))
    return rng.choice([text, text, text[:-1], text + b'\0', b'line\n' * 1000 + b'\0' + text])


def position(d):
    return '{epoch}.{sequence}'.format(**d.status())


def rewrite(d, count):
    """Returns the position before the second contents."""
    rng = random.Random(1)
    for _ in range(2):
        before = position(d)
        for n in range(count):
            (d.mnt / f'{n}{NAMES[n % len(NAMES)]}').write_bytes(content(rng))
    return before


def with_diff(t, lines):
    """An environment in which diff(1) runs these commands first."""
    (t.dir / 'bin').mkdir(exist_ok=True)
    (t.dir / 'bin/diff').write_text(f'#!/bin/sh\n{lines}\nexec {shutil.which("diff")} "$@"\n')
    (t.dir / 'bin/diff').chmod(0o755)
    return dict(os.environ, PATH=f'{t.dir}/bin:{os.environ["PATH"]}')


def run(t, d, *words, batches=True, prefix=()):
    """Returns the output and the number of runs of diff(1)."""
    runs = t.dir / 'runs'
    runs.write_text('')
    refuse = '' if batches else '[ "$2" = --label ] || exit 2'
    done = subprocess.run([*prefix, BIN / 'coterie', '--run-dir', d.run_dir, *words], check=True,
                          env=with_diff(t, f'echo >>"{runs}"\n{refuse}'), stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    return done.stdout, len(runs.read_text())


@test
def many_files_take_few_runs(t):
    d = t.daemon()
    words = ['diff', d.mnt, '--from', rewrite(d, 300)]
    for variant in words, [*words, '--color=always']:
        singly, runs = run(t, d, *variant, batches=False)
        assert runs > 150 and b' differ' in singly and b'No newline' in singly, runs
        eq(run(t, d, *variant), (singly, 3))
    output, runs = run(t, d, *variant, prefix=['prlimit', '--nofile=40'])
    assert output == singly and runs <= 9, runs


@test
def changes_of_one_file_share_runs(t):
    d = t.daemon()
    for n in range(40):
        subprocess.run(['setsid', '-w', BIN / 'coterie', '--run-dir', d.run_dir, 'put',
                        d.mnt / f'f{n % 4}'], input=b'%d\n' % n, check=True)
    singly, runs = run(t, d, 'changes', '-p', batches=False)
    assert runs >= 36, runs
    eq(run(t, d, 'changes', '-p'), (singly, 2))


def bytes_received(t, d, *words):
    output, _ = run(t, d, *words, prefix=['strace', '-qq', '-yy', '-o', t.dir / 'calls', '-e',
                                          'trace=read,recvfrom,recvmsg'])
    lines = (t.dir / 'calls').read_text().splitlines()
    return output, sum(int(line.split()[-1]) for line in lines
                       if '<UNIX' in line and line.split()[-1].isdigit())


@test(programs=['strace'])
def each_change_fetches_only_its_own_paths(t):
    d = t.daemon()
    sizes = []
    for count in 10, 80:
        top = d.mnt / str(count)
        (top / 'sub').mkdir(parents=True)
        for n in range(count):
            subprocess.run(['setsid', '-w', 'sh', '-c', f'echo a >{n}; echo b >sub/{n}'], cwd=top,
                           check=True)
            if n == count // 2:
                d.sync(checkpoint=True)
        subprocess.run(['setsid', '-w', 'sh', '-c', 'mv sub sub.old'], cwd=top, check=True)
        output, size = bytes_received(t, d, 'changes', top, '-p')
        eq([output.count(line) for line in (b'\n+a\n', b'\n+b\n', b'\n-b\n')],
           [count, 2 * count, count])
        sizes.append(size)
    assert 0 < sizes[1] <= 10 * sizes[0], sizes


@test
def no_content_is_left_or_open_to_others(t):
    d = t.daemon()
    before = rewrite(d, 10)
    told = t.dir / 'told'
    env = with_diff(t, f'echo "$2" >"{told}.new"; mv "{told}.new" "{told}"; sleep 600')
    command = subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, 'diff', d.mnt, '--from',
                                before], env=env, stdout=subprocess.DEVNULL, start_new_session=True)
    try:
        wait_until(told.exists, 60, 'diff(1) runs')
        file = told.read_text().strip() + '0'
        assert os.readlink(file).startswith('/memfd:')
        other = subprocess.run(['setpriv', '--reuid=4242', '--regid=4242', '--clear-groups', 'cat',
                                file], capture_output=True, check=False)
        eq((other.returncode, other.stdout), (1, b''))
    finally:
        os.killpg(command.pid, signal.SIGKILL)
        command.wait()
    eq(os.path.lexists(file), False)
