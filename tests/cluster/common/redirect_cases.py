"""`generator >file`: what readers and watchers on other nodes see."""
import os
import signal
import time

from harness import eq, test
from open_files import Process, Python, counter
from watching import Watcher, all_told, fresh

# The generator stops here until the test lets it go on. The commands are children that write
# nothing to the file, and close their copies of its descriptor.
PAUSE = '(echo paused >&9); (read _); /bin/true'


def shell(c, program, script):
    return Process(c, 1, program, '-c', 'exec 9>&1; ' + script)


def closes(c, watcher, d):
    """Waits until all earlier changes were told, and counts the IN_CLOSE_WRITE events."""
    mark = f'mark-{time.monotonic_ns()}'
    os.mkdir(d / mark)
    watcher.wait_for('CREATE', mark)
    return sum('CLOSE_WRITE' in e[1] for e in watcher.take())


def expect_one_close(c, watcher, d, name):
    watcher.wait_for('CLOSE_WRITE', name)
    all_told(c, 2)
    eq(closes(c, watcher, d), 1, 'IN_CLOSE_WRITE events')


def outlast_gather_time(c, directory):
    """Returns when the timer of node 1 has sent bytes that were written after this call began."""
    name = f'{directory}/../clock-{time.monotonic_ns()}'
    with open(c.mnt(1) / name, 'wb', buffering=0) as f:
        f.write(b'tick')
        c.wait(lambda: c.read(3, name) == 'tick', 20, 'gather_time passes')


@test(timeout=120)
def a_slow_generator_is_one_change(c):
    directory, d = fresh(c, 'slow')
    conf = f'{directory}/conf'
    script = c.dir / 'regenerate'  # its process is not named after the shell
    script.write_text(f'#!/bin/sh\nexec 9>&1; {{ {PAUSE}; echo new; }} >/mnt/{conf}\n')
    script.chmod(0o755)
    external = f'exec 9>&1; sh -c "{PAUSE}; echo new" >/mnt/{conf}; true'
    group = f'exec 9>&1; {{ {PAUSE}; echo new; }} >/mnt/{conf}'
    commands = [[sh, '-c', text] for sh in ('bash', 'dash') for text in (external, group)]
    with Watcher(c, 2, directory) as w:
        for argv in [*commands, [script], ['busybox', 'sh', '-c', group]]:
            c.write(1, conf, 'old\n')
            expect_one_close(c, w, d, 'conf')
            with Process(c, 1, *argv) as p:
                eq(p.hear(), 'paused')
                outlast_gather_time(c, directory)
                eq((c.read(1, conf), c.read(2, conf)), ('', 'old\n'), str(argv))
                before = counter(c, 1, 'operations')
                p.say()
            eq(c.read(2, conf), 'new\n', str(argv))
            eq(counter(c, 1, 'operations') - before, 1, 'operations')
            expect_one_close(c, w, d, 'conf')


@test(timeout=120)
def only_the_last_close_is_told(c):
    """Each child's close publishes its bytes. The last close has nothing left to send."""
    directory, d = fresh(c, 'parts')
    path = f'/mnt/{directory}/conf'
    steps = f'/bin/echo a; {PAUSE}; /bin/echo b; {PAUSE}'
    cases = [(None, f'{{ {steps}; }} >{path}', ''),
             ('old\n', f'{{ {steps}; }} >{path}', ''),
             ('old\n', f'{{ {steps}; }} >>{path}', 'old\n'),
             ('old\n', f'exec 3>{path}; echo a >&3; {PAUSE}; echo b >&3; {PAUSE}', '')]
    with Watcher(c, 2, directory) as w:
        for program in 'bash', 'dash':
            for old, script, kept in cases:
                (d / 'conf').unlink(missing_ok=True)
                if old:
                    (d / 'conf').write_text(old)
                    w.wait_for('CLOSE_WRITE', 'conf')
                closes(c, w, d)
                with shell(c, program, script) as p:
                    for content in 'a\n', 'a\nb\n':
                        eq(p.hear(), 'paused')
                        eq(c.read(2, f'{directory}/conf'), kept + content, script)
                        w.wait_for('MODIFY', 'conf')
                        eq(closes(c, w, d), 0, f'early IN_CLOSE_WRITE of {program}: {script}')
                        p.say()
                expect_one_close(c, w, d, 'conf')


