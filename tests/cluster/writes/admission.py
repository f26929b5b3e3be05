"""A change is admitted when it begins, so that shells and other careless programs lose nothing."""
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

from harness import eq, test

ALL = (1, 2, 3)
TOKEN_MS = 1500
USER = 'setpriv --reuid 1234 --regid 1234 --clear-groups'
END_COROSYNC = 'pid=$(cat /run/corosync.pid); kill $pid; tail --pid $pid -s 0.1 -f /dev/null'


def shell(c, node, script, check=True):
    return c.inside(node, 'bash', '-c', 'cd /mnt; ' + script, check=check)


def flag(c, node, name):
    return c.mnt(node).parent / 'run' / name


def conflicts(c, node):
    return [line for line in c.coterie(node, 'conflicts', check=False).stdout.splitlines()
            if '"/' in line]


def start_corosync(c):
    c.script('start', 3, 'corosync')
    c.wait_primary(ALL, 60, synced=3)


@test(timeout=120)
def echo_fails_or_takes_effect_in_a_restart_of_corosync(c):
    shell(c, 3, 'echo old | tee log >setting; ' + END_COROSYNC)
    c.wait(lambda: not c.is_primary(3), 30, 'node 3 knows that it is cut off')
    with ThreadPoolExecutor() as pool:
        calls = {name: pool.submit(shell, c, 3, f'echo new {how}{name}', False)
                 for how, name in (('>>', 'log'), ('>', 'setting'))}
        time.sleep(0.5)
        start_corosync(c)
    for name, call in calls.items():
        eq('new' in c.read(1, name), call.result().returncode == 0, name)
    eq(conflicts(c, 3), [])


@test(timeout=120)
def accepted_bytes_become_a_conflict_record(c):
    script = ('import os, time\n'
              'f = open("/mnt/journal", "ab", buffering=0); f.write(b"new\\n")\n'
              'os.kill(int(open("/run/corosync.pid").read()), 9); time.sleep(0.3)')
    c.write(1, 'journal', 'old\n')
    c.coterie(3, 'set', 'gather_time=30s')
    c.inside(3, 'python3', '-c', script)
    c.coterie(3, 'set', 'gather_time=1s')
    start_corosync(c)
    eq((c.read(1, 'journal'), len(conflicts(c, 3))), ('old\n', 1))
    c.coterie(3, 'conflicts', 'apply', '--all')
    eq((c.read(1, 'journal'), conflicts(c, 3)), ('old\nnew\n', []))


@test(timeout=120)
def a_lock_holder_with_an_open_log_goes_on(c):
    script = f'''exec 9>open.lock 8>>open.log; flock 9; echo before >&8; {END_COROSYNC}; sleep 0.3
        echo during >&8; sleep 0.1; touch /run/logged; until [ -e /run/on ]; do sleep 0.3; done
        echo after >&8 && echo state | tee open.state'''
    with ThreadPoolExecutor() as pool:
        service = pool.submit(shell, c, 3, script)
        try:
            c.wait(flag(c, 3, 'logged').exists, 60, 'the line is logged')
            start_corosync(c)
        finally:
            flag(c, 3, 'on').touch()
        during = '' if 'Read-only' in service.result().stderr else 'during\n'
    eq((c.read(1, 'open.log'), conflicts(c, 3)), (f'before\n{during}after\n', []))


@test(timeout=120)
def a_lock_holder_that_logs_goes_on(c):
    script = f'''exec 9>service.lock; flock 9; echo alive >>service.log; {END_COROSYNC}; sleep 0.3
        until [ -e /run/back ]; do touch /run/away; echo alive >>service.log; sleep 0.3; done
        echo state | tee state'''
    with ThreadPoolExecutor() as pool:
        service = pool.submit(shell, c, 3, script)
        try:
            c.wait(flag(c, 3, 'away').exists, 60, 'corosync has ended')
            start_corosync(c)
        finally:
            flag(c, 3, 'back').touch()
        service.result()
    eq(c.read(1, 'state'), 'state\n')


