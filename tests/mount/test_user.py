"""A user other than root mounts a standalone tree through fusermount3."""
import json
import os
import shutil
import signal
import stat
import subprocess
from pathlib import Path

import daemon
from daemon import process_state, wait_until
from harness import eq, test
from machine import need_program, run
from syscalls import libc

CLONE_NEWNS = 0x20000
USER = 65534


class Home:
    """The user's directory, with copies of the programs: the build directory may be private."""

    def __init__(self, t, fusectl=True):
        need_program('fusermount3')
        self.dir, self.mnt = t.dir / 'home', t.dir / 'home/mnt'
        self.run_dir = self.dir / 'xdg/coterie'
        for path in (self.dir, self.mnt, self.dir / 'xdg'):
            path.mkdir()
            os.chown(path, USER, USER)
        for program in ('coteried', 'coterie'):
            shutil.copy(daemon.BIN / program, t.dir)
        self.env = dict(os.environ, PATH=f'{t.dir}:/usr/bin:/bin',
                        XDG_RUNTIME_DIR=str(self.dir / 'xdg'))
        self.env.pop('COTERIE_RUN_DIR', None)
        # What udev and systemd provide, in a mount namespace of this test's own.
        eq(libc.unshare(CLONE_NEWNS), 0)
        (t.dir / 'dev').mkdir()
        run('mount', '-t', 'tmpfs', 'tmpfs', t.dir / 'dev')
        self.device = t.dir / 'dev/fuse'
        os.mknod(self.device, stat.S_IFCHR, os.makedev(10, 229))
        self.device.chmod(0o666)
        run('mount', '--bind', self.device, '/dev/fuse')
        run('mount', '-t', 'tmpfs', 'tmpfs', '/sys/fs/fuse')
        if fusectl:
            os.mkdir('/sys/fs/fuse/connections')
            run('mount', '-t', 'fusectl', 'none', '/sys/fs/fuse/connections')

    def call(self, *argv, **env):
        return subprocess.run(list(map(str, argv)), user=USER, group=USER, extra_groups=[],
                              cwd=self.dir, env={**self.env, **env}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)

    def must(self, *argv):
        done = self.call(*argv)
        eq(done.returncode, 0, f'{argv}: {done.stderr}')
        return done.stdout

    def start(self, *options):
        self.must('coteried', '--standalone', '--db', 'tree.db', *options, 'mnt')
        return json.loads(self.must('coterie', 'status', '--json'))

    def mounts(self):
        lines = Path('/proc/self/mounts').read_text().splitlines()
        return [line.split() for line in lines if line.split()[1] == str(self.mnt)]

    def kill(self, status):
        os.kill(status['pid'], signal.SIGKILL)
        wait_until(lambda: process_state(status['pid']) is None, 100, 'the end of the daemon')


@test
def mount_write_stop_and_mount_again(t):
    home = Home(t)
    status = home.start('--source', r'a,b\c')
    eq((status['run_dir'], status['writable']), (str(home.run_dir), True))
    (source, _, kind, options, *_), = home.mounts()
    eq((source, kind), (r'a,b\134c', 'fuse.coterie'))
    eq({'nosuid', 'nodev', 'default_permissions'} - set(options.split(',')), set())
    home.must('sh', '-c', 'mkdir mnt/d && echo one >mnt/d/f && mv mnt/d/f mnt/f')
    eq(home.must('sh', '-c', 'exec <mnt/f && coterie restart && cat'),
       'restarted the daemon\none\n')
    eq(home.must('stat', '-c', '%u:%g', 'mnt', 'mnt/f').split(), [f'{USER}:{USER}'] * 2)
    findings = json.loads(home.call('coterie', 'doctor', '--json').stdout)
    eq([f for f in findings if f['level'] == 'fault'], [])
    home.must('coterie', 'stop')
    eq((home.mounts(), home.run_dir.joinpath('control.sock').exists()), ([], False))
    eq(home.call('coterie', 'status').returncode, 3)
    status = home.start('--read-only')
    eq((home.must('cat', 'mnt/f'), 'ro' in home.mounts()[0][3].split(',')), ('one\n', True))
    home.must('fusermount3', '-u', 'mnt')
    wait_until(lambda: process_state(status['pid']) is None, 100, 'the end of the daemon')


@test
def the_kernel_has_the_roots_mode_when_the_daemon_is_ready(t):
    """It discards attributes that race with an invalidation, and denies access without any."""
    home = Home(t)
    home.must('coteried', '--standalone', '--db', 'tree.db', 'mnt')
    mode = home.must('stat', '--cached=always', '-c', '%a', 'mnt')
    home.must('coterie', 'stop')
    eq(mode, '755\n')


def survive_kill_and_busy_stop(home):
    status = home.start()
    home.must('sh', '-c', 'echo kept >mnt/f')
    home.kill(status)
    eq(home.call('cat', 'mnt/f').returncode, 1)
    home.start()
    eq((home.must('cat', 'mnt/f'), len(home.mounts())), ('kept\n', 1))
    home.must('sh', '-c', 'cd mnt && coterie stop && ! cat f')
    eq(home.mounts(), [])
    home.kill(home.start('--dead-mount=detach'))
    wait_until(lambda: not home.mounts(), 100, 'the guardian detaches the mount')


@test
def after_a_kill(t):
    survive_kill_and_busy_stop(Home(t))


@test
def after_a_kill_without_fusectl(t):
    survive_kill_and_busy_stop(Home(t, fusectl=False))


@test
def refusals_name_the_remedy(t):
    home = Home(t)
    (t.dir / 'roots').mkdir()

    def refused(says, *argv, **env):
        done = home.call(t.dir / 'coteried', '--db', 'tree.db', *argv, **env)
        eq((done.returncode, done.stderr.count('\n'), says in done.stderr), (1, 1, True),
           done.stderr)
        eq((sorted(os.listdir(home.dir)), home.mounts()), (['mnt', 'xdg'], []))
    refused('add --standalone', 'mnt')
    refused('dev or suid', '--standalone', '--suid', 'mnt')
    refused('install the package fuse3', '--standalone', 'mnt', PATH='/nonexistent')
    refused('--run-dir', '--standalone', 'mnt', XDG_RUNTIME_DIR='')
    refused('directory of your own', '--standalone', t.dir / 'roots')
    home.device.chmod(0o600)
    refused('0666', '--standalone', 'mnt')


@test
def apply_and_revert_need_one_transaction(t):
    """Only root can read .coterie/events, so they must learn of other changes elsewhere."""
    home = Home(t)
    home.start()
    home.must('sh', '-ec', 'mkdir src; echo 1 >src/f; coterie apply src --to mnt/app')
    before = json.loads(home.must('coterie', 'status', '--json'))
    home.must('sh', '-ec', 'echo 2 >src/g; coterie apply src --to mnt/app --delete; '
              'coterie revert mnt/app --to {epoch}.{sequence}'.format(**before))
    after = json.loads(home.must('coterie', 'status', '--json'))
    eq((after['sequence'] - before['sequence'], home.must('ls', 'mnt/app')), (2, 'f\n'))
    home.must('coterie', 'stop')
