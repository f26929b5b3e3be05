"""`coterie service run` is stopped or killed, or loses its turn. Like systemd, the tests signal
only the main process."""
import json
import os
import signal
import subprocess

from daemon import BIN, process_state, wait_until, waits_in
from harness import eq, group_options, test
from test_rollouts import App
from test_target_faults import children

group_options(__name__, labels=['asan-nightly'])


def pause_in_installation(s, runner):
    s.wait()
    worker, = children(runner.pid)
    with s.blocked_installation('two'):
        wait_until(lambda: waits_in(worker, 'flock'), 100, 'the wait for the records')
        os.kill(worker, signal.SIGSTOP)
        wait_until(lambda: process_state(worker) == 'T', 100, 'the pause')
    return worker


@test
def a_stop_starts_no_reload(t):
    s = App(t, target=True, health=False)
    with s.runner() as runner:
        worker = pause_in_installation(s, runner)
    eq((process_state(worker), s.conf.read_text(), s.reloads()), (None, 'one\n', ['one']))
    eq('stopped during a turn' in s.said(), True, s.said())
    with s.runner():
        wait_until(lambda: s.reloads() == ['one', 'one', 'two'], 100, 'the repeated turn')


@test
def a_change_is_not_reloaded_after_the_turn_has_expired(t):
    s = App(t, target=True, health=False)
    with s.runner() as runner:
        worker = pause_in_installation(s, runner)
        s.run('lock', 'coterie.service.app', '--wait', '--', 'true')
        os.kill(worker, signal.SIGCONT)
        wait_until(lambda: 'put the last good copy back' in s.said(), 100, 'the end of the turn')
        s.wait()
    eq(s.reloads(), ['one', 'one', 'two'])


@test
def a_paused_process_ends_with_a_killed_runner(t):
    s = App(t, target=True, health=False)
    runner = subprocess.Popen([BIN / 'coterie', 'service', 'run'], env=s.env,
                              stderr=subprocess.DEVNULL)
    wait_until(s.status, 100, 'the report')
    worker = pause_in_installation(s, runner)
    runner.kill()
    wait_until(lambda: process_state(worker) is None, 100, 'the end of the paused process')
    eq((s.conf.read_text(), s.reloads()), ('one\n', ['one']))
    with s.runner():
        wait_until(lambda: s.reloads() == ['one', 'one', 'two'], 100, 'the repeated turn')


@test
def a_canceled_standby_command_keeps_the_last_answer(t):
    s = App(t, f'standby = ! grep two {t.dir}/etc/conf || ! touch {t.dir}/asked || sleep 1000',
            target=True, health=False)
    with s.runner():
        s.wait()
        s.put('two')
        wait_until((t.dir / 'asked').exists, 100, 'the standby command')
    report = json.loads(s.run('node', 'get', 'self', 'coterie.service.app'))
    eq((report['standby'], s.conf.read_text(), s.reloads()), (True, 'one\n', []))


@test
def a_stop_does_not_wait_for_an_inherited_child(t):
    s = App(t, health=False)
    runner = subprocess.Popen(['bash', '-c', 'exec "$0" service run 2> >(cat >/dev/null)',
                               BIN / 'coterie'], env=s.env)
    wait_until(s.reloads, 100, 'the first turn')
    eq(len(children(runner.pid)), 2)
    runner.terminate()
    eq(runner.wait(100), 0)
