"""The rules of a rollout on one node: targets, standby, health, and reverts that come to rest."""
import contextlib
import fcntl
import hashlib
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from daemon import BIN, wait_until
from harness import eq, group_options, test
from machine import need_program
from service_stage import ROOT, Stage

group_options(__name__, seconds=80, labels=['asan-nightly'])


class App(Stage):
    """The check refuses BAD. The service is unhealthy with SICK, or while `down` exists."""

    def __init__(self, t, extra='', target=False, health=True):
        super().__init__(t)
        self.loaded, self.down, self.pause = (t.dir / name for name in ('loaded', 'down', 'pause'))
        self.conf = (t.dir / 'etc' if target else self.app) / 'conf'
        self.define('app', f'path = {self.app}\n' + f'target = {self.conf.parent}\n' * target +
                    f'settle = 300ms\ncheck = ! grep BAD {self.conf}\n'
                    f'reload = tee {self.loaded} <{self.conf} >>{self.log}; '
                    f'while test -e {self.pause}; do sleep 0.05; done' +
                    ('\ntimeout = 2s\nhealth = ' if health else '; ') +
                    f'! grep SICK {self.loaded} && test ! -e {self.down}\n{extra}\n')

    def wait(self, status=0):
        return self.run('service', 'wait', 'app', status=status)

    def put(self, text):
        self.run('put', self.app / 'conf', '--no-check', input=text + '\n')

    def reloads(self):
        return self.log.read_text().split()

    def pause_in_reload(self, text):
        self.pause.touch()
        self.put(text)
        wait_until(lambda: self.reloads()[-1] == text, 100, 'the reload')

    @contextlib.contextmanager
    def blocked_installation(self, text):
        with open(next(self.services.glob('.state/*/.lock'))) as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.put(text)
            wait_until(lambda: not self.status()['app']['nodes'][0]['loaded'], 100,
                       'the installation')
            yield

    def boot(self):
        self.d.stop()
        self.d.start()
        eq(self.status(), {})


@test
def a_target_gets_only_what_works(t):
    s = App(t, target=True, health=False)
    with s.runner():
        s.wait()
        for text in ('BAD', 'SICK'):
            s.put(text)
            s.wait(1)
            eq((s.conf.read_text(), (s.app / 'conf').read_text()), ('one\n', text + '\n'))
        eq(s.reloads(), ['one', 'SICK', 'one'])
        (s.app / 'conf').unlink()
        eq(('stage on' in s.wait(1), s.conf.read_text()), (True, 'one\n'))
        s.conf.write_text('local\n')
        eq(s.status()['app']['nodes'][0]['local_changes'], {'count': 1, 'path': str(s.conf)})
        eq('service discard' in s.run('service', 'status'), True)
        s.put('two')
        s.wait()
        eq((s.conf.read_text(), 'saved' in s.run('log')), ('two\n', True))


@test
def a_long_output_is_shown_whole(t):
    s = Stage(t)
    s.define('app', f'path = {s.app}\nsettle = 100ms\nreload = true\n'
             f'check = ! {{ grep BAD {s.app}/conf && seq $(tr -dc 0-9 <{s.app}/conf); }}\n')
    said = s.run('put', s.app / 'conf', input='BAD 1000', status=1)
    eq(said.split()[-1002:], ['BAD', '1000', *map(str, range(1, 1001))])
    said = s.run('put', s.app / 'conf', input='BAD 50000', status=1)
    eq(('only the last 256 KiB' in said, said.split()[-1]), (True, '50000'))
    with s.runner():
        s.run('service', 'wait', 'app')
        s.run('put', s.app / 'conf', '--no-check', input='BAD 1000')
        eq('journalctl -u coterie-service' in s.run('service', 'wait', 'app', status=1), True)
    eq(s.said().count('output: BAD 1000\n'), 1)


