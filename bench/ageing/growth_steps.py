"""The trees of growth.py, and the commands that it runs on them."""
import io
import os
import random
import shlex
import shutil
import subprocess
import tarfile
from collections.abc import Callable, Iterator

import days
from aged_tree import Tree
from versions import position

FILES_PER_DIRECTORY, FILE_BYTES = 100, 300
REWRITES, EDITS = 8, 6
Step = tuple[str, list[str]]  # the title of a row, and the words of the command


def names(files: int) -> list[str]:
    return [f'app/{n // FILES_PER_DIRECTORY}/{n}.conf' for n in range(files)]


def load(tree: Tree, paths: list[str], seed: int) -> None:
    r, archive = random.Random(seed), io.BytesIO()
    with tarfile.open(fileobj=archive, mode='w', format=tarfile.USTAR_FORMAT) as tar:
        for path in paths:
            entry = tarfile.TarInfo(path)
            entry.size = FILE_BYTES
            tar.addfile(entry, io.BytesIO(days.excerpt(r, FILE_BYTES)))
    file = tree.root.parent / 'input.tar'
    file.write_bytes(archive.getvalue())
    tree.coterie('load', '--merge', file)
    tree.advance(days.HOUR)


def populate(tree: Tree, files: int, aged: bool) -> None:
    """Ageing rewrites each file, in random order, and passes as many unique names."""
    paths = names(files)
    (tree.root / 'health').mkdir()
    for seed in range(REWRITES if aged else 0):
        load(tree, random.Random(seed).sample(paths, files), seed)
    for _ in range(files if aged else 0):
        path = tree.root / 'health' / days.unique_name()
        days.create(path, b'ok\n')
        path.unlink()
    tree.advance(days.HOUR)
    load(tree, paths, REWRITES)


def in_own_job(tree: Tree, script: str) -> None:
    subprocess.run(['sh', '-ec', script], cwd=tree.root, check=True, start_new_session=True)
    tree.advance(days.HOUR)


def steps(tree: Tree) -> Iterator[Step]:
    """The caller runs each command before it takes the next."""
    out = tree.root.parent / 'out'
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir()
    before = position(tree.daemon.status())
    for n in range(EDITS):
        in_own_job(tree, f'echo {before} >>app/0/{n}.conf')
    tree.daemon.sync(checkpoint=True)
    places = {'DIR': tree.root / 'app', 'FILE': tree.root / 'app/0/1.conf', 'TREE': tree.root,
              'OUT': out, 'WHEN': before}

    def step(text: str, title: str = '') -> Step:
        words = shlex.split(text.format(**{k: shlex.quote(str(v)) for k, v in places.items()}))
        shown = text.replace('{OUT}/', '').replace('{', '').replace('}', '')
        if text.startswith('undo --yes'):  # of another job's change
            words += ['--user', str(os.getuid())]
        return f'`{shown}`{title}', words

    yield from map(step, (
        'status', 'members', 'usage', 'locks', 'get', 'metrics', 'trace', 'log', 'conflicts',
        'doctor', 'rule list', 'lock name -- true', 'sync --checkpoint',
        'history -n 5', 'history {FILE}', 'history --since {WHEN}', 'history',
        'changes -n 5', 'changes -p -n 5', 'changes --since {WHEN}', 'changes',
        'show {FILE} --at {WHEN}', 'diff {TREE}', 'diff {TREE} --from {WHEN}',
        'undo --dry-run {TREE}', 'revert {TREE} --to {WHEN} --dry-run', 'put {TREE}/motd'))
    yield from copies(step)
    yield from large_changes(tree, step, places)
    yield from map(step, ('rule add names unique /app/*/*.conf', 'rule remove names', 'scrub',
                          'restart'))


def copies(step: Callable[..., Step]) -> Iterator[Step]:
    yield from map(step, (
        'backup {OUT}/backup', 'restore {OUT}/backup --db {OUT}/tree.db', 'check {OUT}/tree.db',
        'dump {OUT}/tree.tar', 'export pmxcfs {OUT}/config.db --reset-modes',
        'import pmxcfs {OUT}/config.db --db {OUT}/new.db',
        'repo init {OUT}/repo', 'repo backup {OUT}/repo', 'repo ls {OUT}/repo latest',
        'repo verify {OUT}/repo', 'repo restore {OUT}/repo latest --to {OUT}/files',
        'repo prune {OUT}/repo --keep-last 1'))
    yield step('apply {OUT}/files/app --to {DIR}', ', all equal')


def large_changes(tree: Tree, step: Callable[..., Step],
                  places: dict[str, object]) -> Iterator[Step]:
    places['WHEN'] = position(tree.daemon.status())
    tree.advance(days.HOUR)
    in_own_job(tree, 'rm -r app')
    yield step('changes -n 1', ' of `rm -r`')
    yield step('undo --yes {DIR}', ' of `rm -r`')
    tree.advance(days.HOUR)
    in_own_job(tree, 'chmod -R o-r app')
    yield step('diff {DIR} --from {WHEN}', ' of `chmod -R`')
    yield step('revert {DIR} --to {WHEN} --yes --expose', ' of `chmod -R`')
    tree.advance(days.HOUR)
    in_own_job(tree, 'mv app moved')
    yield step('undo --yes {DIR}', ' of `mv`')
    tree.advance(days.HOUR)
    os.mkdir(tree.root / 'copy')
    yield step('load {OUT}/tree.tar --into {TREE}/copy')
    in_own_job(tree, 'rm -r copy')
    yield step('history forget {TREE}/copy --all')
