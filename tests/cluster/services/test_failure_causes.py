"""Rollouts with targets: whose fault a failure is, and what a node gets that has been away."""
import json
import os
import shutil

from harness import eq, group_options, test
from rollout import ALL, Rollout

group_options(__name__, tier='full', seconds=50)


class App(Rollout):
    """The check refuses "typo" and the reload "busy". "fatal" ends the service for good."""

    def __init__(self, c):
        super().__init__(c)
        for name in ('app', 'certs'):
            shutil.rmtree(c.mnt(1) / name, ignore_errors=True)
            (c.mnt(1) / name).mkdir(0o755)
        for name in ('conf', 'keys'):
            c.write(1, 'app/' + name, 'start')
        self.etc = {n: self.dir / f'etc{n}' for n in ALL}
        for n, etc in self.etc.items():
            self.define(n, 'app', f'path = /mnt/app\ntarget = {etc}\ninstall = merge\n'
                        f'settle = 300ms\ncheck = ! grep -r typo {etc}\n'
                        f'reload = ! grep -r fatal {etc} || touch {etc}.dead; '
                        f'! grep -r busy {etc} && test ! -e {etc}.dead && '
                        f'cat {etc}/keys >>{etc}.loaded\nhealth = test ! -e {etc}.dead\n')

    def put(self, name, text):
        self.c.write(1, 'next', text)
        (self.c.mnt(1) / 'next').rename(self.c.mnt(1) / 'app' / name)

    def report(self, node):
        members = json.loads(self.coterie(node, 'node', 'get', '--json').stdout)
        return next(json.loads(key['value']) for member in members if member['node'] == node
                    for key in member['keys'] if key['key'] == 'coterie.service.app')

    def loaded(self, node):
        return self.etc[node].with_suffix('.loaded').read_text()

    def wait_good(self, keys, *nodes):
        def is_good(node):
            report = self.report(node)
            return report['phase'] == 'current' and report.get('good_state') == report['loaded']
        self.c.wait(lambda: all(is_good(n) and self.loaded(n).endswith(keys) and is_good(n)
                                for n in nodes), 150, 'a good state')

    def wait_said(self, text):
        self.c.wait(lambda: text in self.coterie(1, 'service', 'status').stdout, 60, text)


@test(timeout=180)
def a_local_edit_holds_no_change_and_a_fatal_change_ends_one_service(c):
    with App(c) as app:
        app.wait_good('start', *ALL)
        for n in (1, 2):  # so that node 3 goes first
            app.kill(n)
        (app.etc[3] / 'conf').write_text('busy')
        app.put('keys', 'renewed')
        app.wait_said(f'also without the change: it has 1 local change ({app.etc[3]}/conf)')
        eq(app.report(3).get('failure'), None)
        for n in (1, 2):
            app.start(n)
        app.wait_good('renewed', 1, 2)
        (app.etc[3] / 'conf').write_text('start')
        app.coterie(3, 'service', 'wait', 'app', check=False)  # makes it look at its files
        app.wait_good('renewed', *ALL)
        for etc in app.etc.values():
            (etc / 'conf.dpkg-dist').touch()
        app.put('conf', 'fatal')
        app.wait('app', 1)
        c.wait(lambda: [app.report(n)['phase'] for n in ALL].count('held') == 2, 60, 'it is held')
        eq(len(list(app.dir.glob('*.dead'))), 1)


@test(timeout=180)
def a_returning_node_gets_the_last_good_state_or_says_why_not(c):
    tree = c.mnt(1)
    with App(c) as app:
        app.wait_good('start', *ALL)
        for n in (2, 3):
            app.kill(n)
        c.write(1, 'certs/1', 'first')
        os.symlink('../certs/1', tree / 'app/cert')
        app.put('conf', 'second')
        app.put('keys', 'revoked')
        app.wait_good('revoked', 1)
        app.put('conf', 'typo')
        app.put('unproven', 'new')
        for name in ('app/cert', 'certs/1'):
            (tree / name).unlink()
        app.wait_said('check on')
        app.start(3)
        c.wait(lambda: app.loaded(3).endswith('revoked') and app.report(3)['phase'] == 'held', 60,
               'node 3 has caught up')
        eq({path.name: path.read_text() for path in app.etc[3].iterdir()},
           {'conf': 'second', 'keys': 'revoked', 'cert': 'first'})
        eq(app.report(3)['loaded'], app.report(1)['loaded'])
        app.coterie(2, 'history', 'forget', '/mnt/app/conf')
        app.start(2)
        app.wait_said('lacks the last good state')
        eq((app.etc[2] / 'keys').read_text(), 'start')
        app.put('conf', 'corrected')
        app.wait('app')