@test
def a_change_behind_a_link_counts(t):
    s = App(t, 'on_failure = revert', target=True, health=False)
    own = (s.d.mnt / '.coterie/local').resolve()
    own.mkdir(parents=True, exist_ok=True)
    (s.app / 'conf').rename(own / 'conf')
    (s.app / 'conf').symlink_to('../.coterie/local/conf')
    with s.runner():
        s.wait()
        (own / 'conf').write_text('two\n')
        s.wait()
        (own / 'unrelated').write_text('kept')
        (s.app / 'link').symlink_to('../.coterie/local/unrelated')
        eq(s.fail('BAD\n')['reverted'], True)
        eq(((own / 'conf').read_text(), (own / 'unrelated').read_text()), ('two\n', 'kept'))
    eq(s.reloads(), ['one', 'two'])


@test
def a_killed_turn_ends_with_the_last_good_copy(t):
    s = App(t, target=True, health=False)
    with s.runner() as runner:
        s.wait()
        s.pause_in_reload('SICK')
        s.put('BAD')
        os.kill(int(subprocess.check_output(['pgrep', '-P', str(runner.pid)])), signal.SIGKILL)
    s.pause.unlink()
    s.boot()
    with s.runner():
        s.wait(1)
    eq((s.conf.read_text(), s.reloads()), ('one\n', ['one', 'SICK', 'one']))


@test
def a_node_on_standby_only_checks_and_installs(t):
    answer = t.dir / 'answer'
    s = App(t, f'standby = exit $(cat {answer})', target=True)
    answer.write_text('0')
    s.down.touch()
    with s.runner():
        eq('1 on standby' in s.wait(), True)
        eq((s.status()['app']['nodes'][0]['phase'], s.conf.read_text()), ('standby', 'one\n'))
        s.put('BAD')
        s.wait(1)
        answer.write_text('127')
        s.put('two')
        eq(('standby exited with status 127' in s.wait(1), s.reloads()), (True, []))
        answer.write_text('1')
        s.down.unlink()
        eq(('standby' in s.wait(), s.reloads()), (False, ['two']))


@test
def a_service_that_is_stopped_during_the_installation_stays_stopped(t):
    stopped = t.dir / 'stopped'
    s = App(t, f'standby = test -e {stopped}', target=True, health=False)
    with s.runner():
        s.wait()
        with s.blocked_installation('two'):
            stopped.touch()
        eq(('1 on standby' in s.wait(), s.conf.read_text(), s.reloads()), (True, 'two\n', ['one']))


@test
def an_obstacle_in_the_target_condemns_no_change(t):
    s = App(t, 'on_failure = revert', target=True, health=False)
    with s.runner():
        s.wait()
        (s.conf.parent / 'new/local').mkdir(parents=True)
        s.run('put', s.app / 'new', '--no-check', input='x')
        said = s.wait(1)
        eq(('fails on this node: install failed' in said, 'in the way' in said,
            (s.app / 'new').exists()), (True, True, True), said)
        s.wait(1)  # uses up the second turn
        shutil.rmtree(s.conf.parent / 'new')
        eq('restart coterie-service' in s.run('doctor', '--json', status=1), True)
    with s.runner():
        s.wait()


@test
def current_means_healthy(t):
    s = App(t, 'on_failure = revert')
    with s.runner():
        s.wait()
        s.down.touch()
        eq('health exited' in s.wait(1), True)
        s.down.unlink()
        s.wait()
        eq(s.reloads(), ['one'])
        s.loaded.write_text('SICK')  # it was restarted by hand with the typo
        s.fail('BAD\n')
        said = s.wait(1)
        eq(('last change was reverted' in said, 'health exited' in said), (True, False), said)
        s.wait()
        s.run('service', 'wait', 'app', '--exact', status=1)
        eq(s.reloads(), ['one', 'one'])
    eq('is stopped' in s.run('service', 'wait', 'app', '--timeout=1s', status=1), True)


