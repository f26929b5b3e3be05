"""Compares a tree with what a released version showed of it (tests/data/released)."""
import hashlib
import json
import os
import re
import shutil
import stat
import subprocess
from pathlib import Path
from urllib.parse import quote

from daemon import BIN
from harness import eq
from machine import own_mounts, run

DATA = Path(__file__).resolve().parents[1] / 'data' / 'released'
FIXTURE = Path('/run/fixture')  # where the files were written, from 0.4.0 on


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


def same_contents(root, expected):
    """Compares what a revert or a restore brings back: no times, numbers or link counts."""
    lines = [re.sub(r' links=.* blocks=\d+', '', line) for line in describe(root)]
    same_lines(lines[1:], expected.read_text().splitlines())


def unpack(directory, version, name='fixtures'):
    """Returns the directory with what the release showed."""
    subprocess.run(['tar', '-C', directory, '--warning=no-timestamp', '--numeric-owner', '--xattrs',
                    '--xattrs-include=*', '-xf', DATA / version / f'{name}.tar.zst'],
                   check=True)
    return directory / 'expected'


def as_archived(root):
    """Describes all that an archive holds: also link counts and modification times."""
    return [re.sub(r' atime=.* blocks=\d+', '', line) for line in describe(root)][1:]


def same_as_archived(root, expected):
    same_lines(as_archived(root), expected.read_text().splitlines())


def ask(d, *words):
    return json.loads(d.coterie(*words, '--json').stdout)


def checked_daemon(t, name):
    coterie('check', t.dir / name / 'tree.db')
    return t.daemon(db=t.dir / name / 'tree.db')


def stop_and_check(d):
    d.stop()
    coterie('check', d.db)


def revert_to_each(d, expected, prefix, positions=None):
    """By default, to every position that has a file PREFIX-POSITION."""
    positions = positions or sorted(path.name.removeprefix(prefix + '-')
                                    for path in expected.glob(prefix + '-*'))
    assert positions
    for position in positions:
        d.coterie('revert', d.mnt, '--to', position)
        same_contents(d.mnt, expected / f'{prefix}-{position}')


def as_member(d):
    """In a new network namespace the daemon finds no corosync, so it has only its files."""
    command = ['unshare', '--net', *(word for word in d.command() if word != '--standalone')]
    d.command = lambda: command
    return d


def complaints_about_notes(d):
    return re.findall(r'.*(?:tree\.db-no[td]e|\bnote\b).*', d.log.read_text())


def in_the_same_boot(t, name):
    """A daemon for the database `name`, with the run directory and the boot id that it had."""
    own_mounts()
    saved = t.dir / f'{name}-run'
    run('mount', '-n', '--bind', saved / 'boot_id', '/proc/sys/kernel/random/boot_id')
    d = t.daemon(db=t.dir / name / 'tree.db', start=False)
    shutil.copytree(saved, d.run_dir, dirs_exist_ok=True)
    return d


def agree(got, wanted, *keys):
    """Compares two lists of JSON objects by these keys. Later versions may add others."""
    assert wanted
    eq(*([[item.get(key) for key in keys] for item in items] for items in (got, wanted)))


def same_json_lines(got, expected):
    eq(got, [json.loads(line) for line in expected.read_text().splitlines()])


def same_versions(command, mnt, expected, top='app'):
    """Here and below, command(WORD...) runs coterie beside the daemon whose mount is `mnt`."""
    versions = json.loads(command('history', f'{mnt}/{top}', '--json').stdout)['versions']
    keys = 'position', 'path', 'change', 'node', 'uid', 'program'
    same_json_lines([[v[key] for key in keys] for v in versions], expected)


def cksum(text):
    return subprocess.check_output(['cksum'], input=os.fsencode(text)).decode().strip()


def same_shown(command, mnt, expected):
    """Each line has a path, a position, and the cksum(1) of its content then, or `refused`."""
    for line in expected.read_text().splitlines():
        path, at, wanted = line.split(' ', 2)
        done = command('show', f'{mnt}/{path}', '--at', at, check=False)
        eq('refused' if done.returncode else cksum(done.stdout), wanted, line)


def same_conflicts(command, expected):
    rows = json.loads(command('conflicts', '--json').stdout)
    keys = 'path', 'node', 'contested', 'estimate'
    same_json_lines([sorted([row[key] for key in keys] for row in rows)], expected)


def same_settings(command, expected):
    """Compares locks_max, and the entries of the cluster log that have the tag `fixture`."""
    log = json.loads(command('log', '--json').stdout)
    texts = ''.join(entry['text'] + '\n' for entry in log if entry['tag'] == 'fixture')
    eq(command('get', 'locks_max').stdout.strip() + ' ' + texts, expected.read_text())


def lease_token(command):
    return int(command('lock', 'job', '--', 'printenv', 'COTERIE_LOCK_TOKEN').stdout)