@test(timeout=120)
def a_returning_node_uses_the_present_owner_and_link(c):
    shell(c, 3, 'mkdir v1 v2; echo old | tee mode held text rotated v1/f >v2/f; '
          'chown 1234 mode held text; ln -s v1 current')
    refused = {f'{USER} chmod 666 mode': 'not permitted',
               f'{USER} perl -e "chmod 0666, *STDIN or die \\$!" <held': 'not permitted',
               f'{USER} sh -c "echo new >text"': 'denied'}
    working = ['echo new >current/f', 'echo new >>rotated', 'mkdir current/a', 'mkdir current/b']
    corosync = int(c.script('pid', 3, 'corosync').stdout)
    c.coterie(3, 'set', 'read_only_grace=60s', 'stall_timeout=60s')
    c.script('stop', 3, 'corosync')
    with ThreadPoolExecutor(8) as pool:
        try:
            c.wait_primary((1, 2), 60, synced=2)
            shell(c, 1, 'chown 0 mode held text; chmod 600 mode held text; ln -sfn v2 current; '
                  'mv rotated rotated.1; touch rotated')
            eq(shell(c, 3, 'timeout 0.3 mkdir interrupted', False).returncode, 124)
            calls = {x: pool.submit(shell, c, 3, x, False) for x in (*refused, *working)}
            time.sleep(1)  # a call that comes later is only a weaker test
        finally:
            os.kill(corosync, signal.SIGCONT)
    for script, call in calls.items():
        done = call.result()
        assert (done.returncode == 0) == (script in working), (script, done.stderr)
        assert refused.get(script, '') in done.stderr, (script, done.stderr)
    eq(shell(c, 1, 'stat -c %a mode held; cat text v1/f v2/f rotated.1 rotated; '
             'echo v?/[ab] interr*').stdout.split(),
       '600 600 old old new old new v2/a v2/b interr*'.split())
    eq(conflicts(c, 3), [])


@test(timeout=120)
def an_owner_cannot_race_with_the_chown(c):
    loop = ('open F, "prize"; open R, ">>prize"; syswrite R, 1; '
            'until (-e "/run/taken") { chmod 0666, *F; chown 1234, -1, *F; syswrite R, 1 }')
    shell(c, 1, 'install -o 1234 /dev/null prize')
    path = c.mnt(1) / 'prize'
    with ThreadPoolExecutor() as pool:
        racer = pool.submit(shell, c, 2, f"{USER} perl -e '{loop}'")
        try:
            for _ in range(30):
                os.chown(path, 1234, -1)
                c.wait(lambda: path.stat().st_mode & 0o777 == 0o666, 20, 'the new owner may chmod')
                os.chown(path, 0, -1)
                os.chmod(path, 0o600)
                c.write(2, 'later', '')
                eq((path.stat().st_uid, path.stat().st_mode & 0o777), (0, 0o600))
        finally:
            flag(c, 2, 'taken').touch()
        racer.result()


@test(timeout=120)
def a_busy_writer_keeps_no_old_mode_in_force(c):
    loop = 'open F, ">>busy"; until (-e "/run/tried") { syswrite F, 1 for 1..100 }'
    c.write(1, 'busy', '')
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(shell, c, 2, f"perl -e '{loop}'")
        try:
            c.wait(lambda: (c.mnt(2) / 'busy').stat().st_size, 20, 'the writer has begun')
            for _ in range(10):
                os.chmod(c.mnt(1) / 'busy', 0o600)
                assert 'denied' in shell(c, 2, f'{USER} head -c1 busy', False).stderr
                os.chmod(c.mnt(1) / 'busy', 0o644)
                eq(shell(c, 2, f'{USER} head -c1 busy').stdout, '1')
        finally:
            flag(c, 2, 'tried').touch()
        writer.result()


@test(timeout=120)
def with_local_cp_does_not_fail_beside_sed(c):
    for n in ALL:
        c.coterie(n, 'set', 'acknowledge=local')
    c.wait_primary(ALL, 60, synced=3)
    shell(c, 3, 'echo a | tee /run/source >f; sync f')
    with ThreadPoolExecutor() as pool:
        editor = pool.submit(shell, c, 1, 'until [ -e /run/copied ]; do sed -i s/a/b/ f; done')
        try:
            done = shell(c, 3, 'for i in {1..100}; do cp /run/source f; cp -p /run/source f; done')
        finally:
            flag(c, 1, 'copied').touch()
    eq((done.stderr, editor.result().stderr, conflicts(c, 3)), ('', '', []))