@test
def an_unhealthy_service_condemns_no_change(t):
    s = App(t, 'on_failure = revert\ntimeout = 1s', target=True)
    with s.runner():
        s.wait()
        s.down.touch()
        s.put('two')
        eq(('fails on this node' in s.wait(1), s.conf.read_text()), (True, 'one\n'))
        s.down.unlink()
        s.wait()
    eq(s.reloads(), ['one', 'two', 'one', 'two'])


@test
def the_last_good_state_survives_a_boot(t):
    s = App(t, 'on_failure = revert', health=False)
    with s.runner():
        s.wait()
        s.pause_in_reload('SICK')
    s.pause.unlink()
    s.boot()
    with s.runner():
        wait_until(lambda: s.reloads() == ['one', 'SICK', 'SICK', 'one'], 100, 'the revert')


def sealed(report):
    text = json.dumps(report, separators=(',', ':'))
    return {'format': 1, 'report': report, 'sha256': hashlib.sha256(text.encode()).hexdigest()}


@test
def a_record_is_read_or_replaced(t):
    s = App(t, 'on_failure = revert', health=False)
    status = json.loads(s.run('status', '--json'))
    record = Path(status['database'] + '-rollouts/app.json')
    record.parent.mkdir()
    golden = (ROOT / 'tests/data/rollout-v1.json').read_text()
    report = json.loads(golden)['report']
    eq(sealed(report), json.loads(golden))
    position = '%(epoch)d.%(sequence)d' % status
    record.write_text(json.dumps(sealed({**report, 'good': position, 'still_good': position})))
    s.put('BAD')
    with s.runner():
        wait_until(lambda: s.reloads() == ['one'], 100, 'the revert')
    nonsense = sealed(dict.fromkeys([*report, 'revert', 'trial'], [None]))
    for damaged in (golden[:50], json.dumps(nonsense), golden.replace('7.42', '7.43')):
        s.boot()
        record.write_text(damaged)
        with s.runner():
            s.wait()
        saved = json.loads(record.read_text())
        eq((saved['report']['paths'], '"7.43"' in record.read_text()), (['/app'], False))
        eq(saved, sealed(saved['report']))


@test
def git_and_swap_files_are_left_alone(t):
    s = App(t, 'on_failure = revert', health=False)
    names = ('.git/HEAD', '.conf.swp', 'new/.git/HEAD')

    def create(name):
        (s.app / name).parent.mkdir(parents=True, exist_ok=True)
        (s.app / name).write_text('kept')

    with s.runner():
        s.wait()
        for name in names[:2]:
            create(name)
        s.wait()
        eq(s.reloads(), ['one'])
    create(names[2])
    with s.runner():
        eq(s.fail('BAD\n')['reverted'], True)
    eq([(s.app / name).read_text() for name in ('conf', *names)], ['one\n'] + ['kept'] * 3)


@test
def a_revert_is_never_reverted(t):
    s = Stage(t)
    tls, go, source = s.d.mnt / 'tls', t.dir / 'go', t.dir / 'source'
    tls.mkdir()
    (tls / 'one').touch()
    common = f'path = {tls}\nsettle = 100ms\non_failure = revert\n'
    s.define('app', f'{common}path = {s.app}\ncheck = cd {tls} && xargs cat <{s.app}/conf\n'
             f'reload = cat {s.app}/conf >>{s.log}\n')
    s.define('proxy', f'{common}reload = test -e {tls}/two || exit 0; '
             f'until test -e {go}; do sleep 0.05; done; exit 1\n')
    for path in (s.app, tls):
        shutil.copytree(path, source / path.name)
    for name in ('app/conf', 'tls/two'):
        (source / name).write_text('two\n')
    with s.runner(2):
        for name in ('app', 'proxy'):
            s.run('service', 'wait', name)
        s.run('apply', source)
        s.run('service', 'wait', 'app')
        go.touch()
        wait_until(lambda: s.log.read_text() == 'one\ntwo\none\n' and all(
            x['nodes'][0]['phase'] == 'current' for x in s.status().values()), 100, 'rest')
        for name in ('app', 'proxy'):
            assert 'last change was reverted' in s.run('service', 'wait', name, status=1)
    eq((os.listdir(tls), s.said().count('reverted to')), (['one'], 2))


