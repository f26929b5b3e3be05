"""Further rows of growth.py: jobs that grow in another way than by more files in one tree."""
import shutil
import subprocess
from collections.abc import Iterator

import daemon
import days
import growth_steps
from aged_tree import Tree
from growth_steps import Step
from versions import position

FILES_PER_CHANGE, FILES_PER_LEVEL = 10, 100  # of the tree's size, for each change or level
DEEP_FILES = 25  # on each level


def steps(tree: Tree, files: int) -> Iterator[Step]:
    """The caller runs each command before it takes the next."""
    yield from many_changes(tree, files // FILES_PER_CHANGE)
    yield from deep_tree(tree, files // FILES_PER_LEVEL)
    yield from rollout(tree)
    before = position(tree.daemon.status())
    growth_steps.load(tree, growth_steps.names(files), seed=-1)
    yield '`diff DIR --from WHEN` of new contents', ['diff', f'{tree.root}/app', '--from', before]
    yield ('`rule add site mode /app owner=4242 --fix`',
           ['rule', 'add', 'site', 'mode', '/app', 'owner=4242', '--fix'])


def many_changes(tree: Tree, count: int) -> Iterator[Step]:
    top = tree.root / 'jobs'
    top.mkdir()
    for n in range(count):
        subprocess.run(['sh', '-c', f'echo {n} >{n}.conf'], cwd=top, check=True,
                       start_new_session=True)
    yield '`changes DIR -p` of one job for each file', ['changes', str(top), '-p']


def deep_tree(tree: Tree, levels: int) -> Iterator[Step]:
    source, packed = tree.root.parent / 'deep', tree.root.parent / 'deep.tar'
    loaded, applied = tree.root / 'loaded', tree.root / 'applied'
    for level in range(1, levels + 1):
        directory = source / ('d/' * level)
        directory.mkdir(parents=True)
        for n in range(DEEP_FILES):
            (directory / f'{n}.conf').write_text(f'value = {level}.{n}\n')
    subprocess.run(['tar', '-C', source, '-cf', packed, 'd'], check=True)
    loaded.mkdir()
    applied.mkdir()
    yield '`load` of a deep tree', ['load', str(packed), '--into', str(loaded)]
    tree.advance(days.HOUR)
    before = position(tree.daemon.status())
    yield '`apply` of a deep tree', ['apply', str(source), '--to', str(applied)]
    yield '`undo` of a deep tree', ['undo', str(applied), '--from', before, '--to',
                                    position(tree.daemon.status()), '--yes']


def rollout(tree: Tree) -> Iterator[Step]:
    """The row has the time of the daemon and of `wait`, but not that of the runner."""
    services, target = tree.root.parent / 'services', tree.root.parent / 'installed'
    services.mkdir()
    (services / 'app.conf').write_text(
        f'path = {tree.root}/app\ntarget = {target}\nreload = true\n')
    tree.env['COTERIE_SERVICES_DIR'] = str(services)
    with subprocess.Popen([daemon.BIN / 'coterie', '--run-dir', tree.daemon.run_dir, 'service',
                           'run'], env=tree.env, stderr=subprocess.DEVNULL) as runner:
        try:
            daemon.wait_until(lambda: 'app' in tree.coterie('service', 'status'), 60, 'a report')
            tree.coterie('service', 'wait', 'app')
            (tree.root / 'app/0/0.conf').write_text('one line\n')
            yield '`service wait app` after one line', ['service', 'wait', 'app']
        finally:
            runner.terminate()
    shutil.rmtree(services)
    del tree.env['COTERIE_SERVICES_DIR']
