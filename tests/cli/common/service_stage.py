"""A daemon with a service and its runner, for the tests of services on one node."""
import contextlib
import json
import os
import subprocess
from pathlib import Path

from daemon import BIN, wait_until
from harness import eq

ROOT = Path(__file__).resolve().parents[3]


class Stage:
    """A daemon, and the service `app`, whose check refuses the word BAD."""

    def __init__(self, t, extra=''):
        self.t, self.d = t, t.daemon()
        self.app, self.services, self.log = self.d.mnt / 'app', t.dir / 'services.d', t.dir / 'log'
        self.env = dict(os.environ, COTERIE_SERVICES_DIR=str(self.services), TMPDIR=str(t.dir),
                        COTERIE_RUN_DIR=str(self.d.run_dir), VISUAL='')
        for directory in (self.app, self.services):
            directory.mkdir(0o755)
        (self.app / 'conf').write_text('one\n')
        self.log.touch()
        self.define('app', f'path = {self.app}\ncheck = ! grep -r BAD {self.app}\nsettle = 100ms\n'
                    f'reload = cat {self.app}/conf >>{self.log}\n{extra}')

    def define(self, name, text):
        path = self.services / (name + '.conf')
        path.write_text(text)
        path.chmod(0o644)
        return path

    def run(self, *argv, status=0, input='', **env):
        done = subprocess.run([BIN / 'coterie', *map(str, argv)], input=input, text=True,
                              capture_output=True, env={**self.env, **env}, timeout=100)
        eq(done.returncode, status, '%s: %s' % (argv, done.stdout + done.stderr))
        return done.stdout + done.stderr

    def status(self):
        return {s['service']: s for s in json.loads(self.run('service', 'status', '--json'))}

    def fail(self, text):
        """Writes the file as an editor would, and returns the failure when all is over."""
        (self.app / 'conf').write_text(text)

        def is_over():
            app = self.status()['app']
            return app['failure'] and app['nodes'][0]['phase'] in ('current', 'failed')
        wait_until(is_over, 100, 'a failure')
        return self.status()['app']['failure']

    @contextlib.contextmanager
    def runner(self, services=1):
        with open(self.t.dir / 'runner.log', 'w') as log:
            runner = subprocess.Popen([BIN / 'coterie', 'service', 'run'], env=self.env, stderr=log)
        try:
            wait_until(lambda: len(self.status()) == services, 100, 'the reports')
            yield runner
        finally:
            runner.terminate()
            eq(runner.wait(100), 0)

    def said(self):
        return (self.t.dir / 'runner.log').read_text()
