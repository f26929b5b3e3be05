"""`coterie repo`: `latest` and `prune` go by tree and position, not by the clock."""
import json
import os
import shutil
import struct
import tarfile
from typing import Any, Callable

from daemon import preloading
from harness import eq, test
from repositories import Repository, flip, says
from test_repo import DATA

YEAR = 365 * 86400
PACKAGED = '--keep-hourly 24 --keep-daily 14 --keep-weekly 8 --keep-monthly 12'.split()


def save(r, text, clock=0):
    (r.daemon.mnt / 'conf').write_text(text)
    if not clock:
        return r.backup()
    file = r.daemon.base / 'clock'
    file.write_bytes(struct.pack('=q', clock))
    return r.backup(env=dict(os.environ, **preloading('libclockjump.so'),
                             COTERIE_CLOCK_FILE=str(file)))


def latest(t, r):
    shutil.rmtree(t.dir / 'files', ignore_errors=True)
    done = r.run('restore', 'latest', '--to', t.dir / 'files', '--json')
    return json.loads(done.stdout)['id'], done


def candidates(t: Any, r: Repository) -> set[str]:
    done = r.run('restore', 'latest', '--to', t.dir / 'refused', status=1)
    says(done, 'give the id', os.uname().nodename, ' file')
    eq((t.dir / 'refused').exists(), False)
    return {name for name in r.ids() if name[:8] in done.stderr}


def replace_database(d: Any, make: Callable[[], object]) -> None:
    d.stop()
    shutil.rmtree(d.db.parent)
    d.db.parent.mkdir()
    make()
    d.start()


def marks(r):
    return {b['id']: b['marks'] for b in r.json('list') if 'marks' in b}


@test
def a_node_that_lost_its_database_displaces_nothing(t):
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    real = save(r, 'real')
    d.stop()
    shutil.rmtree(d.db.parent)
    d.db.parent.mkdir()
    d.start()
    empty = r.backup()
    r.run('prune', *PACKAGED)
    chosen, done = latest(t, r)
    eq((chosen, marks(r)), (real, {empty: ['empty']}))
    says(done, f'{empty[:8]} is marked empty')
    eq('(empty)' in r.run('list').stdout, True)

    other = save(r, 'another tree')
    r.run('prune', '--keep-last', '1')
    eq((candidates(t, r), r.ids()), ({real, other}, [real, empty, other]))

    replace_database(d, lambda: r.run('restore', real, '--db', d.db))
    (d.mnt / 'more').touch()
    recovered = r.backup()
    chosen, done = latest(t, r)
    eq(chosen, recovered)
    says(done, 'several trees')


