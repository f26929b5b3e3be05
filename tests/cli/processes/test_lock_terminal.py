"""`coterie lock` beside flock(1), typed into an interactive bash on a pseudo-terminal."""
import os
import shlex
import subprocess

from daemon import BIN, process_state, wait_until
from harness import eq, group_options, test
from terminals import Terminal

group_options(__name__, labels=['asan'])

# `job NAME` writes its pid to NAME, and runs until the pipe `gate` has a line.
SCRIPTS = {
    'job': 'echo $$ >${1:-pid}; read x <>gate',
    'ask': 'echo $$ >pid; read x </dev/tty; echo $x >>log',
    'wrapper': '"$@"; :',
    'restarter': 'trap \'$* ./job daemon >/dev/null 2>&1 & exit 130\' INT; ./job',
    # It logs a signal, then cleans up until the gate opens. A second signal would end it.
    'slow': 'trap "trap - INT TERM; echo caught >>log; ./job && echo saved >>log; exit" INT TERM\n'
            './job',
}
CTRL_C, CTRL_Z = 'key \x03', 'key \x1a'
ENDED = 'state pid None', 'free'
SAVES = 'log caught', 'renewed', 'held', 'open', 'log caught saved', 'free'
SITUATIONS = {
    'Ctrl-C ends the script': ('bash -c "$L ./job; echo next >>log"', CTRL_C, *ENDED, 'status 130'),
    'also with a pipe': ('bash -c ": | $L ./job; echo next >>log"', CTRL_C, *ENDED, 'status 130'),
    'also at a prompt': ('bash -c ": | $L ./ask; echo next >>log"', CTRL_C, *ENDED, 'status 130'),
    'status 130 is no Ctrl-C': ('bash -c "$L sh -c \'./job; exit 130\'; :"', 'open', 'status 0'),
    'Ctrl-C arrives once': ('$L ./wrapper ./slow', CTRL_C, *SAVES),
    'kill %1 arrives once': ('$L ./slow &', 'type kill %1', *SAVES),
    'also without input': ('$L ./wrapper ./slow </dev/null &', 'type kill %1', *SAVES),
    'kill -9 %1': ('$L ./wrapper ./job &', 'type kill -9 %1', *ENDED),
    'a closed terminal': ('$L ./wrapper ./job', 'close', *ENDED),
    'as with ssh -t': ('exec $L bash -c "trap : HUP; ./job; :"', 'close', *ENDED),
    'with a paused job': ('$L ./job', CTRL_Z, 'state pid T', 'type kill -9 $$', *ENDED),
    'under nohup': ('nohup $L ./job', 'close', 'renewed', 'state pid S', 'open', *ENDED),
    'Ctrl-Z and fg': (': | $L ./job', CTRL_Z, 'state pid T', 'renewed', 'held', 'type fg',
                      'state pid S', 'open', 'status 0', 'free'),
    'Ctrl-Z misses the job': ('$L timeout 1h ./job', CTRL_Z, 'status 148', 'renewed', 'held',
                              'state pid S', 'open', 'type fg', *ENDED),
    # `fg` sends SIGCONT only to a job that the shell has seen stop.
    'so does SIGSTOP': ('$L timeout 1h ./job &', 'type kill -STOP %1; wait %1', 'status 147',
                        'renewed', 'held', 'open', 'type fg', *ENDED),
    'Ctrl-Z without a shell': ('exec $L ./ask', CTRL_Z, 'type word', 'log word', *ENDED),
    'a prompt in the background': ('$L ./ask </dev/null & wait %1', 'state pid T', 'type fg',
                                   'state pid S', 'type word', 'log word', *ENDED),
    'a daemon by setsid': ('$L ./restarter setsid', CTRL_C, 'status 130', 'state daemon S'),
    'a daemon by nohup': ('$L ./restarter nohup', CTRL_C, 'status 130', 'state daemon S'),
}


class Shell:
    """Each public method is a step of the table."""

    def __init__(self, directory, program, daemon):
        self.dir, self.program, self.daemon = directory, program, daemon
        directory.mkdir()
        os.mkfifo(directory / 'gate')
        self.gate = os.open(directory / 'gate', os.O_RDWR)
        for name, text in SCRIPTS.items():
            (directory / name).write_text(f'#!/bin/sh\n{text}\n')
            (directory / name).chmod(0o755)
        self.terminal = Terminal()
        self.terminal.start(['env', '--default-signal', '-C', directory, 'HISTFILE=/dev/null',
                             f'L={program}', 'bash', '--norc', '--noediting', '-i'],
                            controlling=True)

    def _words(self, name):
        path = self.dir / name
        return path.read_text().split() if path.exists() else []

    def _try(self):
        return subprocess.run([*self.program.split(), 'true'], cwd=self.dir,
                              capture_output=True).returncode

    def key(self, text):
        self.terminal.type(text)

    def type(self, *words):
        self.key(' '.join(words) + '\n')

    def open(self):
        os.write(self.gate, b'\n')

    def close(self):
        self.terminal.close()

    def state(self, name, states):
        wait_until(lambda: any(str(process_state(int(pid))) in states for pid in self._words(name)),
                   60, f'the state {states}')

    def log(self, *words):
        wait_until(lambda: self._words('log') == list(words), 60, f'the log {words}')

    def status(self, number):
        self.type('echo $? >>log')
        self.log(number)

    def held(self):
        eq(self._try(), 1)

    def free(self):
        wait_until(lambda: self._try() == 0, 60, 'the release')

    def renewed(self):
        if self.daemon:
            before = self.daemon.status()['sequence']
            wait_until(lambda: self.daemon.status()['sequence'] > before, 60, 'a renewal')

    def end(self):
        os.write(self.gate, b'\n' * 9)
        self.terminal.close()
        self.terminal.process.kill()
        self.terminal.process.wait()
        for pid in self._words('daemon'):
            wait_until(lambda pid=pid: not process_state(int(pid)), 60, 'the end of the daemon')
        os.close(self.gate)


def write_lock(t, d):
    lock = t.dir / 'lock'
    command = shlex.join([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'lock', '--ttl=6s'])
    lock.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    lock.chmod(0o755)


def play(shell, name, line, *steps):
    try:
        for step in f'type {line}', 'state pid ST', *steps:
            verb, *words = step.split(' ')
            getattr(shell, verb)(*words)
    except AssertionError as e:
        raise AssertionError(f'{name}, with {shell.program}: {e}') from e
    finally:
        shell.end()


@test
def lock_behaves_as_flock_does(t):
    d = t.daemon()
    write_lock(t, d)
    for number, (name, steps) in enumerate(SITUATIONS.items()):
        play(Shell(t.dir / f'flock{number}', 'flock -n file', None), name, *steps)
        play(Shell(t.dir / f'lock{number}', '../lock a --', d), name, *steps)


@test
def ctrl_c_also_ends_what_the_terminal_misses(t):
    """flock(1) leaves these jobs running. Here, they would run on without the lease."""
    d = t.daemon()
    write_lock(t, d)
    for number, command in enumerate(('timeout 1h ./job', 'sh -c "./job & wait"')):
        play(Shell(t.dir / str(number), '../lock a --', d), command,
             f'$L {command}', CTRL_C, 'status 130', *ENDED)
