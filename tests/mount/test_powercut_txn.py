"""Power cuts while `coterie apply` replaces a subtree again and again: what comes back is exactly
one generation, and at level `file` no older than the last that was acknowledged."""
import os
import random
import shutil
import signal
import time
from pathlib import Path

from daemon import Daemon, wait_until
from harness import Context, at_least, eq, group_options, test, volume
from machine import Image
from test_powercut import fork, write_back
from transactions import assert_equal

group_options(__name__, long=True)

ROUNDS = volume(2, 10, soak=30)


def generation(root: Path, number: int) -> Path:
    """A few files for the log alone, or many for the content file."""
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir()
    (root / 'number').write_text(str(number))
    r = random.Random(number)
    for i in r.sample(range(60), r.choice([1, 40])):
        (root / f'd{i % 7}').mkdir(exist_ok=True)
        (root / f'd{i % 7}/f{i}').write_bytes(r.randbytes(r.choice([0, 100, 2000, 30000])))
    return root


def work(d: Daemon, base: Path) -> None:
    for number in range(1, 1 << 20):
        source = generation(base / 'source', number)
        if d.coterie('apply', source, '--delete', '--yes', check=False).returncode != 0:
            return
        with open(base / 'acknowledged', 'ab') as f:
            f.write(b'.')
        if number % 5 == 0:
            d.coterie('sync', '--checkpoint', check=False)


def one_round(t: Context, level: str, number: int) -> None:
    base, r = t.dir / f'{level}{number}', random.Random(f'{level} {number}')
    fs = 'xfs' if number % 2 else 'ext4'
    image = Image(base / 'image', 512 << 20, fs)
    t.images.append(image)
    d = Daemon(base / 'd', db=image.directory + '/tree.db', level=level,
               options=['--commit-interval', '300ms'])
    t.daemons.append(d)
    d.start().coterie('apply', generation(base / 'source', 0))
    d.sync()
    (base / 'acknowledged').touch()
    worker, other = fork(work, d, base), fork(write_back, image.directory, number)
    enough = r.randrange(2, 14)
    wait_until(lambda: (base / 'acknowledged').stat().st_size >= enough, 300, 'transactions')
    time.sleep(r.uniform(0, 0.05))
    d.freeze()
    os.kill(other, signal.SIGKILL)
    os.waitpid(other, 0)
    acknowledged = (base / 'acknowledged').stat().st_size
    image.snapshot(str(base / 'cut.img'))
    d.kill()
    d.detach()
    os.waitpid(worker, 0)
    image.close()

    after = Image(base / 'after', 0, fs, path=str(base / 'cut.img'))
    t.images.append(after)
    e = Daemon(base / 'e', db=after.directory + '/tree.db', level=level)
    t.daemons.append(e)
    found = int((e.start().mnt / 'number').read_text())
    assert_equal(e.mnt, generation(base / 'source', found))
    if level == 'file':
        at_least(found, acknowledged, 'the generation that came back')
    t.note(f'{fs}: generation {found} of {acknowledged}')
    e.stop()
    eq(e.check().returncode, 0, 'coterie check')
    after.close()
    shutil.rmtree(base, ignore_errors=True)


@test(timeout=1200)
def transactions_at_level_file(t: Context) -> None:
    for number in range(ROUNDS):
        one_round(t, 'file', number)


@test(timeout=1200)
def transactions_at_level_filesystem(t: Context) -> None:
    for number in range(ROUNDS):
        one_round(t, 'filesystem', number)
