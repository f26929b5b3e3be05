"""A user who may write in the tree gains nothing by root's commands."""
import json
import os
import subprocess
from pathlib import Path

from daemon import BIN, Daemon
from harness import Context, eq, group_options, test
from history_queries import now
from machine import need_program, run
from relay import Relay
from test_txn import refused, source
from transactions import CONDITION_FAILED, put, snapshot

group_options(__name__, labels=['asan-nightly'])

USER = 4321
SAYS = f'which user {USER} owns in a sticky, world-writable directory; remove it'


def shared(path: Path) -> Path:
    path.mkdir()
    path.chmod(0o1777)
    return path


def plant(link: Path, target: Path | str) -> Path:
    link.symlink_to(target)
    os.lchown(link, USER, USER)
    return link


def with_secret(t: Context) -> Daemon:
    d = t.daemon()
    shared(d.mnt / 'drop')
    (d.mnt / 'private').mkdir(mode=0o700)
    (d.mnt / 'private/key').write_text('key')
    return d


def attributes(path: Path) -> tuple[int, int, int]:
    st = path.lstat()
    return st.st_mode & 0o7777, st.st_uid, st.st_gid


@test
def no_command_follows_a_protected_symlink(t: Context) -> None:
    d = with_secret(t)
    file = plant(d.mnt / 'drop/report', '../private/key')
    directory = plant(d.mnt / 'drop/app', '../private')
    dangling = plant(d.mnt / 'drop/new', '../private/new')
    outside = plant(shared(t.dir / 'tmp') / 'link', d.mnt / 'private')
    run_dir = plant(t.dir / 'tmp/run', d.run_dir)
    (d.mnt / 'own').symlink_to('drop/report')
    src = source(t, {})
    before = snapshot(d.mnt, times=True)
    for argv in (['put', file], ['put', dangling], ['put', d.mnt / 'own'], ['put', outside / 'key'],
                 ['put', directory / 'new', '--if-absent'], ['put', directory / '../x'],
                 ['apply', src, '--to', directory, '--delete'],
                 ['apply', src, '--to', directory / 'sub'],
                 ['apply', directory, '--to', d.mnt / 'public'],
                 ['history', directory / 'key'], ['history', 'forget', directory / 'key'],
                 ['show', directory / 'key', '--at', '1s'], ['diff', directory / 'key'],
                 ['revert', directory / 'key', '--to', '1s'], ['rule', 'add', 'r', '--file', file],
                 ['cluster', 'join', '--db', dangling], ['--run-dir', run_dir, 'status']):
        refused(d.coterie(*argv, check=False), 1, SAYS)
    for option in ('--config', '--corosync-conf'):
        done = d.coterie('doctor', '--json', option, file, check=False)
        eq(SAYS in done.stdout, True, done.stdout)
    eq(snapshot(d.mnt, times=True), before)
    os.lchown(file, 0, 0)
    put(d, file, b'new').check_returncode()
    eq((d.mnt / 'private/key').read_text(), 'new')


@test
def the_daemon_follows_no_protected_symlink(t: Context) -> None:
    tmp = shared(t.dir / 'tmp')
    private = t.dir / 'private'
    private.mkdir()
    (private / 'file').touch()
    directory, file = plant(tmp / 'directory', private), plant(tmp / 'file', private / 'file')
    plant(tmp / 'other.db-oplog', private / 'new')
    (t.dir / 'mnt').mkdir()
    before = snapshot(private)
    for change in ({'--db': file}, {'--db': directory / 'db'}, {'--db': tmp / 'other.db'},
                   {'--run-dir': directory / 'run'}, {'--log-file': file}, {'--config': file},
                   {'--': directory}):
        options = {'--db': t.dir / 'db', '--run-dir': t.dir / 'run', **change}
        options.setdefault('--', t.dir / 'mnt')
        words = [word for pair in options.items() for word in pair]
        done = run(BIN / 'coteried', '--standalone', *words, check=False)
        refused(done, 2 if '--config' in change else 1, SAYS)
    eq(snapshot(private), before)


@test
def a_symlink_that_appears_later_is_not_followed(t: Context) -> None:
    d = with_secret(t)
    (d.mnt / 'drop/dir').mkdir()
    before = snapshot(d.mnt / 'private')
    argv = [BIN / 'coterie', '--run-dir', d.run_dir, 'put', d.mnt / 'drop/dir/key']
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdin
        process.stdin.write(bytes(1 << 20))  # more than a pipe holds: the path is resolved by now
        (d.mnt / 'drop/dir').rmdir()
        plant(d.mnt / 'drop/dir', '../private')
        eq(b'does not exist' in process.communicate()[1], True)
    done = Relay(d, before='ln -s ../private drop/app').coterie(
        'apply', source(t, {'key': 'new'}), '--to', d.mnt / 'drop/app')
    refused(done, CONDITION_FAILED, 'it exists')
    eq(snapshot(d.mnt / 'private'), before)


@test
def apply_copies_and_replaces_symlinks(t: Context) -> None:
    d = with_secret(t)
    before = snapshot(d.mnt / 'private')
    (d.mnt / 'app').mkdir()
    plant(d.mnt / 'app/dir', '../private')
    plant(d.mnt / 'app/file', '../private/key')
    plant(d.mnt / 'app/unwanted', '../private')
    src = source(t, {'dir/key': 'new', 'file': 'new'})
    plant(src / 'link', d.mnt / 'private')
    d.coterie('apply', src, '--to', d.mnt / 'app', '--delete')
    eq((snapshot(d.mnt / 'app'), snapshot(d.mnt / 'private')), (snapshot(src), before))