@test
def a_database_that_went_back_makes_latest_ask(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    save(r, 'first')
    d.stop()
    shutil.copytree(d.db.parent, t.dir / 'snapshot')
    d.start()
    ends = []
    for writes in 9, 5, 1:
        if ends:
            replace_database(d, lambda: shutil.copytree(t.dir / 'snapshot', d.db.parent,
                                                        dirs_exist_ok=True))
        for i in range(writes):
            (d.mnt / f'file{i}').write_text('x')
        done = r.run('backup', '--json')
        eq('will not be restored as `latest`' in done.stderr, bool(ends), done.stderr)
        ends.append(json.loads(done.stdout)['id'])
    r.run('prune', '--keep-last', '1')
    eq(candidates(t, r), set(ends))
    for abandoned in ends[:2]:
        r.run('forget', abandoned)
    eq(latest(t, r)[0], ends[2])


@test
def a_tree_restored_from_an_older_backup_becomes_the_latest(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    good = save(r, 'good')
    (d.mnt / 'conf').unlink()
    save(r, 'bad')
    replace_database(d, lambda: r.run('restore', good, '--db', d.db))
    says(r.run('backup'), 'as `latest`', 'trial')
    eq(r.run('backup').stderr, '')
    (d.mnt / 'conf').unlink()
    newest = save(r, 'all new')
    eq(latest(t, r)[0], newest)


@test
def a_tree_outlasts_restarts_and_a_copy_is_another(t):
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    save(r, 'first')
    d.stop()
    copy = t.daemon('copy', start=False)
    shutil.copytree(d.db.parent, copy.db.parent, dirs_exist_ok=True)
    d.start()
    second = save(r, 'second')
    chosen, done = latest(t, r)
    eq((chosen, done.stderr), (second, ''))
    forked = save(Repository(r.path, copy.start(), init=False), 'forked')
    r.run('prune', '--keep-last', '1')
    eq(r.ids(), [second, forked])


@test
def a_wrong_clock_hides_nothing(t):
    r = Repository(t.dir / 'repo', t.daemon())
    future = save(r, 'old', clock=YEAR)
    present = save(r, 'new')
    r.run('prune', '--keep-last', '1')
    eq((latest(t, r)[0], marks(r)), (present, {future: ['future']}))
    past = save(r, 'newest', clock=-YEAR)
    r.run('prune', '--keep-last', '1')
    eq(latest(t, r)[0], past)


@test
def both_versions_of_the_index_share_a_repository(t):
    for name in 'repository-1.tar', 'repository-2.tar':
        with tarfile.open(DATA / name) as tar:
            tar.extractall(t.dir)
    r = Repository(t.dir / 'repository', t.daemon(), init=False)
    old, new = (json.loads((DATA / f'list-{n}.json').read_text()) for n in (1, 2))
    listed = {b['id']: b for b in r.json('list')}
    for backup in old + new:
        eq({key: listed[backup['id']][key] for key in backup}, backup)
    index = (r.path / f'backups/{new[0]["id"]}.index').read_bytes()
    eq(index[:12], b'CoterIdx' + struct.pack('<I', 2))
    own = save(r, 'own')
    r.run('prune', '--keep-last', '1')
    eq(set(r.ids()), {old[-1]['id'], new[-1]['id'], own})
    for backup, text in (old[-1], 'port = 8080\n'), (new[-1], 'port = 8081\n'):
        r.run('restore', backup['id'], '--to', t.dir / backup['id'])
        eq((t.dir / backup['id'] / 'app/app.conf').read_text(), text)


def abandon_a_branch(t: Any) -> tuple[Repository, str]:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    save(r, 'first')
    d.stop()
    shutil.copytree(d.db.parent, t.dir / 'snapshot')
    d.start()
    for i in range(10):
        (d.mnt / 'important').write_text(str(i))
    abandoned = r.backup()
    replace_database(d, lambda: shutil.copytree(t.dir / 'snapshot', d.db.parent,
                                                dirs_exist_ok=True))
    return r, abandoned


@test
def a_later_epoch_hides_no_abandoned_branch(t: Any) -> None:
    r, abandoned = abandon_a_branch(t)
    (r.daemon.mnt / 'conf').write_text('new')
    r.daemon.stop()
    r.daemon.start()
    (r.daemon.mnt / 'conf').write_text('newer')
    says(r.run('backup'), 'will not be restored')
    r.run('prune', '--keep-last', '1')
    eq(candidates(t, r), {abandoned, r.ids()[-1]})
    for _ in range(2):
        for i in range(30):
            (r.daemon.mnt / 'conf').write_text(str(i))
        newest = r.backup()
        r.run('prune', '--keep-last', '1')
        eq((r.ids()[0], len(r.ids()), latest(t, r)[0]), (abandoned, 3, newest))


@test
def a_slow_clock_hides_no_new_branch(t: Any) -> None:
    r, abandoned = abandon_a_branch(t)
    for text in 'new', 'newer':
        newest = save(r, text, clock=-3600)
        eq(candidates(t, r), {abandoned, newest})


@test
def unclosed_data_and_restarts_are_no_fork(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    with open(d.mnt / 'open', 'wb', buffering=0) as file:
        for _ in range(2):
            file.write(b'x')
            eq(r.run('backup').stderr, '')
    d.stop()
    d.start()
    eq(r.run('backup').stderr, '')


@test
def a_tree_that_was_seeded_again_is_no_successor(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    (t.dir / 'seed').mkdir()
    for name in 'abcde':
        (t.dir / 'seed' / name).touch()
    shutil.copytree(t.dir / 'seed', d.mnt / 'app')
    r.backup()
    full = save(r, 'more')
    replace_database(d, lambda: None)
    shutil.copytree(t.dir / 'seed', d.mnt / 'app')
    seeded = r.backup()
    eq(candidates(t, r), {full, seeded})


@test
def a_backup_warns_of_a_damaged_index_that_stops_latest(t: Any) -> None:
    r = Repository(t.dir / 'repo', t.daemon())
    index = r.path / f'backups/{save(r, "first")}.index'
    flip(index)
    os.utime(index, (0, index.stat().st_mtime + YEAR))
    says(r.run('backup'), 'will not be restored', 'damaged')


@test
def a_prune_keeps_what_shows_that_files_were_restored(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    for i in range(20):
        (d.mnt / f'file{i}').write_text(str(i))
    lost = r.backup()
    replace_database(d, lambda: None)
    r.run('restore', 'latest', '--to', d.mnt)
    restored = r.backup()
    for i in range(3):  # the first prune comes while the newest backup still has all old files
        newest = save(r, str(i))
        r.run('prune', '--keep-last', '1')
        eq((latest(t, r)[0], r.ids()), (newest, [lost, restored, newest]))
        for name in 2 * i, 2 * i + 1:
            (d.mnt / f'file{name}').unlink()
    r.run('forget', lost)
    r.run('prune', '--keep-last', '1')
    eq(r.ids(), [newest])


@test
def a_cluster_founded_on_a_much_older_backup_becomes_the_latest(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    good = save(r, 'good')
    (d.mnt / 'conf').unlink()
    for i in range(5):
        save(r, f'bad {i}')
    replace_database(d, lambda: (r.run('restore', good, '--db', d.db),
                                 d.coterie('cluster', 'init', '--db', d.db)))
    newest = r.backup()
    eq(latest(t, r)[0], newest)


@test
def a_prune_keeps_the_older_backup_that_was_restored(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    good = save(r, 'good')
    (d.mnt / 'conf').unlink()
    save(r, 'bad')
    replace_database(d, lambda: r.run('restore', good, '--db', d.db))
    r.backup()
    (d.mnt / 'conf').unlink()
    newest = save(r, 'all new')
    r.run('prune', '--keep-last', '1')
    eq(latest(t, r)[0], newest)


@test
def a_prune_keeps_what_shows_that_another_tree_was_interim(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    (d.mnt / 'more').touch()
    save(r, 'before')
    save(Repository(r.path, t.daemon('interim'), init=False), 'interim')
    newest = save(r, 'after')
    eq(latest(t, r)[0], newest)
    r.run('prune', '--keep-last', '1')
    eq(latest(t, r)[0], newest)