@test(timeout=60)
def a_killed_writer_closes(c):
    directory, d = fresh(c, 'killed')
    conf = f'{directory}/conf'
    c.write(1, conf, 'old\n')
    with Watcher(c, 2, directory) as w:
        for first, left in ('echo a', 'a\n'), (':', ''):
            with shell(c, 'bash', f'{{ {first}; (echo paused >&9); read _; }} >/mnt/{conf}') as p:
                eq(p.hear(), 'paused')
                outlast_gather_time(c, directory)
                eq(closes(c, w, d), 0, 'early IN_CLOSE_WRITE')
                os.kill(p.pid(), signal.SIGKILL)
            expect_one_close(c, w, d, 'conf')
            eq(c.read(2, conf), left)


@test(timeout=60)
def emptying_is_visible_on_return(c):
    directory, d = fresh(c, 'empty')
    conf = f'{directory}/conf'
    for program in 'bash', 'dash':
        for command in ':', '', '/bin/true':
            loop = f'while read _; do {command} >/mnt/{conf}; echo done; done'
            with shell(c, program, loop) as p:
                for _ in range(10):
                    c.write(1, conf, 'old')
                    eq(c.read(2, conf), 'old')
                    p.say()
                    eq((p.hear(), c.read(2, conf)), ('done', ''), loop)
    for _ in range(50):  # any other program's first close
        c.write(1, conf, 'old')
        c.write(1, conf, '')
        eq(c.read(2, conf), '')
    c.write(1, conf, 'old')
    with shell(c, 'bash', f'exec 3>/mnt/{conf}; exec 3>&-; read _'):
        c.wait(lambda: c.read(2, conf) == '', 10, 'the release sends the truncation')


@test(timeout=60)
def a_held_truncation_yields_to_a_later_write(c):
    directory, d = fresh(c, 'yield')
    conf = f'{directory}/conf'
    for mode, text, shown in (('w', 'other node\n', 'other node\n'), ('w', 'old\n', 'old\n'),
                              ('a', 'more\n', 'old\nmore\n')):
        for output, result in ('true', shown), ('echo x', 'x\n'):
            c.write(1, conf, 'old\n')
            with shell(c, 'bash', f'{{ {PAUSE}; {output}; }} >/mnt/{conf}') as p:
                eq(p.hear(), 'paused')
                with open(c.mnt(2) / conf, mode) as f:
                    f.write(text)
                eq([c.read(n, conf) for n in (1, 2, 3)], [shown] * 3)
                p.say()
            c.coterie(1, 'sync')
            eq([c.read(n, conf) for n in (2, 3)], [result] * 2, f'{mode} {text!r}, {output}')
            c.wait(lambda: c.read(1, conf) == result, 10, 'the writer shows it too')


@test(timeout=90)
def a_dead_node_closes(c):
    directory, d = fresh(c, 'dead')
    with Watcher(c, 2, directory) as w, Python(c, 3) as p:
        p.do(f'fd = os.open("/mnt/{directory}/log", os.O_WRONLY | os.O_CREAT)',
             'os.write(fd, b"a")', 'os.fsync(fd)')
        w.wait_for('MODIFY', 'log')
        eq(closes(c, w, d), 0, 'early IN_CLOSE_WRITE')
        c.script('kill', 3, 'daemon')
        expect_one_close(c, w, d, 'log')
    c.script('start', 3, 'daemon')


@test(timeout=90)
def an_open_file_does_not_outlast_the_mount(c):
    """The herald keeps it open for the writer, which must not keep the daemon running."""
    directory, d = fresh(c, 'unmount')
    with open(d / 'log', 'wb', buffering=0) as log:
        with Watcher(c, 3, directory) as w:
            log.write(b'a')
            w.wait_for('MODIFY', 'log')
        c.inside(3, 'umount', '--lazy', '/mnt')
        c.wait(lambda: c.script('pid', 3, 'daemon', check=False).stdout == '', 30, 'node 3 stops')
    c.script('start', 3, 'daemon')
