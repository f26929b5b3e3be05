"""What happens to a tree in one day. Every workload includes an edit each hour."""
import os
import random
import shutil
import string
from pathlib import Path

from aged_tree import Edit, Tree
from versions import position

HOUR = 3600
CONF_FILES, CONF_BYTES = 200, 2048
MODULES, FILES_PER_MODULE, RELEASES_KEPT = 200, 15, 5
CHECKERS, CHECK_SECONDS = 3, 5


def make_text() -> bytes:
    """About 1 MiB that compresses like configuration."""
    r = random.Random(0)
    words = [''.join(r.choices(string.ascii_lowercase, k=r.randint(3, 8))) for _ in range(400)]
    return ''.join('{}_{} = {}\n'.format(*r.choices(words, k=3)) for _ in range(50000)).encode()


TEXT = make_text()


def excerpt(r: random.Random, size: int) -> bytes:
    start = r.randrange(len(TEXT) - size)
    return TEXT[start:start + size]


def unique_name() -> str:
    return f'tmp.{random.getrandbits(48):012x}'


def create(path: str | Path, content: bytes) -> None:
    """Makes fewer system calls than open(), which matters for a million files."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    os.write(fd, content)
    os.close(fd)


def edit(tree: Tree, hour: int) -> None:
    """Replaces the next configuration file, as sed -i does."""
    path = tree.root / f'conf/{hour % CONF_FILES}.conf'
    text, temporary = path.read_text(), path.with_name(unique_name())
    tree.edits.append(Edit(path, position(tree.daemon.status()), text))
    create(temporary, f'{text}\nserial = {hour}'.encode())
    temporary.rename(path)


def populate(tree: Tree) -> None:
    for name in ('conf', 'health', 'releases'):
        (tree.root / name).mkdir()
    for number in range(CONF_FILES):
        create(tree.root / f'conf/{number}.conf', excerpt(random.Random(number), CONF_BYTES))


def copy_release(release: Path) -> None:
    """Makes the calls of rsync -a."""
    r = random.Random(0)
    for module in range(MODULES):
        directory = release / f'module{module}'
        directory.mkdir(parents=True)
        for number in range(FILES_PER_MODULE):
            temporary = directory / unique_name()
            create(temporary, excerpt(r, int(r.lognormvariate(8, 1.2))))
            os.utime(temporary, (0, 0))
            temporary.chmod(0o644)
            temporary.rename(directory / f'file{number}.py')


def deploy(tree: Tree, day: int) -> None:
    copy_release(tree.root / f'releases/{day}')
    if day >= RELEASES_KEPT:
        shutil.rmtree(tree.root / f'releases/{day - RELEASES_KEPT}')
    for hour in range(24 * day, 24 * (day + 1)):
        tree.advance(HOUR)
        edit(tree, hour)


def check_health(tree: Tree, day: int) -> None:
    for hour in range(24 * day, 24 * (day + 1)):
        for second in range(0, HOUR, CHECK_SECONDS):
            tree.advance(CHECK_SECONDS)
            for _ in range(CHECKERS):
                path = f'{tree.root}/health/{unique_name()}'
                create(path, b'%d ok\n' % (hour * HOUR + second))
                os.unlink(path)
        edit(tree, hour)
