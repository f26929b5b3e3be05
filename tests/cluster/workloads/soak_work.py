"""One node's share of the soak's work. It runs inside that node.

usage: soak_work.py COTERIE NODE SEED calm|faulty

It uses ever new names, but leaves a tree of the same size behind. When it is calm, every job must
succeed. Under a fault any may fail, and the next calm run removes what is left over.
"""
import fcntl
import json
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

TREE, SCRATCH = Path('/mnt'), Path('/run/soak')
STEPS = 20
PAUSE_SECONDS = 0.15  # after each step, so that the work lasts into the fault
SIZES = (40, 200, 600, 1500, 3000, 5000, 9000, 40000)
AS_NOBODY = ('setpriv', '--reuid=65534', '--regid=65534', '--clear-groups')


def run(*argv, data=b''):
    return subprocess.run(list(map(str, argv)), input=data, stdout=subprocess.PIPE, check=True)


class Work:
    def __init__(self, program, node, seed):
        self.program, self.r = program, random.Random(f'{node} {seed}')
        self.own, self.shared = TREE / f'node{node}', TREE / 'shared'
        self.passing = self.own / 'passing'  # has the new names

    def coterie(self, *argv, data=b''):
        return run(self.program, *argv, data=data)

    def new_name(self):
        return '%012x' % self.r.getrandbits(48)

    def prepare(self):
        SCRATCH.mkdir(exist_ok=True)
        self.shared.mkdir(exist_ok=True)
        self.passing.mkdir(parents=True, exist_ok=True)
        self.passing.chmod(0o777)

    def tidy(self):
        run('find', self.passing, '-mindepth', '1', '-delete')

    def save(self):
        for directory in (self.own, self.shared):
            size = self.r.choice(SIZES)
            temporary = self.passing / (self.new_name() + self.r.choice(('.tmp', '.next')))
            temporary.write_bytes(self.r.randbytes(size))
            temporary.rename(directory / f'saved{size}')

    def write_in_place(self):
        path = self.shared / f'state{self.r.randrange(4)}'
        path.write_text(self.r.choice(('active\n', 'backup\n')) * 700)
        os.setxattr(path, 'user.state', self.new_name().encode())

    def append(self):
        with open(self.own / 'journal', 'a') as f:
            if f.tell() > 2000:
                f.truncate(0)
            print(self.new_name(), file=f, flush=True)
            if self.r.random() < 0.1:
                os.fsync(f.fileno())

    def read(self):
        for path in self.shared.glob('state*'):
            path.read_bytes()
        for directory in TREE.glob('node*'):
            os.listdir(directory)
            (directory / f'saved{self.r.choice(SIZES)}').exists()

    def lock(self):
        with open(self.shared / 'lock', 'a') as f:
            self.r.choice((fcntl.flock, fcntl.lockf))(f, fcntl.LOCK_EX)

    def directories(self):
        top, attribute = self.passing / self.new_name(), 'user.' + self.new_name()
        (top / 'below').mkdir(parents=True)
        with open(top / 'below/file', 'w') as f:  # it stays open beyond its last name
            os.link(f.name, top / 'link')
            os.symlink('link', top / 'symlink')
            os.setxattr(top, attribute, b'value')
            os.removexattr(top, attribute)
            shutil.rmtree(top.rename(self.passing / self.new_name()))
            f.write('text')

    def another_user(self):
        run(*AS_NOBODY, 'sh', '-ec', 'echo $$ >$0; flock $0 cat $0; rm $0',
            self.passing / self.new_name())

    def lease(self):
        self.coterie('lock', self.new_name(), '--ttl', '10s', '--', 'true')

    def abandon_undo(self, path):
        """An undo that a fault has interrupted suspends pruning, and the next one is refused."""
        status = json.loads(self.coterie('status', '--json').stdout)
        self.coterie('revert', path, '--to', '{epoch}.{sequence}'.format(**status))

    def put_and_undo(self):
        for _ in range(2):
            self.coterie('put', self.own / 'put', data=self.r.randbytes(500))
        self.abandon_undo(self.own / 'put')
        listed = json.loads(self.coterie('changes', self.own / 'put', '-n', '1', '--json').stdout)
        for last in listed['changes']:
            self.coterie('undo', self.own / 'put', '--yes', '--change', last['position'])

    def apply(self):
        source = SCRATCH / 'source'
        shutil.rmtree(source, ignore_errors=True)
        source.mkdir()
        for size in SIZES:
            (source / self.new_name()).write_bytes(self.r.randbytes(size))
        self.coterie('apply', source, '--to', self.own / 'applied', '--delete')

    def publish(self):
        self.coterie('log', '--append', self.new_name())
        self.coterie('node', 'set', 'soak', self.new_name())

    def observe(self):
        for command in ('status', 'metrics', 'locks', 'usage', 'log'):
            self.coterie(command)
        self.coterie('history', self.shared)

    def back_up(self):
        (SCRATCH / 'backup').unlink(missing_ok=True)
        self.coterie('backup', SCRATCH / 'backup')

    def scrub(self):
        self.coterie('scrub')

    def jobs(self, pause_seconds):
        rare = [self.directories, self.another_user] * 4 + [
            self.lease, self.put_and_undo, self.apply, self.publish, self.observe, self.back_up]
        if self.r.random() < 0.2:
            rare.append(self.scrub)
        self.r.shuffle(rare)
        yield self.prepare
        for step in range(STEPS):
            yield from (self.save, self.write_in_place, self.append, self.read, self.lock)
            yield from rare[step::STEPS]
            time.sleep(pause_seconds)
        yield self.tidy


def main():
    program, node, seed, weather = sys.argv[1:]
    watchers = [subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                for argv in ([program, 'watch', TREE], ['inotifywait', '-mr', TREE])]
    try:
        pause_seconds = 0 if weather == 'calm' else PAUSE_SECONDS
        for job in Work(program, node, seed + weather).jobs(pause_seconds):
            try:
                job()
            except (OSError, subprocess.CalledProcessError):
                if weather == 'calm':
                    raise
    finally:
        for watcher in watchers:
            watcher.kill()
            watcher.wait()


if __name__ == '__main__':
    main()
