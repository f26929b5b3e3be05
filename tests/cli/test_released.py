"""What released versions wrote (tests/data/released) opens whole and takes writes."""
import errno
import hashlib
import json
import os
import re
import stat
import subprocess
from pathlib import Path
from urllib.parse import quote

from daemon import BIN
from harness import eq, fails, group_options, test

group_options(__name__, tier='quick', labels=['asan-nightly'])

DATA = Path(__file__).resolve().parent.parent / 'data' / 'released'


def describe(root, name=b'.'):
    """Yields the manifest's line for each name in the tree."""
    path = os.path.join(bytes(root), name)
    s = os.lstat(path)
    line = (f'{quote(name)} {stat.filemode(s.st_mode)} {s.st_uid}:{s.st_gid} links={s.st_nlink} '
            f'mtime={s.st_mtime_ns} atime={s.st_atime_ns} ctime={s.st_ctime_ns} '
            f'inode={s.st_ino} blocks={s.st_blocks}')
    if stat.S_ISREG(s.st_mode):
        with open(path, 'rb') as f:
            line += f' size={s.st_size} sha256={hashlib.sha256(f.read()).hexdigest()}'
    elif stat.S_ISLNK(s.st_mode):
        line += f' target={quote(os.readlink(path))}'
    elif stat.S_ISCHR(s.st_mode) or stat.S_ISBLK(s.st_mode):
        line += f' device={os.major(s.st_rdev)}:{os.minor(s.st_rdev)}'
    for key in sorted(map(os.fsencode, os.listxattr(path, follow_symlinks=False))):
        value = os.getxattr(path, key, follow_symlinks=False)
        shown = value.hex() if len(value) <= 64 else 'sha256:' + hashlib.sha256(value).hexdigest()
        line += f' xattr:{quote(key)}={shown}'
    yield line
    if stat.S_ISDIR(s.st_mode):
        for child in sorted(os.listdir(path)):
            yield from describe(root, os.path.join(name, child))


def same_lines(got, wanted):
    for a, b in zip(got, wanted, strict=True):
        eq(a, b)


def compare(d, manifest):
    same_lines(describe(d.mnt), re.findall(r'^\..*', manifest, re.M))
    for key, value in re.findall(r'^setting (\w+)=(.*)', manifest, re.M):
        eq(d.coterie('get', key).stdout.strip(), value, key)
    log = json.loads(d.coterie('log', '--json').stdout)
    for entry, old in zip(log, map(json.loads, re.findall('^log (.*)', manifest, re.M)),
                          strict=True):
        eq({key: entry[key] for key in old}, old)  # later versions may add keys


def coterie(*argv):
    return subprocess.check_output([BIN / 'coterie', *argv], text=True)


def verify(t, name):
    fixture, db = DATA / '0.1.0' / name, t.dir / 'tree.db'
    subprocess.run(['tar', '-C', t.dir, '-xf', fixture.with_suffix('.tar.zst')], check=True)
    if name == 'backup':
        coterie('restore', db.with_suffix('.backup'), '--db', db)
    coterie('check', db)
    d = t.daemon(db=db)
    compare(d, fixture.with_suffix('.manifest').read_text())
    eq(d.status()['digest'], fixture.with_suffix('.digest').read_text().strip())
    with open(d.mnt / 'first/text', 'a') as f:
        f.write('more\n')
    written = list(describe(d.mnt))
    d.stop()
    eq(d.check().returncode, 0)
    d.start()
    same_lines(describe(d.mnt), written)
    eq((d.mnt / 'first/text').read_text()[-5:], 'more\n')
    backup = db.with_name('new.backup')
    for level, version in (1, 1), (3, 2):
        eq(d.status()['feature_level'], level)
        d.coterie('backup', backup, '--replace')
        eq(backup.read_bytes()[8], version, 'version of the backup')
        d.coterie('cluster', 'upgrade')


@test
def after_a_clean_stop(t):
    verify(t, 'clean')


@test
def after_a_kill(t):
    verify(t, 'killed')


@test
def from_a_backup(t):
    verify(t, 'backup')


def unpack_0_2_0(t):
    subprocess.run(['tar', '-C', t.dir, '-xf', DATA / '0.2.0/fixtures.tar.zst'], check=True)
    return t.dir / 'expected'


def same_contents(root, expected):
    """Compares what a revert or a restore brings back: no times, numbers or link counts."""
    lines = [re.sub(r' links=.* blocks=\d+', '', line) for line in describe(root)]
    same_lines(lines[1:], expected.read_text().splitlines())


@test
def a_database_keeps_its_rules_and_history(t):
    expected, db = unpack_0_2_0(t), t.dir / 'db/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    compare(d, (expected / 'manifest').read_text())
    rules = json.loads(d.coterie('rule', 'list', '--json').stdout)
    for rule, old in zip(rules, json.loads((expected / 'rules').read_text()), strict=True):
        eq({key: rule[key] for key in old}, old)
    fails(errno.EEXIST, (d.mnt / 'hosts/b/1.conf').write_text, '1')
    for position in '1.151', '1.157', '1.295':
        d.coterie('revert', d.mnt, '--to', position)
        same_contents(d.mnt, expected / ('at-' + position))
    d.stop()
    coterie('check', db)


@test
def a_backup_of_format_2_is_restored(t):
    expected, db = unpack_0_2_0(t), t.dir / 'restored.db'
    coterie('restore', t.dir / 'tree.backup', '--db', db)
    same_contents(t.daemon(db=db).mnt, expected / 'last-backup')


@test
def a_repository_and_its_stream_are_restored(t):
    expected = unpack_0_2_0(t)
    coterie('repo', 'init', t.dir / 'imported')
    coterie('repo', 'import', t.dir / 'imported', t.dir / 'stream')
    for repo in t.dir / 'repo', t.dir / 'imported':
        coterie('repo', 'verify', repo)
        first, _ = json.loads(coterie('repo', 'list', repo, '--json'))
        for backup, name in (first['id'], 'first-backup'), ('latest', 'last-backup'):
            coterie('repo', 'restore', repo, backup, '--to', repo.with_suffix('.' + name))
            same_contents(repo.with_suffix('.' + name), expected / name)
