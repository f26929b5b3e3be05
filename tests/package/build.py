"""Packages of this version in BUILD/package-test/now; from its source tarball, as packages are made anywhere, those of a later version in BUILD/package-test/next."""
import re
import shutil
import tempfile
from pathlib import Path

from roots import group_options, run, test

group_options(__name__, properties={'FIXTURES_SETUP': 'packages'})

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


@test(tier='nightly', programs=('dpkg-deb', 'cpack'))
def the_source_and_its_tarball_give_packages(source, work):
    for name in ('now', 'next'):
        shutil.rmtree(work / name, ignore_errors=True)
    make(source, work / 'now')
    with tempfile.TemporaryDirectory(dir=work) as place:
        run('tar', '-xf', next((work / 'now').glob('coterie-*.tar.gz')), '-C', place)
        copy = next(Path(place).iterdir())
        for name in ('CMakeLists.txt', '.gitignore', 'tests/package/build.py'):
            assert (copy / name).is_file(), name
        assert not any((copy / name).exists() for name in ('.git', 'build'))
        text = (copy / 'CMakeLists.txt').read_text()
        (copy / 'CMakeLists.txt').write_text(re.sub(r'(project\(coterie VERSION \d+\.\d+)\.\d+', r'\1.99', text))
        make(copy, work / 'next')
    for name in ('now', 'next'):
        keep_results(work / name)
    assert len(list((work / 'next').glob('coteried_*.99-1_*.deb'))) == 1, list((work / 'next').glob('*'))


def main(tests, functions, build):
    for function in functions:
        tests.run(function, Path(__file__).resolve().parents[2], build / 'package-test')
