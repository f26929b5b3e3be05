"""The real programs of the last release, built from the git history and kept in the cache.

usage: releases.py BUILD-DIR      builds them, ahead of the tests that need them
"""
import fcntl
import inspect
import shutil
import subprocess
import sys
from pathlib import Path

import cache
from machine import Skip, need_program

ROOT = Path(__file__).resolve().parents[2]
LAST = '0.10.0'
COMMIT = 'cff37633'
NO_HISTORY = 'needs the commit of the last release, which a tarball or shallow clone lacks'


def git(*words, check=True):
    return subprocess.run(['git', '-c', f'safe.directory={ROOT}', '-C', ROOT, *words],
                          stdout=subprocess.PIPE, check=check).stdout


def need_commit():
    if not (ROOT / '.git').exists():
        raise Skip(NO_HISTORY)
    need_program('git')
    if git('rev-parse', '--quiet', '--verify', COMMIT + '^{commit}', check=False):
        return
    if git('rev-parse', '--is-shallow-repository').strip() == b'true':
        raise Skip(NO_HISTORY)
    raise Skip(f'this repository lacks {COMMIT}, the commit of {LAST}')  # CI does not allow it


def build(directory):
    subprocess.run(['tar', '-x', '-C', directory], input=git('archive', COMMIT), check=True)
    # Without optimization for speed, and without -Werror for compilers newer than the release.
    for command in (['cmake', '-B', 'build', '-G', 'Ninja', '-DBUILD_TESTING=OFF',
                     '-DCMAKE_BUILD_TYPE=Debug', '-DCMAKE_C_FLAGS_DEBUG=-w -pipe',
                     '-DCOTERIE_WERROR=OFF', '-DCOTERIE_CACHE='],
                    ['ninja', '-C', 'build', 'coteried', 'coterie', 'coteried-pmxcfs']):
        done = subprocess.run(command, cwd=directory, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        assert done.returncode == 0, done.stdout[-3000:]
    return directory / 'build/bin'


def make_once(directory, make):
    """Calls make(SCRATCH) unless `directory` exists, and renames its result to `directory`."""
    directory.parent.mkdir(parents=True, exist_ok=True)
    with open(f'{directory}.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests that run side by side share the work
        if not directory.exists():
            scratch = Path(f'{directory}.new')
            shutil.rmtree(scratch, ignore_errors=True)  # of an interrupted run
            scratch.mkdir()
            make(scratch).rename(directory)
            shutil.rmtree(scratch)
    return directory


def cached():
    need_commit()
    key = cache.key(COMMIT, inspect.getsource(build), cache.toolchain())
    return make_once(cache.directory('releases') / f'{LAST}-{key}', build)


def programs(build_dir):
    """The directory with the programs, below BUILD-DIR/releases.

    It is a copy, because the tests' other users and machines cannot reach the cache."""
    return make_once(Path(build_dir, 'releases', LAST, 'bin'),
                     lambda scratch: shutil.copytree(cached(), scratch / 'bin', symlinks=True))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        said = subprocess.check_output([programs(sys.argv[1]) / 'coteried', '--version'], text=True)
        assert LAST in said.split(), said
    except Skip as e:
        print(f'skipped: {e}')
        sys.exit(77)


if __name__ == '__main__':
    main()