@test
def put_writes_into_no_planted_file(t: Context) -> None:
    """Like fs.protected_regular: the user would own what root writes."""
    d = with_secret(t)
    path = d.mnt / 'drop/token'
    path.touch()
    os.chown(path, USER, USER)
    for options in ([], ['--mode', '600'], ['--owner', 'root'], ['--owner', ':root']):
        refused(put(d, path, b'secret', *options), 1, f'user {USER} owns it')
    eq(path.read_bytes(), b'')
    put(d, path, b'for the user', '--owner', str(USER)).check_returncode()
    path.unlink()
    for text in (b'created', b'replaced'):
        put(d, path, text, '--mode', '600').check_returncode()
        eq((path.read_bytes(), attributes(path)), (text, (0o600, 0, 0)))


@test
def apply_without_a_target_leaves_the_root_alone(t: Context) -> None:
    need_program('setfacl')
    d = t.daemon()
    src = source(t, {'app.conf': 'x'})
    os.chown(src, USER, USER)
    src.chmod(0o700)
    run('setfacl', '-m', f'u:{USER + 1}:rwx,d:u:{USER + 1}:rwx', src)
    run('setfacl', '-m', 'u:7:rx', d.mnt)
    before = snapshot(d.mnt)['.']
    eq(d.coterie('apply', src, '--expose').stdout, f'create  /app.conf\nChange ID: {now(d)}-only\n')
    d.coterie('apply', src, '--owner', '5:6', '--times', '--delete')
    eq((snapshot(d.mnt)['.'], d.mnt.stat().st_mtime_ns), (before, src.stat().st_mtime_ns))
    d.coterie('apply', src, '--to', d.mnt, '--expose', '--restrict')
    eq(snapshot(d.mnt), snapshot(src))


@test
def apply_gives_no_users_setuid_file_to_root(t: Context) -> None:
    d = t.daemon()
    src = source(t, {'theirs': 'x', 'ours': 'x'})
    os.chown(src / 'theirs', USER, USER)
    for name in ('theirs', 'ours'):
        (src / name).chmod(0o6755)
    for options, theirs in (([], (0o6755, USER, USER)), (['--owner', '0'], (0o755, 0, USER)),
                            (['--owner', ':6'], (0o755, USER, 6))):
        d.coterie('apply', src, '--expose', *options)
        eq((attributes(d.mnt / 'theirs'), attributes(d.mnt / 'ours')[0]), (theirs, 0o6755))


@test
def revert_restores_owners_and_replaces_symlinks(t: Context) -> None:
    d = with_secret(t)
    (d.mnt / 'drop/dir').mkdir(mode=0o700)
    (d.mnt / 'drop/dir/key').write_text('old')
    (d.mnt / 'drop/theirs').write_text('old')
    os.chown(d.mnt / 'drop/theirs', USER, USER)
    (d.mnt / 'drop/theirs').chmod(0o4755)
    before, history = snapshot(d.mnt), d.coterie('history', '--json').stdout
    run('rm', '-r', d.mnt / 'drop/dir', d.mnt / 'drop/theirs')
    plant(d.mnt / 'drop/dir', '../private')
    plant(d.mnt / 'drop/theirs', '../private/key')
    d.coterie('revert', d.mnt / 'drop', '--to', json.loads(history)['position'])
    eq(snapshot(d.mnt), before)


@test
def root_does_not_back_up_into_a_planted_directory(t: Context) -> None:
    d = with_secret(t)
    drop = shared(t.dir / 'drop')
    d.coterie('repo', 'init', drop / 'made')
    for directory in drop / 'empty', drop / 'above', drop / 'above/empty', t.dir / 'given':
        directory.mkdir()
    run('chown', '-R', str(USER), *drop.iterdir(), t.dir / 'given')
    before = sorted(drop.rglob('*'))
    for verb, name in ('init', 'empty'), ('init', 'above/empty'), ('backup', 'made'):
        refused(d.coterie('repo', verb, drop / name, check=False), 1, f'which user {USER} owns')
    eq(sorted(drop.rglob('*')), before)
    for verb in 'init', 'backup':
        d.coterie('repo', verb, t.dir / 'given')
        d.coterie('repo', verb, drop / 'own')


@test
def files_beside_the_target_are_left_alone(t: Context) -> None:
    d = with_secret(t)
    d.coterie('backup', t.dir / 'x.partial')
    saved = (t.dir / 'x.partial').read_bytes()
    (t.dir / 'db.restoring').write_bytes(saved)
    d.coterie('dump', t.dir / 'x', '--from', t.dir / 'x.partial')
    d.coterie('backup', t.dir / 'x', '--replace')
    d.coterie('restore', t.dir / 'db.restoring', '--db', t.dir / 'db')
    eq([(t.dir / name).read_bytes() == saved for name in ('x.partial', 'db.restoring')], [True] * 2)
    (t.dir / 'link').symlink_to('gone')
    refused(d.coterie('restore', t.dir / 'x', '--db', t.dir / 'link', check=False), 1, 'exists')
    eq(list(t.dir.glob('link?*')), [])
