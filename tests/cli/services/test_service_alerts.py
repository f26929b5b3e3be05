"""What the metrics, `doctor` and `status` say when a change does not arrive."""
import json
import re
import subprocess

from daemon import BIN, wait_until
from harness import eq, group_options, test
from service_stage import Stage

group_options(__name__, labels=['asan-nightly'])


def gauges(s):
    """The service's metrics that are not 0."""
    found = re.findall(r'^coterie_service_(\w+){service="app"(?:,phase="(\w+)")?} ([1-9]\d*)$',
                       s.run('metrics'), re.M)
    return {name: phase or int(value) for name, phase, value in found}


@test
def a_runner_that_is_gone_shows_in_the_metrics(t):
    s = Stage(t)
    stopped = {'phase': 'unknown', 'runner_stopped': 1}
    with s.runner():
        s.run('service', 'wait', 'app')
        eq(gauges(s), {'phase': 'current'})
    eq(gauges(s), stopped)

    runner = subprocess.Popen([BIN / 'coterie', 'service', 'run'], env=s.env,
                              stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        wait_until(lambda: gauges(s) == {'phase': 'current'}, 100, 'the new runner')
    finally:
        subprocess.run(['kill', '-KILL', '--', f'-{runner.pid}'], check=True)
        runner.wait()
    wait_until(lambda: gauges(s) == stopped, 100, 'the killed runner')

    s.d.stop()  # as in a boot after which the runner does not start
    (s.d.run_dir / 'service.lock').unlink()
    s.d.start()
    eq(gauges(s), stopped)

    (s.services / 'app.conf').unlink()
    s.run('service', 'run')
    eq(gauges(s), {})
    s.d.stop()
    s.d.start()
    eq(gauges(s), {})


@test
def standby_and_local_changes_are_shown(t):
    s = Stage(t)
    target, stop = t.dir / 'target', t.dir / 'stop'
    s.define('app', f'path = {s.app}\ntarget = {target}\ninstall = merge\nsettle = 50ms\n'
             f'standby = test -e {stop}\nreload = true\n')

    def runs_nowhere():
        done = subprocess.run([BIN / 'coterie', 'doctor', '--json'], env=s.env, capture_output=True)
        return [f['level'] for f in json.loads(done.stdout) if 'no present node runs app' in
                f['finding']]
    with s.runner():
        s.run('service', 'wait', 'app')
        eq(runs_nowhere(), [])
        stop.touch()
        (target / 'conf').write_text('edited\n')
        s.run('service', 'wait', 'app')
        eq((gauges(s), runs_nowhere()), ({'phase': 'standby', 'local_changes': 1}, ['advice']))


@test
def a_revert_names_every_file(t):
    s = Stage(t, 'on_failure = revert\n')
    for name in ('gone', 'same'):
        (s.app / name).write_text('old\n')

    def revert(names):
        source = t.dir / f'source{len(names)}'
        (source / 'sub').mkdir(parents=True)
        for name, text in {'conf': 'BAD\n', 'same': 'old\n', **dict.fromkeys(names, '')}.items():
            (source / name).write_text(text)
        s.run('apply', source, '--to', s.app, '--delete', '--no-check')
        wait_until(lambda: (s.status()['app']['failure'] or {}).get('taken_back', {}).get('count')
                   == len(names) + 3, 100, 'the revert')
        wait_until(lambda: s.status()['app']['nodes'][0]['phase'] == 'current', 100, 'its end')
        return s.run('service', 'status')

    with s.runner():
        s.run('service', 'wait', 'app')
        eq(re.findall(f'taken back: "?{s.app}/([^"\\n]*)', revert(['sub/hidden\nname'])),
           ['conf', 'gone', 'sub', 'sub/hidden\\x0aname'])
        eq('hidden' in s.run('log') + s.run('node', 'get'), False)
        many = [f'sub/file{i:03}' for i in range(100)]
        said = revert(many)
        shown = s.status()['app']['failure']['taken_back']['paths']
        eq(f'{103 - len(shown)} more files, which the journal of' in said, True, said)
    eq(re.findall(f'the revert removed: {s.app}/(sub/file.*)', s.said()), many)