@test
def wait_fails_if_another_service_reverts_the_change(t):
    s = App(t, 'settle = 2s', health=False)
    asked = s.d.mnt / '.coterie/self/coterie.wait.app'
    s.define('proxy', f'path = {s.app}\nsettle = 0\non_failure = revert\nreload = true\ncheck = '
             f'grep one {s.conf} && exit; until test -e {asked}; do sleep 0.05; done; exit 1\n')
    with s.runner(2):
        s.run('service', 'wait', 'proxy')
        s.wait()
        s.put('two')
        eq('because the service proxy failed' in s.wait(1), True)
        s.wait()


@test
def wait_works_if_its_request_is_refused(t):
    s = App(t, health=False)
    with s.runner():
        s.wait()
        for number in range(64 - len(json.loads(s.run('node', 'get', '--json'))[0]['keys'])):
            s.run('node', 'set', f'filler{number}', 'x')
        s.put('two')
        eq(('not tested again' in s.wait(), s.reloads()), (True, ['one', 'two']))


@test
def targets_and_owners_are_validated(t):
    s = Stage(t)
    for lines, cause in (('target = etc', 'an absolute path'), ('target = /a/..', 'other than /'),
                         (f'target = {t.dir}/a\ntarget = {t.dir}/b', 'its own line "path'),
                         (f'target = {t.dir}/a\npath = /x\ntarget = {t.dir}/a/b', 'overlaps'),
                         ('owner = root', 'USER:GROUP'),
                         (f'owner = no-such:root\ntarget = {t.dir}/a', 'no-such')):
        s.define('app', f'check = true\nreload = true\npath = {s.app}\n{lines}\n')
        said = s.run('put', s.app / 'conf', status=1)
        eq(cause in said, True, said)


# systemctl is a stand-in. $1 is the service's path.
NGINX = '''
ip link set lo up
for d in /run /var/log/nginx /var/lib/nginx; do mount -t tmpfs tmpfs $d; done
mount --bind "$1" /etc/nginx
site() { echo "events {} http { server { listen 80; $2 return 200; } }" >"$1/nginx.conf"; }
site "$1" ""
coterie service run &
coterie service wait app | grep standby
test ! -s /run/nginx.pid
nginx
echo "pid /run/other.pid; events {} http { server { listen 8080; } }" >/run/other.conf
nginx -c /run/other.conf
site "$1" "listen 8081;"
coterie service wait app
curl -fsS --noproxy localhost http://localhost:8081/
site "$1" "listen 8080;"
coterie service wait app 2>&1 | grep "has refused the reload"
grep 8080 "$1/nginx.conf"
curl -fsS --noproxy localhost http://localhost:8081/
'''
SYSTEMCTL = '''#!/bin/sh
case $1 in
-q) test -s /run/nginx.pid ;;
is-active) if test -s /run/nginx.pid; then echo active; else echo inactive; exit 3; fi ;;
show) cat /run/nginx.pid ;;
reload) nginx -s reload ;;
esac
'''


@test
def the_nginx_example_sees_standby_and_a_refused_reload(t):
    need_program('nginx', 'curl', 'pgrep')
    s = Stage(t)
    example = (ROOT / 'docs/services.d/nginx.conf').read_text()
    s.define('app', example.replace('/etc/cluster.d/nginx', str(s.app)) + 'settle = 300ms\n')
    (t.dir / 'systemctl').write_text(SYSTEMCTL)
    (t.dir / 'systemctl').chmod(0o755)
    done = subprocess.run(['unshare', '--net', '--mount', '--pid', '--kill-child', '--mount-proc',
                           'sh', '-exc', NGINX, 'sh', s.app], text=True, capture_output=True,
                          env={**s.env, 'PATH': f'{t.dir}:{BIN}:{s.env["PATH"]}'}, timeout=200)
    eq(done.returncode, 0, done.stdout + done.stderr)
