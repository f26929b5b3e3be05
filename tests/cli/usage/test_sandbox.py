"""Commands in a mount namespace of their own, as systemd makes one for a sandboxed unit."""
import json
import re
import shlex
import subprocess

from daemon import BIN
from harness import eq, test
from history_queries import now

HIDDEN = 'is not visible to this process'


def within(d, mounts, *words, status=0, text='', cwd='/'):
    """`mounts` is a script that finds the tree in $T."""
    command = shlex.join(map(str, [BIN / 'coterie', '--run-dir', d.run_dir, *words]))
    done = subprocess.run(['unshare', '--mount', 'sh', '-ec',
                           f'T={d.mnt}; {mounts}; cd {cwd}; exec {command}'],
                          input=text, capture_output=True, text=True, timeout=100)
    assert status is None or done.returncode == status, (words, done.stdout, done.stderr)
    return done.stdout + done.stderr


def contents(directory):
    return {str(path.relative_to(directory)): path.read_text()
            for path in directory.rglob('*') if path.is_file()}


def prepare(t):
    d = t.daemon()
    for name in 'app/sub', 'other', 'deep/app':
        (d.mnt / name).mkdir(parents=True)
    (t.dir / 'source/sub').mkdir(parents=True)
    (t.dir / 'source/sub/new').write_text('applied')
    (t.dir / 'elsewhere').mkdir()
    return d


def use_all_commands(t, d, mounts, app):
    def run(*words, **kw):
        return within(d, mounts, *words, **kw)

    run('put', f'{app}/f', text='old')
    at = now(d)
    run('apply', t.dir / 'source', '--to', app, '--delete')
    eq(contents(d.mnt / 'app'), {'sub/new': 'applied'})
    assert '-old' in run('diff', app, '--from', at)
    eq(run('show', 'f', '--at', at, cwd=app), 'old')
    assert 'sub/new' in run('history', f'{app}/')
    run('undo', app, '--yes', '--change', now(d))
    eq(contents(d.mnt / 'app'), {'f': 'old'})
    within(d, f'{mounts}; export VISUAL="sed -i s/old/edited/"', 'edit', f'{app}/f')
    eq(contents(d.mnt / 'app'), {'f': 'edited'})
    run('revert', '.', '--to', at, '--yes', cwd=app)
    eq(contents(d.mnt / 'app'), {'f': 'old'})
    subprocess.run(['tar', '-cf', t.dir / 'source.tar', '-C', t.dir / 'source', '.'], check=True)
    (d.mnt / 'app/loaded').mkdir()
    run('load', t.dir / 'source.tar', '--into', f'{app}/loaded')
    eq(contents(d.mnt / 'app'), {'f': 'old', 'loaded/sub/new': 'applied'})
    run('history', 'forget', f'{app}/f')
    eq(contents(d.mnt / 'other'), {})


@test
def a_writable_directory_in_a_read_only_tree(t):
    """ProtectSystem=strict with ReadWritePaths=."""
    d = prepare(t)
    mounts = 'mount --bind $T/app $T/app; mount -o remount,bind,ro $T'
    use_all_commands(t, d, mounts, d.mnt / 'app')
    assert HIDDEN not in within(d, mounts, 'status')


@test
def nested_bind_mounts(t):
    d = prepare(t)
    use_all_commands(t, d, 'for p in $T $T/app $T/app; do mount --bind $p $p; done', d.mnt / 'app')


@test
def a_directory_that_is_bound_elsewhere(t):
    """BindPaths=."""
    d = prepare(t)
    use_all_commands(t, d, f'mount --bind $T/app {t.dir}/elsewhere', t.dir / 'elsewhere')


@test
def a_symlink_in_a_bind_mount_can_be_ignored(t):
    d = prepare(t)
    (d.mnt / 'app/sub/f').write_text('in the directory')
    at = now(d)
    (d.mnt / 'app/sub').rename(d.mnt / 'app/moved')
    (d.mnt / 'app/sub').symlink_to('/usr')
    eq(within(d, f'mount --bind $T/app {t.dir}/elsewhere', 'show', t.dir / 'elsewhere/sub/f',
              '--at', at, '--no-follow'), 'in the directory')


@test
def a_single_file_that_is_bound(t):
    d = prepare(t)
    (d.mnt / 'app/f').write_text('old')
    at = now(d)
    (d.mnt / 'app/f').write_text('new')
    mounts = 'mount --bind $T/app/f $T/app/f'
    assert '+new' in within(d, mounts, 'diff', d.mnt / 'app', '--from', at)


@test
def other_mounts_are_not_entered(t):
    d = prepare(t)
    (d.mnt / 'deep/app/covered').write_text('kept')
    (d.mnt / 'app/f').write_text('kept')
    (t.dir / 'source/app').mkdir()
    before = contents(d.mnt / 'deep'), contents(d.mnt / 'app')
    for source in '-t tmpfs tmpfs', '--bind $T/app', '--bind $T':
        said = within(d, f'mount {source} $T/deep/app', 'apply', t.dir / 'source', '--to',
                      d.mnt / 'deep', '--delete', status=1)
        assert 'another filesystem is mounted there' in said, said
    eq((contents(d.mnt / 'deep'), contents(d.mnt / 'app')), before)


@test
def status_and_doctor_say_that_the_mount_is_hidden(t):
    d = t.daemon()

    def verdicts(mounts):
        found = json.loads(within(d, mounts, 'doctor', '--json', status=None))
        return (HIDDEN in re.sub(r'\s+', ' ', within(d, mounts, 'status')),
                [(f['level'], HIDDEN in f['finding']) for f in found if f['check'] == 'mount'])

    eq(verdicts('true'), (False, [('ok', False)]))
    eq(verdicts('umount -l $T'), (True, [('fault', True)]))
    covered = 'mount -t tmpfs tmpfs $T'
    eq(verdicts(covered), (True, [('fault', False)]))
    assert 'is covered by another filesystem' in within(d, covered, 'doctor', '--json', status=None)
