#!/usr/bin/env python3
"""Packages of this version in WORK/now; from its source tarball, as packages are made anywhere, those of a later version in WORK/next.

usage: build.py SOURCE WORK      exit status 77: nothing to build with
"""
import re
import shutil
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
from roots import exit_with, need_programs, need_root, run

NAMES = ['coterie-dbgsym', 'coterie-doc', 'coterie-pmxcfs-dbgsym', 'coterie-pmxcfs', 'coterie', 'coteried-dbgsym', 'coteried']


def make(source, place):
    run(source / 'tools/package.sh', place, timeout=3600)
    found = [p.name.split('_')[0] for p in sorted(place.glob('*.deb'))]
    assert found == NAMES, found


def keep_results(place):
    """The build's own files are many."""
    for path in place.iterdir():
        if path.suffix not in ('.deb', '.gz'):
            shutil.rmtree(path) if path.is_dir() else path.unlink()


def main():
    source, work = map(Path, sys.argv[1:])
    need_root()
    need_programs('dpkg-deb', 'cpack')
    for name in ('now', 'next'):
        shutil.rmtree(work / name, ignore_errors=True)
    make(source, work / 'now')
    with tempfile.TemporaryDirectory(dir=work) as place:
        run('tar', '-xf', next((work / 'now').glob('coterie-*.tar.gz')), '-C', place)
        copy = next(Path(place).iterdir())
        text = (copy / 'CMakeLists.txt').read_text()
        (copy / 'CMakeLists.txt').write_text(re.sub(r'(project\(coterie VERSION \d+\.\d+)\.\d+', r'\1.99', text))
        make(copy, work / 'next')
    for name in ('now', 'next'):
        keep_results(work / name)
    assert len(list((work / 'next').glob('coteried_*.99-1_*.deb'))) == 1, list((work / 'next').glob('*'))
    print('packages of two versions; the tarball builds')
    return 0


if __name__ == '__main__':
    exit_with(main)
