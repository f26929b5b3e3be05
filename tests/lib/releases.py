"""The real programs of released versions, built from the git history and kept in the cache.

usage: releases.py BUILD-DIR      builds them all, ahead of the tests that need them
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
COMMITS = {
    '0.1.0': '8b1c4ec',
    '0.2.0': '2baf113',
    '0.3.0': 'd8b9809f',
    '0.4.0': '201e02e0',
    '0.5.0': '13c9ca07',
    '0.6.0': '2760ebe6',
    '0.7.0': '8df750c7',
    '0.8.0': '8b59b19c',
}
LAST = list(COMMITS)[-1]
PRECOMPILE = ROOT / 'tests/lib/precompile_release.cmake'
NO_HISTORY = 'needs the commits of earlier releases, which a tarball or shallow clone lacks'


def since(version):
    """That release and all later ones."""
    versions = list(COMMITS)
    return versions[versions.index(version):]


def git(*words, check=True):
    return subprocess.run(['git', '-c', f'safe.directory={ROOT}', '-C', ROOT, *words],
                          stdout=subprocess.PIPE, check=check).stdout


def commit_of(version):
    if not (ROOT / '.git').exists():
        raise Skip(NO_HISTORY)
    need_program('git')
    commit = COMMITS[version]
    if git('rev-parse', '--quiet', '--verify', commit + '^{commit}', check=False):
        return commit
    if git('rev-parse', '--is-shallow-repository').strip() == b'true':
        raise Skip(NO_HISTORY)
    raise Skip(f'this repository lacks {commit}, the commit of {version}')  # CI does not allow it


def build(commit, directory):
    subprocess.run(['tar', '-x', '-C', directory], input=git('archive', commit), check=True)
    # Later releases precompile their headers themselves.
    own = (directory / 'cmake/CoteriePrecompile.cmake').exists()
    precompile = [] if own else [f'-DCMAKE_PROJECT_INCLUDE={PRECOMPILE}']
    profile = ['coteried-pmxcfs'] if (directory / 'src/profile').exists() else []
    # Without optimization for speed, and without -Werror for compilers newer than the release.
    for command in (['cmake', '-B', 'build', '-G', 'Ninja', '-DBUILD_TESTING=OFF',
                     '-DCMAKE_BUILD_TYPE=Debug', '-DCMAKE_C_FLAGS_DEBUG=-w -pipe',
                     '-DCOTERIE_WERROR=OFF', *precompile],
                    ['ninja', '-C', 'build', 'coteried', 'coterie', *profile]):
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


def cached(version):
    commit = commit_of(version)
    key = cache.key(commit, inspect.getsource(build), cache.toolchain())
    return make_once(cache.directory('releases') / f'{version}-{key}',
                     lambda scratch: build(commit, scratch))


def programs(build_dir, version):
    """The directory with the programs of `version`, below BUILD-DIR/releases.

    It is a copy, because the tests' other users and machines cannot reach the cache."""
    return make_once(Path(build_dir, 'releases', version, 'bin'),
                     lambda scratch: shutil.copytree(cached(version), scratch / 'bin',
                                                     symlinks=True))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        for version in COMMITS:
            said = subprocess.check_output([programs(sys.argv[1], version) / 'coteried',
                                            '--version'], text=True)
            assert version in said.split(), said
    except Skip as e:
        print(f'skipped: {e}')
        sys.exit(77)


if __name__ == '__main__':
    main()
