"""Real programs at work on a tree of small files, for compare.py.

A job's rate is in files per second. pmxcfs refuses owners and modes, so it does less: tar and cp
report errors there, and rsync gets -rt. A job counts if the files have the right content."""
import random
import subprocess
import time
from pathlib import Path

from contenders import Coterie, Failure, Filesystem, Pmxcfs, enter
from rows import KIB, Result, Row

DIRECTORIES, FILES = 4, 200
COMMANDS = {  # in the directory $1; the sources are in $2
    'sed -i': 'sed -i s/^old/old/ "$1"/*/*',
    'rsync -a': 'rsync -a "$2/tree/" "$1"',
    'tar -x': 'tar -xf "$2/tree.tar" -C "$1"',
    'cp -a': 'cp -a "$2/tree/." "$1"',
    'git checkout': 'git --git-dir "$2/git" --work-tree "$1" checkout -qf',
    'rm -r': 'rm -r "$1"/*'}
BEGIN_WITH_FILES = ('sed -i', 'rm -r')


def contents(top: Path) -> dict[Path, bytes]:
    return {path.relative_to(top): path.read_bytes() for path in top.glob('*/*')}


def write(top: Path, files: dict[Path, bytes]) -> None:
    for name, content in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(content)


def make_sources(sources: Path) -> None:
    tree = sources / 'tree'
    write(tree, {Path(f'd{i % DIRECTORIES}/f{i}.conf'):
                 b'old ' + random.randbytes(KIB // 2).hex().encode()[5:] + b'\n'
                 for i in range(FILES)})
    subprocess.run(['touch', '-d', 'yesterday', *tree.glob('*/*')], check=True)
    subprocess.run(['tar', '-cf', sources / 'tree.tar', '-C', tree, '.'], check=True)
    git = ['git', f'--git-dir={sources / "git"}', f'--work-tree={tree}',
           '-c', 'user.name=bench', '-c', 'user.email=bench@localhost']
    for arguments in (['init', '-q'], ['add', '.'], ['commit', '-qm', 'files']):
        subprocess.run([*git, *arguments], check=True, cwd=tree)


def operations(contender: Filesystem) -> int:
    return int(contender.sequence()) if isinstance(contender, Coterie) else 0


def measure(contender: Filesystem, row: Row, sources: Path, result: Result) -> None:
    """Runs the job once on the first node, and adds that round to the result."""
    box, files = contender.boxes[0], contents(sources / 'tree')
    top = contender.mount(box) / row.path
    top.mkdir()
    if row.name in BEGIN_WITH_FILES:
        write(top, files)
    command = COMMANDS[row.name]
    if isinstance(contender, Pmxcfs):
        command = command.replace('rsync -a', 'rsync -rt')
    before, began = operations(contender), time.monotonic()
    done = subprocess.run([*enter(box.pid), 'sh', '-c', command, '-',
                           f'{contender.mountpoint}/{row.path}', sources],
                          capture_output=True, text=True)
    result.rates.append(FILES / (time.monotonic() - began))
    result.count += FILES
    result.operations += operations(contender) - before
    if contents(top) != ({} if row.name == 'rm -r' else files) or (
            done.returncode != 0 and isinstance(contender, Coterie)):
        raise Failure(f'{row.name} has failed on {contender.name}: {done.stderr[-500:]}')
    subprocess.run(['rm', '-r', top], check=True)
