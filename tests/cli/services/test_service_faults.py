"""`coterie service` on one node, when the daemon, the history or the paths fail it."""
import json
import shutil

from daemon import wait_until
from harness import eq, test
from service_stage import Stage


def report(s):
    return json.loads((s.d.mnt / '.coterie/self/coterie.service.app').read_text())


@test
def a_good_state_may_be_older_than_the_history(t):
    s = Stage(t, 'on_failure = revert\n')
    with s.runner():
        s.run('service', 'wait', 'app')
        good = report(s)['good']
        s.run('set', 'history_age_max=1s', '--yes')

        def is_pruned():
            (s.d.mnt / 'other').write_text(str(s.d.counters()['operations']))
            s.d.sync(checkpoint=True)
            begin = json.loads(s.run('history', '--json'))['begin']['position']
            return int(begin.split('.')[1]) > int(good.split('.')[1])
        wait_until(is_pruned, 100, 'the pruning')
        s.run('set', 'history_age_max=30d')
        now = '%(epoch)d.%(sequence)d' % json.loads(s.run('status', '--json'))
        wait_until(lambda: report(s).get('still_good') == now, 60, 'the next look')
        failure = s.fail('BAD\n')
        eq((s.app / 'conf').read_text(), 'one\n', failure)


@test
def a_crash_of_the_daemon_is_not_blamed_on_the_change(t):
    s = Stage(t)
    began, go = t.dir / 'began', t.dir / 'go'
    s.define('app', f'path = {s.app}\nsettle = 100ms\non_failure = revert\ntimeout = 5min\n'
             f'reload = cat {s.app}/conf >>{s.log}\n'
             f'check = if grep two {s.app}/conf && mkdir {began}; then '
             f'until test -e {go}; do sleep 0.05; done; exit 1; fi\n')
    with s.runner():
        s.run('service', 'wait', 'app')
        s.run('put', s.app / 'conf', '--no-check', input='two\n')
        wait_until(began.exists, 100, 'the check')
        s.d.crash()  # calls under way fail once, and the check with them
        s.d.start()
        go.touch()
        s.run('service', 'wait', 'app')
    eq(s.log.read_text(), 'one\ntwo\n')


@test
def a_revert_of_a_symlink_keeps_the_new_release(t):
    s = Stage(t)
    link, new = s.d.mnt / 'current', s.d.mnt / 'new'
    link.symlink_to('app')
    s.define('app', f'path = {link}\nsettle = 1s\non_failure = revert\nreload = true\n'
             f'check = grep one {link}/conf\n')

    def switch(target):
        link.unlink()
        link.symlink_to(target)

    def wait_for_revert():
        s.run('service', 'wait', 'app', status=1)
        eq((str(link.readlink()), (link / 'conf').read_text()), ('app', 'one\n'))
        eq((new / 'conf').read_text(), 'BAD\n')

    with s.runner():
        s.run('service', 'wait', 'app')
        new.mkdir()
        (new / 'conf').write_text('BAD\n')
        switch('new')
        wait_for_revert()
        switch('new')
        shutil.rmtree(s.app)
        wait_for_revert()
        switch('app')
        (s.app / 'conf').write_text('BAD\n')
        wait_for_revert()
