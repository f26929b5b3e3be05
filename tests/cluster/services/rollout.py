"""Runs `coterie service run` on the nodes of a cluster, each with its own definitions."""
import shutil
import subprocess

from harness import eq

ALL = (1, 2, 3)


class Rollout:
    def __init__(self, c, nodes=ALL):
        self.c, self.dir, self.runners = c, c.dir / 'rollout', {}
        self.nodes = nodes
        c.wait_primary(nodes, 30, synced=len(nodes))
        shutil.rmtree(self.dir, ignore_errors=True)
        for n in nodes:
            (self.dir / str(n)).mkdir(0o755, parents=True)
            self.coterie(n, 'service', 'run')  # without definitions, it withdraws old reports

    def __enter__(self):
        for n in self.nodes:
            self.start(n)
        wanted = sum(1 for _ in self.dir.glob('[123]/*.conf'))
        self.c.wait(lambda: self.coterie(1, 'service', 'status', '--json').stdout.count('"phase"')
                    == wanted, 30, 'all runners report')
        return self

    def __exit__(self, failure, *_):
        for n in list(self.runners):
            self.kill(n)
        if failure:
            self.c.notes += [f'{path.name}: {line}' for path in sorted(self.dir.glob('runner*.log'))
                             for line in path.read_text().splitlines()[-12:]]

    def define(self, node, name, text):
        (self.dir / str(node) / (name + '.conf')).write_text(text)

    def environment(self, node):
        return ['env', f'COTERIE_SERVICES_DIR={self.dir}/{node}']

    def coterie(self, node, *argv, **kw):
        return self.c.inside(node, *self.environment(node), self.c.bin / 'coterie', *argv, **kw)

    def spawn(self, node, *argv, **kw):
        return subprocess.Popen(['nsenter', '-t', str(self.c.init_pid(node)), '-m', '-n', '-u',
                                 '-p', '--', *map(str, argv)], **kw)

    def start(self, node, programs=None):
        with open(self.dir / f'runner{node}.log', 'a') as log:
            self.runners[node] = self.spawn(
                node, *self.environment(node), 'sh', '-c',
                'echo $$ >/run/runner.pid && exec "$0" service run',
                (programs or self.c.bin) / 'coterie', stderr=log)

    def kill(self, node, signal='KILL'):
        self.c.inside(node, 'sh', '-c', f'kill -{signal} $(cat /run/runner.pid)', check=False)
        self.c.wait_ended(self.runners.pop(node), 'the runner')

    def wait(self, name, status=0, node=1, *options):
        done = self.coterie(node, 'service', 'wait', name, *options, check=False)
        eq(done.returncode, status, done.stdout + done.stderr)
        return done.stderr
