"""coterie lock: one command at a time under a lease; what becomes of it when somebody dies."""
import json
import os
import signal
import subprocess
import time
from pathlib import Path

from daemon import BIN, process_state, wait_until
from harness import at_most, eq, group_options, test
from terminals import Terminal
from versions import undo_last

group_options(__name__, tier='quick', labels=['asan'])


class Lock:
    """`coterie lock` in the background."""

    def __init__(self, d, *argv, **kw):
        self.p = subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'lock', *map(str, argv)], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **kw)

    def line(self):
        return self.p.stdout.readline().strip()

    def end(self, seconds=100):
        out, self.err = self.p.communicate(timeout=seconds)
        self.out = out.strip()
        return self.p.returncode


def run(d, *argv):
    done = d.coterie('lock', *argv, check=False)
    return done.returncode, done.stdout.strip(), done.stderr.strip()


def leases(d):
    return [(x['lease'], x['state']) for x in json.loads(d.coterie('locks', '--json').stdout) if x['kind'] == 'lease']


@test
def a_command(t):
    d = t.daemon()
    code, out, err = run(d, 'a', '--', 'sh', '-c', 'echo $COTERIE_LOCK_NAME $COTERIE_LOCK_TOKEN; exit 7')
    name, first = out.split()
    eq((code, name, err), (7, 'a', ''))
    eq(leases(d), [])
    second = int(run(d, '--ttl', '5s', 'a', '--', 'sh', '-c', 'echo $COTERIE_LOCK_TOKEN')[1])
    eq(second > int(first), True, 'tokens grow')
    eq(run(d, 'a', '--', 'sh', '-c', 'kill -9 $$')[0], 137)
    eq(run(d, 'a', '--', 'echo', '--help', '--json', '--')[:2], (0, '--help --json --'))
    code, _, err = run(d, 'a', '--', '/no/such/command')
    eq((code, err), (127, 'coterie lock: "/no/such/command": No such file or directory'))
    eq(leases(d), [])


@test
def refused_at_once(t):
    d = t.daemon()
    b = Lock(d, 'deploy', '--', 'sh', '-c', 'echo in; exec sleep 1000')
    eq(b.line(), 'in')
    code, out, err = run(d, 'deploy', '--', 'true')
    eq((code, out), (1, ''))
    eq(err.startswith('coterie lock: "deploy" is held by process %d ("sh") on node ' % b.p.pid), True, err)
    eq('since 20' in err, True, err)
    eq(run(d, 'other', '--', 'true')[0], 0)
    began = time.monotonic()
    code, _, err = run(d, 'deploy', '--wait=300ms', '--', 'true')
    eq((code, 'is after 300 ms still held by process %d' % b.p.pid in err), (1, True), err)
    eq(time.monotonic() - began >= 0.3, True)
    eq(leases(d), [('deploy', 'held')], 'who lost patience does not wait any more')
    b.p.send_signal(signal.SIGTERM)
    eq(b.end(), 128 + signal.SIGTERM, 'signals reach the command')
    eq(leases(d), [])


@test
def sigterm_ends_a_paused_command(t):
    d = t.daemon()
    b = Lock(d, 'a', '--', 'sh', '-c', 'trap "exit 7" TERM; echo $$; kill -STOP $$; echo resumed')
    command = int(b.line())
    wait_until(lambda: process_state(command) == 'T', 100, 'the pause')
    b.p.terminate()
    eq((b.end(), b.out, leases(d)), (7, '', []))


@test
def the_token_is_on_disk(t):
    d = t.daemon(options=['--commit-interval=1h'])
    token = int(run(d, 'a', '--ttl=1h', '--', 'printenv', 'COTERIE_LOCK_TOKEN')[1])
    eq(d.status()['store']['flushed_sequence'] >= token, True)


@test
def the_release_of_a_long_lease_is_flushed(t):
    d = t.daemon(options=['--commit-interval=1h'])
    eq(run(d, 'a', '--ttl=1h', '--', 'true')[0], 0)
    released = d.status()['sequence']
    wait_until(lambda: d.status()['store']['flushed_sequence'] >= released, 30, 'the flush')


