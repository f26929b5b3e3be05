"""Checks of the backups, dumps and repositories that a release wrote, for test_released.py."""
import json

from harness import eq
from released_files import (coterie, same_as_archived, same_contents, same_settings, stop_and_check,
                            unpack)


def a_backup_of_format_2_is_restored(t, version):
    expected, db = unpack(t.dir, version), t.dir / 'restored.db'
    coterie('restore', t.dir / 'tree.backup', '--db', db)
    same_contents(t.daemon(db=db).mnt, expected / 'last-backup')


def a_repository_and_its_stream_are_restored(t, version):
    expected = unpack(t.dir, version)
    coterie('repo', 'init', t.dir / 'imported')
    coterie('repo', 'import', t.dir / 'imported', t.dir / 'stream')
    for repo in t.dir / 'repo', t.dir / 'imported':
        coterie('repo', 'verify', repo)
        first, _ = json.loads(coterie('repo', 'list', repo, '--json'))
        for backup, name in (first['id'], 'first-backup'), ('latest', 'last-backup'):
            coterie('repo', 'restore', repo, backup, '--to', repo.with_suffix('.' + name))
            same_contents(repo.with_suffix('.' + name), expected / name)


def a_backup_and_a_dump_are_restored(t, version, level=3):
    expected, db = unpack(t.dir, version), t.dir / 'restored.db'
    coterie('restore', t.dir / 'tree.backup', '--db', db)
    restored, loaded = t.daemon('restored', db=db), t.daemon('loaded')
    eq(restored.status()['feature_level'], level)
    loaded.coterie('load', t.dir / 'tree.tar', '--numeric-owner')
    for d in restored, loaded:
        same_as_archived(d.mnt, expected / 'portable')
        stop_and_check(d)


def repositories_and_a_stream_are_restored(t, version, in_repo, in_mixed=0):
    """Restores every backup of `repo`, of its `stream` and of `mixed`, which have so many."""
    unpack(t.dir, version)
    coterie('repo', 'init', t.dir / 'imported')
    coterie('repo', 'import', t.dir / 'imported', t.dir / 'stream', '--sync-level', 'none')
    for name, prefix, count in (('repo', 'repo', in_repo), ('imported', 'repo', in_repo),
                                ('mixed', 'mixed', in_mixed)):
        if count:
            coterie('repo', 'verify', t.dir / name)
        manifests = list(t.dir.glob(f'expected/{prefix}-*'))
        eq(len(manifests), count)
        for manifest in manifests:
            backup = manifest.name.removeprefix(prefix + '-')
            restored = t.dir / (name + backup)
            coterie('repo', 'restore', t.dir / name, backup, '--to', restored)
            same_as_archived(restored, manifest)


def a_repository_names_its_trees_and_gives_a_database(t, version):
    expected, db = unpack(t.dir, version), t.dir / 'restored.db'
    backups = json.loads(coterie('repo', 'list', t.dir / 'repo', '--json'))
    eq(['{id} {tree}'.format(**b) for b in backups], (expected / 'trees').read_text().splitlines())
    coterie('repo', 'restore', t.dir / 'repo', backups[-1]['id'], '--db', db)
    d = t.daemon(db=db)
    same_as_archived(d.mnt, expected / 'portable')
    stop_and_check(d)


def same_backups(t, expected):
    repo = t.dir / 'repo'
    coterie('repo', 'verify', repo)
    manifests = list(expected.glob('repo-*'))
    eq(len(manifests), 2)
    for manifest in manifests:
        backup = manifest.name.removeprefix('repo-')
        coterie('repo', 'restore', repo, backup, '--to', t.dir / backup)
        same_as_archived(t.dir / backup, manifest)


def each_backup_of_a_repository_is_restored(t, version):
    same_backups(t, unpack(t.dir, version))


def a_backup_and_a_repository_are_restored(t, version, files='portable', settings=None):
    expected, repo = unpack(t.dir, version), t.dir / 'repo'
    same_backups(t, expected)
    for name, command in (('from-backup', ['restore', t.dir / 'tree.backup']),
                          ('from-repo', ['repo', 'restore', repo, 'latest'])):
        d = t.daemon(name, start=False)
        coterie(*command, '--db', d.db)
        same_as_archived(d.start().mnt, expected / files)
        if settings:
            same_settings(d.coterie, expected / settings)
        stop_and_check(d)
