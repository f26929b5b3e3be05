#!/usr/bin/env python3
"""Chooses what `tools/test.sh changed COMMIT` runs, and writes two directories for CTest.

BUILD/changed has the quick tier and the entries that the changed files affect, and BUILD/repeated
the tests that are new or changed. Uncommitted changes count. Nightly entries are only named.
"""
import argparse
import ast
import dataclasses
import functools
import os
import re
import subprocess
import tempfile
import tomllib
from fnmatch import fnmatchcase
from pathlib import Path

import entries
from entries import ROOT, git

TABLE = Path(__file__).with_name('changed.toml')
STATIC = ('layers.*', 'lint.*')  # tools/test.sh has run these before
# An import, or the name of a program that a test starts.
USE = re.compile(r'^ *(?:from|import) +(\w+)|(\w+)\.py[\'"]', re.M)
C_TEST = re.compile(r'START_TEST\((\w+)\)(.*?)END_TEST', re.S)


def matches(name, patterns):
    return any(fnmatchcase(name, pattern) for pattern in patterns)


def changed_paths(commit):
    names = (git('diff', '-z', '--name-only', '--no-renames', commit, '--')
             + git('ls-files', '-z', '--others', '--exclude-standard'))
    return sorted(set(os.fsdecode(names).split('\0')) - {''})


@functools.cache
def modules_used():
    return {path: {a or b for a, b in USE.findall(path.read_text())}
            for path in (ROOT / 'tests').rglob('*.py')}


def users_of(module):
    """The module and all Python files of the tests that use it, directly or not."""
    found, new = set(), {module}
    while new:
        found |= new
        names = {path.stem for path in new} - {'run'}  # each folder has its own
        new = {path for path, used in modules_used().items() if used & names} - found
    return set(map(str, found))


def affected_by(path, every, rows):
    """The names of the entries that run this file, and of those that the table gives for it."""
    files = users_of(ROOT / path) if matches(path, ['tests/*.py']) else {str(ROOT / path)}
    names = {e.name for e in every if files & {*e.command, *e.get('REQUIRED_FILES')}}
    patterns = next((row['entries'] for row in rows if matches(path, row['paths'])), None)
    if patterns is None and not names:
        print(f'{TABLE.name} does not know {path}, so all entries run')
        patterns = ['*']
    return names | {e.name for e in every if matches(e.name, patterns or ())}


def definitions(root, paths):
    """(folder, name, text) of the Python functions and C tests in these files."""
    found = set()
    for path in map(Path, paths):
        if path.parts[0] != 'tests' or not (root / path).is_file():
            continue
        if path.suffix == '.py':
            found |= {(path.parts[1], node.name, ast.dump(node))
                      for node in ast.parse((root / path).read_text()).body
                      if isinstance(node, ast.FunctionDef)}
        elif path.suffix == '.c' and path.parts[1] == 'unit':
            found |= {('unit.' + path.parts[2], name, ''.join(text.split()))
                      for name, text in C_TEST.findall((root / path).read_text())}
    return found


@functools.cache
def listed(python, runner):
    """(group, name, tier) of a runner's tests, including those that no `def` names."""
    if not runner.exists():
        return []
    lines = subprocess.check_output([python, runner, '--list'], text=True).splitlines()
    return [line.split() for line in lines]


def to_repeat(chosen, paths, old):
    """Entries that run only the tests that the tree in `old` lacks, or has with another text."""
    edited = {d[:2] for d in definitions(ROOT, paths) - definitions(old, paths)}
    scripts = [path for path in paths if matches(path, ['*CMakeLists.txt', '*.cmake'])]
    before, after = ({name for path in scripts if (root / path).exists()
                      for name in re.findall(r'add_test\(NAME (\S+)', (root / path).read_text())}
                     for root in (old, ROOT))
    for e in chosen:
        if e.name in after - before:
            yield e
        elif e.get('REQUIRED_FILES'):  # of lib/registry.py
            python, runner, *_, group, _, tier = e.command
            runner = Path(runner).relative_to(ROOT)
            known = {name for _, name, _ in listed(python, old / runner)}
            only = [f'--only={name}' for g, name, t in listed(python, ROOT / runner)
                    if (g, t) == (group, tier)
                    and (name not in known or (runner.parts[1], name) in edited)]
            if only:
                yield dataclasses.replace(e, command=e.command + only)
        else:
            for name in sorted(name for folder, name in edited if folder == e.name):
                one = dataclasses.replace(e, name=f'{e.name}.{name}')
                yield one.with_environment(COTERIE_ONLY=name)


def check_table(every, rows):
    stale = [pattern for row in rows for pattern in row['entries']
             if not any(fnmatchcase(e.name, pattern) for e in every)]
    if stale:
        raise SystemExit(f'{TABLE.name} names entries that do not exist: {" ".join(stale)}')


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=Path)
    parser.add_argument('commit')
    options = parser.parse_args()
    every, rows = entries.read(options.build), tomllib.loads(TABLE.read_text())['row']
    check_table(every, rows)
    paths = changed_paths(options.commit)
    affected = {name for path in paths for name in affected_by(path, every, rows)}
    chosen = [e for e in every if not matches(e.name, STATIC)
              and ('quick' in e.labels or e.name in affected and e.labels & {'standard', 'full'})]
    with tempfile.TemporaryDirectory() as old:
        subprocess.run(['tar', '-x', '-C', old], input=git('archive', options.commit), check=True)
        repeated = list(to_repeat(chosen, paths, Path(old)))
    entries.write(options.build / 'changed', chosen)
    entries.write(options.build / 'repeated', repeated)
    print(f'{len(paths)} changed files; {len(chosen)} entries run, {len(repeated)} are repeated')
    if nightly := [e.name for e in every if e.name in affected and 'nightly' in e.labels]:
        print('affected, but left to the nightly tier:', *nightly)


if __name__ == '__main__':
    main()
