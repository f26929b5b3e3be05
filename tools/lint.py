#!/usr/bin/env python3
"""Runs the linters on every source file that tools/lint-exempt.txt does not list.

A file is skipped if it has passed with the same text, headers, flags, linter and settings.
"""
import argparse
import functools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / 'tests/lib'))
import cache  # noqa: E402

EXEMPT = Path('tools/lint-exempt.txt')
ROOTS = ('.ci', 'bench', 'cmake', 'docs', 'src', 'systemd', 'tests', 'tools')
INPUT_DATA = ('tests/data', 'tests/fuzz/corpus')
SUFFIXES = {'.c': 'c', '.h': 'c', '.py': 'python', '.sh': 'shell'}
LINTERS = ('clang-format', 'clang-tidy', 'flake8', 'mypy', 'shellcheck')
CLANG_FORMAT, CLANG_TIDY = 'clang-format-22', 'clang-tidy-22'
TIDY_BATCH = 16  # files per process; starting one costs more than checking most headers
# All checks run, but the analyzer follows fewer paths per function (its default: 225,000 nodes).
SHORT_ANALYSIS = ('-Xclang', '-analyzer-config', '-Xclang', 'max-nodes=3000')
SETTINGS = ('.clang-format', '.clang-tidy', '.flake8', '.shellcheckrc', 'lint.py')
INCLUDE = re.compile(rb'^ *# *include *["<](?:\.\./)*(.*?)[">]', re.M)
BODY = re.compile(r'\) *\{')
# What Clang cannot use of GCC's commands: the precompiled header, and some options.
GCC_ONLY = re.compile(r' (-Winvalid-pch .*cmake_pch\.h"?|-fhardened|-Wno-hardened'
                      r'|-fzero-init-padding-bits=all|-ffat-lto-objects)')


def language(path: Path) -> str | None:
    if path.suffix in SUFFIXES:
        return SUFFIXES[path.suffix]
    with path.open('rb') as file:
        script = re.match(rb'#!.*\b(?:(python3?)|(?:ba|da)?sh)\b', file.readline(200))
    if not script:
        return None
    return 'python' if script[1] else 'shell'


def git_files(*words: str) -> list[str]:
    names = subprocess.check_output(['git', '-c', f'safe.directory={Path.cwd()}', *words])
    return [os.fsdecode(name) for name in names.split(b'\0')]


def changed_since(commit: str) -> set[str]:
    return {*git_files('diff', '-z', '--name-only', commit, '--'),
            *git_files('ls-files', '-z', '--others', '--exclude-standard')}


def project_files() -> Iterator[Path]:
    """Asks git, so that new directories count too. A source tarball has only ROOTS."""
    if Path('.git').exists():
        yield from map(Path, git_files('ls-files', '-z', '--cached', '--others',
                                       '--exclude-standard'))
    else:
        for root in ROOTS:
            yield from Path(root).rglob('*')


def files_to_check() -> dict[str, list[str]]:
    """The paths that are not exempt, by language."""
    exempt = {Path(line) for line in EXEMPT.read_text().splitlines() if not line.startswith('#')}
    gone = sorted(str(path) for path in exempt if not path.exists())
    if gone:
        sys.exit(f'lint.py: {EXEMPT} lists missing files; update their lines: {" ".join(gone)}')
    files: dict[str, list[str]] = {name: [] for name in SUFFIXES.values()}
    for path in sorted(set(project_files()) - exempt):
        if path.is_file() and not any(map(path.is_relative_to, INPUT_DATA)):
            if name := language(path):
                files[name].append(str(path))
    return files


@functools.cache
def files_by_name() -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for path in sorted(filter(Path.is_file, project_files())):
        found.setdefault(path.name, []).append(str(path))
    return found


@functools.cache
def included_by(path: str) -> set[str]:
    """Where several of the project's files fit a name, they all count."""
    found = set()
    for name in map(os.fsdecode, INCLUDE.findall(Path(path).read_bytes())):
        fitting = {other for other in files_by_name().get(os.path.basename(name), ())
                   if other.endswith('/' + name)}
        found |= fitting & {os.path.join(os.path.dirname(path), name)} or fitting
    return found


def with_headers(path: str) -> set[str]:
    found, new = set(), {path}
    while new:
        found |= new
        new = {header for file in new for header in included_by(file)} - found
    return found


def write_compile_commands(build: str, directory: str) -> dict[str, str]:
    """Copies the build's commands in a form that Clang accepts.
    Returns those of each source, without the place of the clone."""
    entries = json.loads(Path(build, 'compile_commands.json').read_text())
    commands: dict[str, str] = {}
    for entry in entries:
        entry['command'] = GCC_ONLY.sub('', entry['command'])
        path = os.path.relpath(entry['file'])
        commands[path] = commands.get(path, '') + entry['command'].replace(os.getcwd(), '')
    Path(directory, 'compile_commands.json').write_text(json.dumps(entries))
    return commands


