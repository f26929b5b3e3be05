"""`coterie repo`: a backup that succeeds can be restored, whatever else uses the repository."""
import contextlib
import os
import signal
import subprocess

from daemon import BIN, wait_until
from harness import at_least, eq, group_options, test, volume
from machine import need_program
from repositories import Repository, contents, fill, says
from test_repo_disk import signal_at

group_options(__name__, long=True)

EVERY_MOMENT = volume(False, True)


@contextlib.contextmanager
def paused(t, r, call, number, *words):
    """Stops a command after its n-th such call. Its flock(2) does nothing, as if it ran on another
    machine. Yields the process, or None if it ended first; the process is finished on leaving."""
    need_program('strace')
    trace = t.dir / 'trace'
    trace.write_text('')
    process = subprocess.Popen(
        ['strace', '-qq', '-o', trace, '-e', f'trace=flock,{call}', '-e', 'inject=flock:retval=0',
         '-e', f'inject={call}:signal=STOP:when={number}', *r.argv(*words)],
        stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, start_new_session=True)
    try:
        wait_until(lambda: 'stopped by' in trace.read_text() or process.poll() is not None,
                   30, 'the pause')
        yield process if process.poll() is None else None
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGCONT)
        process.stderr = process.communicate()[1]


def moments(calls, usual):
    """(call, number) pairs; the caller reports through the list when a call has run out."""
    if not EVERY_MOMENT:
        yield from ((call, number, []) for call, number in usual)
        return
    for call in calls:
        ended, number = [], 0
        while not ended:
            number += 1
            yield call, number, ended


@test(timeout=1200)
def a_prune_elsewhere_fails_the_backup_or_spares_it(t):
    d = t.daemon()
    fill(d.mnt, 2, 1000)
    source = Repository(t.dir / 'source', d)
    source.backup()
    source.run('export', t.dir / 'stream')
    failures = 0
    for words in ['backup'], ['import', t.dir / 'stream']:
        for call, number, ended in moments(['write', 'renameat2', 'getdents64'],
                                           [('renameat2', 2), ('syncfs', 1)]):
            r = Repository(t.dir / f'{words[0]}-{call}-{number}', d)
            with paused(t, r, call, number, *words) as writer:
                r.run('prune')
            if not writer:
                ended.append(True)
            elif writer.returncode == 0:
                eq(r.restored('latest', r.path.with_suffix('.files')), contents(d.mnt))
                r.run('verify')
            else:
                failures += 1
                eq((writer.returncode, r.ids()), (1, []), writer.stderr)
    at_least(failures, 4, 'commands that failed')


@test(timeout=1200)
def a_paused_prune_spares_a_backup_that_reuses_its_chunks(t):
    d = t.daemon()
    fill(d.mnt, 2, 1000)
    warnings = 0
    for call, number, ended in moments(['getdents64', 'mkdirat', 'renameat', 'unlinkat'],
                                       [('syncfs', 1), ('renameat', 1)]):
        r = Repository(t.dir / f'{call}-{number}', d)
        (r.path / f'backups/{r.backup()}.index').unlink()
        with paused(t, r, call, number, 'prune') as prune:
            r.backup()
        if prune:
            eq(prune.returncode, 0, prune.stderr)
            warnings += 'left for the next prune' in prune.stderr
        else:
            ended.append(True)
        eq((r.json('verify')['backups'], os.listdir(r.path / 'tmp')), (1, []))
    at_least(warnings, 1, 'prunes that gave way')


@test
def prune_works_without_room_for_a_directory(t):
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    for when in '1+', '1..3':
        (r.path / f'backups/{r.backup()}.index').unlink()
        r.run('prune', prefix=['strace', '-qq', '-o', '/dev/null', '-e',
                               f'inject=mkdirat:error=ENOSPC:when={when}'])
        eq((r.chunks(), os.listdir(r.path / 'tmp')), ([], []))


@test
def the_next_backup_runs_at_once_after_a_kill(t):
    d = t.daemon()
    fill(d.mnt, 4, 100_000)
    r = Repository(t.dir / 'repo', d)
    r.run('backup', status=-signal.SIGKILL, prefix=signal_at('KILL', 'renameat2', 1))
    (r.path / f'backups/{r.backup()}.index').unlink()
    r.run('prune', status=-signal.SIGKILL, prefix=signal_at('KILL', 'renameat', 2))
    eq(r.restored(r.backup(), t.dir / 'files'), contents(d.mnt))
    eq(list(r.path.glob('tmp/*')), [])
    for number in range(1, volume(3, 40)):  # also while the daemon takes the snapshot
        fill(d.mnt, 500, 10, seed=number)
        r.run('backup', status=None, prefix=signal_at('KILL', 'poll,ppoll', number % 4 + 1))
        r.backup()


@test(needs_fuse=False)
def remote_names_are_refused(t):
    work = t.dir / 'work'
    work.mkdir()
    local = Repository(t.dir / 'repo')
    for name in ('sftp:host.invalid:/x', 'ssh://host.invalid/x', 'user@host.invalid:/x',
                 'host.invalid:x', 'host1:/x', 's3:bucket', '192.0.2.12:22/x',
                 'nas1:2026-backups', 'nas.lan2:22', 'user@192.0.2.12:22', 'user@nas12:22'):
        remote = Repository(name, init=False)
        for done in (remote.run('init', status=1, cwd=work),
                     remote.run('backup', status=1, cwd=work),
                     local.run('export', name, status=1, cwd=work),
                     local.run('restore', 'latest', '--to', name, status=1, cwd=work)):
            says(done, name, 'remote location', 'mount it', './')
        commands = [['repo', 'restore', t.dir / 'repo', 'latest', '--db']]
        if ':/' in name or '@' in name:
            commands += [['dump'], ['backup'], ['restore', 'saved', '--db']]
        for words in commands:
            done = subprocess.run([BIN / 'coterie', '--run-dir', t.dir, *words, name], cwd=work,
                                  capture_output=True, text=True)
            eq(done.returncode, 1)
            says(done, name, 'remote location')
    eq(os.listdir(work), [])
    for name in './host:x', 'a/b:c', 'repo-2026-01-01T10:30', 'one.example.2026-01-01T10:30:00Z':
        Repository(name, init=False).run('init', cwd=work)


@test
def files_may_have_a_colon(t):
    d = t.daemon()
    os.chdir(t.dir)
    for name in 'site:monday', 'tree@2026-01-01T10:30':
        d.coterie('dump', name + '.tar')
        d.coterie('backup', name)
        d.coterie('restore', name, '--db', name + '.db')
        eq([os.path.isfile(name + suffix) for suffix in ('.tar', '', '.db')], [True] * 3)


@test(needs_fuse=False)
def a_missing_mount_is_not_answered_with_init(t):
    (t.dir / 'nas').mkdir()
    for path in 'nas', 'nas/repo', 'nas/a/repo':
        done = Repository(t.dir / path, init=False).run('backup', status=1)
        says(done, 'is mounted')
        eq('repo init' in done.stderr, False)