@test
def a_waiter_gets_its_full_time_only_when_it_runs(t):
    """A request in the queue is granted as it stands, also to a node that has just died."""
    d = t.daemon()

    def times():
        return [x['ttl_ms'] for x in json.loads(d.coterie('locks', '--json').stdout)]
    argv = 'a', '--ttl=1h', '--wait', '--', 'sh', '-c', 'echo in; exec sleep 1000'
    a = Lock(d, *argv)
    eq(a.line(), 'in')
    b = Lock(d, *argv)
    wait_until(lambda: len(leases(d)) == 2, 100, 'it waits')
    eq(times(), [3600_000, 30_000])
    d.coterie('restart')
    a.p.terminate()
    eq((a.end(), b.line(), times()), (143, 'in', [3600_000]))
    b.p.terminate()
    eq((b.end(), leases(d)), (143, []))


@test
def tokens_grow_across_restores(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('saved')
    d.coterie('lock', 'a', '--ttl=1h', '--', BIN / 'coterie', '--run-dir', d.run_dir, 'backup', t.dir / 'backup')
    token = 'lock', 'b', '--', 'printenv', 'COTERIE_LOCK_TOKEN'
    for name in 'first.db', 'second.db', 'founder.db':
        before = max(int(d.coterie(*token).stdout) for _ in range(3))
        d.stop()
        d.db = t.dir / name
        d.coterie('restore', t.dir / 'backup', '--db', d.db)
        if name == 'founder.db':
            d.coterie('cluster', 'init', '--db', d.db)
        d.start()
        eq((before < int(d.coterie(*token).stdout) < 2**53, leases(d)), (True, []))
        (d.mnt / 'file').write_text('changed')
        undo_last(d.coterie, d.mnt / 'file')
        eq((d.mnt / 'file').read_text(), 'saved')
    d.stop()
    eq(d.check().returncode, 0)


@test
def tokens_grow_after_each_kind_of_restore(t):
    d = t.daemon()
    token = 'lock', 'a', '--', 'printenv', 'COTERIE_LOCK_TOKEN'
    d.coterie('backup', t.dir / 'empty')
    (d.mnt / 'file').write_text('saved')
    d.coterie('backup', t.dir / 'backup')
    d.coterie('repo', 'init', t.dir / 'repo')
    d.coterie('repo', 'backup', t.dir / 'repo')
    for i, words in enumerate((('restore', t.dir / 'empty'), ('restore', t.dir / 'backup'),
                               ('repo', 'restore', t.dir / 'repo', 'latest'))):
        before = int(d.coterie(*token).stdout)
        d.stop()
        d.db = t.dir / f'{i}.db'
        eq(d.coterie(*words, '--db', d.db).stderr, '')
        for _ in range(2):  # a start without a change leaves the tree as the backup has it
            d.start()
            at_most(d.status()['sequence'], 10, 'the sequence')
            d.stop()
        d.start()
        first = int(d.coterie(*token).stdout)
        eq(first > before, True, words)
        (d.mnt / 'new').touch()
        eq('offline' in d.coterie('history').stdout, False, words)
        undo_last(d.coterie, d.mnt / 'new')
        d.stop()
        d.start()
        eq(0 < int(d.coterie(*token).stdout) - first < 10, True, 'only the first start leaps')


@test
def the_cron_recipe_flushes_its_record(t):
    d = t.daemon(options=['--commit-interval=1h'])
    page = (Path(__file__).parents[2] / 'docs/guide/recipes.md').read_text()
    script = t.dir / 'once'
    script.write_text(page.split("once <<'END'\n")[1].split('END\n')[0].replace('/etc/cluster.d', str(d.mnt))
                      .replace('coterie ', f'"{BIN}/coterie" --run-dir "{d.run_dir}" '))
    script.chmod(0o755)
    subprocess.run([script, 'job', 'monday', 'true'], check=True)
    recorded = json.loads(d.coterie('history', '--json', d.mnt / 'once/job').stdout)['versions'][-1]['position']
    eq(d.status()['store']['flushed_sequence'] >= int(recorded.split('.')[1]), True)


@test
def a_standby_outlasts_its_daemon(t):
    d = t.daemon()
    a = Lock(d, 'a', '--ttl=1h', '--', 'sh', '-c', 'echo in; exec sleep 1000')
    eq(a.line(), 'in')
    standby = Lock(d, 'a', '--ttl=1h', '--wait=1h', '--', 'echo', 'mine')
    wait_until(lambda: len(leases(d)) == 2, 100, 'it waits')
    d.stop()
    eq((a.end(), run(d, 'a', '--wait=1h', '--', 'true')[0]), (1, 3))
    d.db = t.dir / 'new.db'  # in which the lease is free
    d.start()
    eq((standby.end(), standby.out, standby.err.count('still waiting')), (0, 'mine', 1))


@test
def only_a_normal_end_leaves_processes_behind(t):
    d = t.daemon()
    detach = 'setsid -f sh -c "$0 echo \\$\\$; exec sleep 1000 >&- 2>&-"; '
    pid = int(run(d, 'a', '--ttl=1h', '--', 'sh', '-c', detach, '')[1])
    eq((bool(process_state(pid)), leases(d)), (True, []))
    os.kill(pid, signal.SIGKILL)
    for trap, end, code in (('', lambda: a.p.terminate(), 143), ('trap "" TERM;', d.kill, 1)):
        a = Lock(d, 'a', '--ttl=1h', '--', 'sh', '-c', detach.replace('-f', '-fw') + ':', trap)
        pid = int(a.line())
        end()
        eq(a.end(), code)
        wait_until(lambda: process_state(pid) is None, 30, 'the end of the process in another session')


@test
def a_signal_that_ends_a_wrapper_ends_its_job(t):
    d = t.daemon()
    for number, prefix in (signal.SIGUSR1, ''), (signal.SIGUSR2, 'setsid '):
        a = Lock(d, 'a', '--ttl=1h', '--', 'sh', '-c', prefix + 'sh -c "$0"; :', 'trap "" USR1 USR2; echo $$; exec sleep 100 >&- 2>&-')
        pid = int(a.line())
        a.p.send_signal(number)
        eq((a.end(), process_state(pid)), (128 + number, None))


@test
def a_daemon_that_the_command_has_started_is_spared(t):
    d = t.daemon()
    script = 'echo $(setsid -f sh -c "echo \\$\\$; exec sleep 1000 >&- 2>&-"); exec sleep 1000'
    for end, code in ((lambda: a.p.terminate(), 143), (lambda: a.p.send_signal(signal.SIGUSR1), 138),
                      (lambda: a.p.kill(), -9), (d.kill, 1)):
        a = Lock(d, f'a{code}', '--ttl=1h', '--', 'sh', '-c', script)
        pid = int(a.line())
        end()
        eq((a.end(), process_state(pid) in (None, 'Z')), (code, False))
        os.kill(pid, signal.SIGKILL)


@test
def a_daemon_that_the_clean_up_starts_is_spared(t):
    d = t.daemon()
    for prefix in 'setsid', 'nohup', '':
        a = Lock(d, 'a', '--', 'sh', '-c', 'trap \'$0 sleep 1000 >/dev/null 2>&1 & echo $!; exit 3\' TERM; sh -c "echo in; exec sleep 1000"', prefix)
        eq(a.line(), 'in')
        a.p.terminate()
        eq((a.end(), bool(process_state(int(a.out))), leases(d)), (3, True, []), prefix)
        os.kill(int(a.out), signal.SIGKILL)


@test(tier='full')
def a_slow_shutdown_keeps_the_lease(t):
    d = t.daemon()
    a = Lock(d, 'a', '--ttl=9s', '--', 'sh', '-c', 'sh -c "$0" "$@"; :',
             'trap \'sleep 12 && "$0" "$@"; exit\' TERM; sh -c "echo in; exec sleep 1000"', BIN / 'coterie', '--run-dir', d.run_dir, 'locks', '--json')
    eq(a.line(), 'in')
    a.p.terminate()
    eq((a.end(), [x['state'] for x in json.loads(a.out)], leases(d)), (143, ['held'], []))


@test
def children_of_the_caller_are_spared(t):
    d = t.daemon()
    with subprocess.Popen(['sh', '-c', 'sleep 1000 & exec "$@" "echo $!; exec sleep 1000"', 'sh', BIN / 'coterie', '--run-dir', d.run_dir,
                           'lock', 'a', '--ttl=1h', '--', 'sh', '-c'], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as p:
        pid = int(p.stdout.readline())
        p.terminate()
    eq((p.returncode, bool(process_state(pid))), (143, True))
    os.kill(pid, signal.SIGKILL)


@test
def in_turn(t):
    d = t.daemon()
    out = d.base / 'out'
    all_of_them = [Lock(d, 'a', '--wait=100s', '--', 'sh', '-c', 'mkdir %s.in && sleep 0.01 && echo $COTERIE_LOCK_TOKEN >> %s && rmdir %s.in' % (out, out, out))
                   for _ in range(12)]
    eq([x.end() for x in all_of_them], [0] * 12)
    tokens = [int(x) for x in out.read_text().split()]
    eq(tokens, sorted(set(tokens)))
    eq(len(tokens), 12)
    eq(leases(d), [])


@test
def kept_for_longer_than_its_time(t):
    d = t.daemon()
    enough = d.base / 'enough'
    a = Lock(d, 'a', '--ttl=5s', '--', 'sh', '-c', 'echo in; until [ -e "$0" ]; do sleep 0.1; done; echo out', enough)
    eq(a.line(), 'in')
    time.sleep(7)
    eq(run(d, 'a', '--', 'true')[0], 1)
    enough.touch()
    eq((a.end(), a.out, a.err), (0, 'out', ''))


@test
def its_client_is_killed(t):
    """The command goes with it, and then the lease, long before its time is over."""
    d = t.daemon()
    a = Lock(d, 'a', '--ttl=1h', '--', 'sh', '-c', 'echo $$; exec sleep 1000')
    pid = int(a.line())
    waiting = Lock(d, 'a', '--wait', '--', 'true')
    impatient = Lock(d, 'a', '--wait', '--', 'true')
    wait_until(lambda: len(leases(d)) == 3, 100, 'two wait')
    impatient.p.kill()
    impatient.end()
    wait_until(lambda: len(leases(d)) == 2, 100, 'one waits')
    a.p.kill()
    eq(waiting.end(), 0)
    eq(process_state(pid), None, 'the command has ended')
    wait_until(lambda: leases(d) == [], 100, 'nobody holds it')
    a.end()


@test
def no_grandchild_outlives_a_killed_client(t):
    d = t.daemon()
    for prefix, victim in ('setsid', 'client'), ('setsid', 'group'), ('timeout 1000', 'parent'):
        a = Lock(d, 'a', '--ttl=1h', '--', 'sh', '-c', f'echo $PPID; {prefix} sh -c "$0"; :',
                 'trap "" TERM; echo $$; exec sleep 100 >&- 2>&-', start_new_session=True)
        parent, pid = int(a.line()), int(a.line())
        os.kill({'client': a.p.pid, 'group': -a.p.pid, 'parent': parent}[victim], signal.SIGKILL)
        eq((a.end(), a.err), (-signal.SIGKILL, ''))
        eq((run(d, 'a', '--wait=30s', '--', 'true')[0], process_state(pid)), (0, None), victim)


@test
def a_command_that_changed_its_user_dies_with_the_client(t):
    d = t.daemon()
    a = Lock(d, 'a', '--ttl=1h', '--', 'setpriv', '--reuid=65534', 'sh', '-c', 'echo $$; exec sleep 1000')
    pid = int(a.line())
    a.p.kill()
    wait_until(lambda: process_state(pid) is None, 100, 'the end of the command')
    eq((a.end(), run(d, 'a', '--wait=100s', '--', 'true')[0]), (-signal.SIGKILL, 0))


@test
def its_daemon_is_killed(t):
    """The command is ended; the lease outlives the daemon by its time."""
    d = t.daemon()
    a = Lock(d, 'a', '--ttl=5s', '--', 'sh', '-c', 'trap "" TERM; echo $$; while :; do sleep 0.05; done')
    pid = int(a.line())
    d.kill()
    eq(a.end(), 1)
    eq((a.err.strip(), process_state(pid)), ('coterie lock: "a" was lost: the daemon exited; the command was terminated', None))
    d.start()
    code, _, err = run(d, 'a', '--', 'true')
    if code:  # its time may be over by now
        eq('"a" is held by process %d ("sh")' % a.p.pid in err, True, err)
    eq(run(d, 'a', '--wait=100s', '--', 'true')[0], 0)
    d.stop()
    eq(run(d, 'a', '--', 'true')[0], 3)


@test
def its_daemon_hangs(t):
    """A daemon that says nothing: the command is ended before the time is over."""
    d = t.daemon()
    a = Lock(d, 'a', '--ttl=5s', '--', 'sh', '-c', 'echo in; exec sleep 1000')
    eq(a.line(), 'in')
    d.freeze()
    try:
        eq(a.end(), 1)
    finally:
        d.signal(signal.SIGCONT)
    eq('"a" was lost: the daemon did not respond' in a.err, True, a.err)
    eq(run(d, 'a', '--wait=100s', '--', 'true')[0], 0)


@test
def a_command_with_piped_input_can_prompt(t):
    d = t.daemon()
    ask = 'stty -echo </dev/tty; read a </dev/tty; echo "$a and $(cat)"'
    script = 'echo piped | "$@"; read b; echo "then $b"'
    with Terminal() as terminal:
        process = terminal.start(['sh', '-c', script, 'sh', BIN / 'coterie', '--run-dir', d.run_dir, 'lock', 'a', '--', 'sh', '-c', ask], controlling=True)
        terminal.type('typed\nmore\n')
        terminal.read_until(b'then more', timeout=60)
        eq((b'typed and piped' in terminal.seen, process.wait(), leases(d)), (True, 0, []))


@test
def on_a_terminal(t):
    """The command reads from it, and Ctrl-C reaches it once."""
    d = t.daemon()
    script = 'n=0; trap "n=\\$((n + 1)); echo caught \\$n" INT; read x; (echo got $x; exec sleep 1000); sleep 1; exit $n'
    terminal = Terminal()
    process = terminal.start([BIN / 'coterie', '--run-dir', d.run_dir, 'lock', 'a', '--', 'sh', '-c', script], controlling=True)

    def seen(text):
        wait_until(lambda: leases(d) != [], 100, 'the lease')
        terminal.read_until(text)
    terminal.type('word\n')
    seen(b'got word')
    terminal.type('\x03')
    seen(b'caught 1')
    eq(process.wait(), 1)
    terminal.close()
    eq((b'caught 2' in terminal.seen, leases(d)), (False, []))


@test
def nonsense(t):
    d = t.daemon()
    for argv in (('a',), ('a', '--'), ('--', 'true'), ('a', 'b', '--', 'true'), ('a', '--no', '--', 'true'), ('a', '--ttl'),
                 ('a', '--ttl=0', '--', 'true'), ('a', '--ttl=999ms', '--', 'true'), ('a', '--ttl=25h', '--', 'true'), ('a', '--wait=x', '--', 'true'),
                 ('a/b', '--', 'true'), ('..', '--', 'true'), ('', '--', 'true'), ('x' * 256, '--', 'true')):
        code, out, err = run(d, *argv)
        eq((code, out, err.count('\n')), (2, '', 0), repr(argv) + err)
    eq(run(d, 'x' * 255, '--', 'true')[0], 0)
    d.coterie('set', 'locks_max=16')
    held = [Lock(d, 'n%d' % i, '--', 'sh', '-c', 'echo in; exec sleep 1000') for i in range(16)]
    for h in held:
        eq(h.line(), 'in')
    eq(run(d, 'one-more', '--', 'true'), (1, '', 'coterie lock: the limit on locks is reached (locks_max, lock_waits_max)'))
    for h in held:
        h.p.send_signal(signal.SIGTERM)
    eq({h.end() for h in held}, {143})
    eq(leases(d), [])
    for words in (('lease', 'a', '1', 'forever'), ('lease', 'a', '5000', 'x')):
        try:
            d.ask(*words)
        except AssertionError as e:
            eq('status 2' in str(e), True, str(e))
        else:
            raise AssertionError('taken: %r' % (words,))


@test
def a_terminal_does_nothing_for_others(t):
    """Whoever may lock a file chooses its name and that of his program: `coterie locks` shows both, and nothing happens."""
    d = t.daemon(options=['-o', 'posix_locks=cluster'])
    (d.mnt / '\x1b]0;owned\x07\nfile').write_text('x')
    holder = subprocess.Popen(['python3', '-c', 'import fcntl, glob, sys, time\nopen("/proc/self/comm", "w").write("\\x1b[31m\\nred")\n'
                               'f = open(glob.glob(sys.argv[1] + "/*file")[0], "r+")\nfcntl.flock(f, fcntl.LOCK_EX)\n'
                               'print("held", flush=True)\ntime.sleep(1000)', str(d.mnt)], stdout=subprocess.PIPE, text=True)
    try:
        eq(holder.stdout.readline(), 'held\n')
        out = d.coterie('locks').stdout
        eq((out.count('\n'), '\x1b' in out, '\x07' in out), (2, False, False), repr(out))
        eq((r'"\x1b[31m\x0ared"' in out, r'"/\x1b]0;owned\x07\x0afile"' in out), (True, True), repr(out))
        [lock] = json.loads(d.coterie('locks', '--json').stdout)
        eq((lock['command'], lock['path']), ('\x1b[31m\nred', '/\x1b]0;owned\x07\nfile'))
    finally:
        holder.kill()
        holder.wait()