def headers_with_a_source(files: list[str]) -> set[str]:
    """The headers that need no parse of their own. A source includes them first, which shows
    that they compile alone, and they define no function, which the analyzer would skip there."""
    found = set()
    for source in (Path(path) for path in files if path.endswith('.c')):
        first = re.search(r'^#.*', source.read_text('utf-8'), re.M)
        name = first and re.fullmatch(r'#include "(.*)"', first[0])
        if not name:
            continue
        layer = Path(*source.parts[:2])
        places = (directory / name[1] for directory in (source.parent, layer / 'include', layer))
        header = next(filter(Path.exists, places), None)
        if header and str(header) in files and not BODY.search(header.read_text('utf-8')):
            found.add(str(header))
    return found


def run(command: list[str], files: list[str], inputs: Callable[[str], object]) -> bool:
    """inputs(path) is what the result for a file depends on, besides the linter."""
    if not shutil.which(command[0]):
        print(f'{command[0]} is not installed; run tools/install-packages.sh --tests')
        return False
    settings = [cache.digest(path) for name in SETTINGS
                for path in (name, *files_by_name().get(name, ())) if os.path.exists(path)]
    linter = cache.key(subprocess.check_output([command[0], '--version']), settings,
                       command[0] == CLANG_TIDY and cache.toolchain())
    directory = cache.directory('lint')
    marks = {path: directory / cache.key(linter, path, inputs(path)) for path in files}
    files = [path for path in files if not marks[path].exists()]

    def check(paths: list[str]) -> bool:
        done = subprocess.run(command + paths, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, errors='replace')
        if done.returncode != 0:
            print(done.stdout)
            return False
        for path in paths:
            marks[path].touch()
        return True

    if command[0] != CLANG_TIDY:
        return not files or check(files)
    batches = (files[at:at + TIDY_BATCH] for at in range(0, len(files), TIDY_BATCH))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return all(list(pool.map(check, batches)))


def lint(files: dict[str, list[str]], chosen: Sequence[str], build: str, deep: bool) -> int:
    commands = tempfile.TemporaryDirectory()
    if 'clang-tidy' in chosen:
        if not Path(build, 'compile_commands.json').exists():
            sys.exit(f'lint.py: {build} has no compile_commands.json; '
                     f'run cmake -B {build} -G Ninja')
        flags = write_compile_commands(build, commands.name)
    words = () if deep else SHORT_ANALYSIS
    # A header borrows the flags of a file nearby, whose program may use fewer layers.
    includes = tuple(f'-I{path.resolve()}' for path in sorted(Path('src').glob('*/include')))
    extra = [f'--extra-arg={word}' for word in words + includes]
    # The other headers are checked by themselves, so exempt ones raise nothing where included.
    included = headers_with_a_source(files['c'])
    extra.append(f'--header-filter=(^|/)({"|".join(map(re.escape, sorted(included)))})$')

    def inputs(linter: str, path: str) -> object:
        if linter == 'clang-tidy':
            return words, flags.get(path), [(file, cache.digest(file), file in included)
                                            for file in sorted(with_headers(path))]
        # These two read the files that a file imports.
        read = {'mypy': files['python'], 'shellcheck': files['shell']}.get(linter, [path])
        return [(file, cache.digest(file)) for file in read]

    linters = {
        'clang-format': ([CLANG_FORMAT, '--dry-run', '-Werror'], files['c']),
        'clang-tidy': ([CLANG_TIDY, '--quiet', '-p', commands.name, *extra],
                       [path for path in files['c'] if path not in included]),
        'flake8': (['flake8'], files['python']),
        # Exempt modules have no annotations, but new code may import and call them.
        'mypy': (['mypy', '--strict', '--allow-untyped-calls', '--follow-imports=silent',
                  '--ignore-missing-imports', '--explicit-package-bases', '--scripts-are-modules',
                  f'--cache-dir={os.devnull}'],
                 [path for path in files['python'] if not path.startswith('tests/')]),
        'shellcheck': (['shellcheck'], files['shell']),
    }
    failed = 0
    for name in chosen:
        command, paths = linters[name]
        passed = run(command, paths, functools.partial(inputs, name))
        failed += not passed
        print(f'{"passed" if passed else "failed":8} {name} ({len(paths)} files)')
    commands.cleanup()
    print(f'{len(chosen) - failed} passed, {failed} failed')
    return 1 if failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--build', metavar='DIR',
                        help='the directory with compile_commands.json (default: build)')
    parser.add_argument('--only', action='append', choices=LINTERS)
    parser.add_argument('--deep', action='store_true',
                        help="explore as many paths as clang-tidy's analyzer does by default")
    parser.add_argument('--format', action='store_true', help='reformat the C files instead')
    parser.add_argument('--since', metavar='COMMIT',
                        help='only the files that differ from COMMIT, or whose headers do')
    options = parser.parse_args()
    build = os.path.abspath(options.build) if options.build else 'build'
    os.chdir(Path(__file__).resolve().parents[1])
    files = files_to_check()
    if options.since:
        changed = changed_since(options.since)
        files = {name: [path for path in paths if with_headers(path) & changed]
                 for name, paths in files.items()}
    if options.format:
        return subprocess.call([CLANG_FORMAT, '-i', *files['c']]) if files['c'] else 0
    return lint(files, options.only or LINTERS, build, options.deep)


if __name__ == '__main__':
    sys.exit(main())
