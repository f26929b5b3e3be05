"""Databases and backups of released versions (tests/data/released) open whole and take writes."""
import hashlib
import json
import os
import re
import stat
import subprocess
from pathlib import Path
from urllib.parse import quote

from daemon import BIN
from harness import at_least, eq, test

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


def compare(d, fixture):
    manifest = fixture.with_suffix('.manifest').read_text()
    same_lines(describe(d.mnt), re.findall(r'^\..*', manifest, re.M))
    for key, value in re.findall(r'^setting (\w+)=(.*)', manifest, re.M):
        eq(d.coterie('get', key).stdout.strip(), value, key)
    log = json.loads(d.coterie('log', '--json').stdout)
    for entry, old in zip(log, map(json.loads, re.findall('^log (.*)', manifest, re.M)),
                          strict=True):
        eq({key: entry[key] for key in old}, old)  # later versions may add keys
    eq(d.status()['digest'], fixture.with_suffix('.digest').read_text().strip())


def verify(t, name):
    releases = sorted(path for path in DATA.iterdir() if path.is_dir())
    at_least(len(releases), 1, 'releases')
    for release in releases:
        db = t.dir / ('db-' + release.name) / 'tree.db'
        db.parent.mkdir()
        subprocess.run(['tar', '-C', db.parent, '-xf', release / (name + '.tar.zst')], check=True)
        if name == 'backup':
            subprocess.check_output([BIN / 'coterie', 'restore', db.with_suffix('.backup'),
                                     '--db', db])
        subprocess.check_output([BIN / 'coterie', 'check', db])
        d = t.daemon(release.name, db=db)
        compare(d, release / name)
        with open(d.mnt / 'first/text', 'a') as f:
            f.write('more\n')
        written = list(describe(d.mnt))
        d.stop()
        eq(d.check().returncode, 0)
        d.start()
        same_lines(describe(d.mnt), written)
        eq((d.mnt / 'first/text').read_text()[-5:], 'more\n')
        backup = db.with_name('new.backup')
        for level in 1, 2:
            eq(d.status()['feature_level'], level)
            d.coterie('backup', backup, '--replace')
            eq(backup.read_bytes()[8], level, 'version of the backup')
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
