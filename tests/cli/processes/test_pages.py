"""The daemon with pages of 16 and 64 KiB, as largepages.c imitates them."""
import mmap
import os
import random
from concurrent.futures import ThreadPoolExecutor

from daemon import preloading, wait_until
from harness import eq, test
from machine import need_plain_build

MIB = 1 << 20


def works_with(t, page):
    d = t.daemon()
    need_plain_build(d, 'a library is preloaded')
    d.stop()
    discards = t.dir / 'discards'
    discards.touch()
    d.start(env=dict(os.environ, **preloading('liblargepages.so'),
                     COTERIE_PAGE=str(page), COTERIE_PAGE_LOG=str(discards)))
    r = random.Random(page)
    files = {d.mnt / str(i): r.randbytes(MIB) for i in range(8)}
    d.coterie('restart')  # which maps what is handed over
    with ThreadPoolExecutor(len(files)) as pool:
        list(pool.map(lambda path: path.write_bytes(files[path]), files))
    wait_until(lambda: os.statvfs(d.mnt) and discards.stat().st_size > 0, 100,
               'a worker gives the pages of a large request back')

    with open(d.mnt / '0', 'r+b') as f, mmap.mmap(f.fileno(), 0) as mapped:
        mapped[page - 2:page + 2] = b'edge'
        files[d.mnt / '0'] = mapped[:]
    (t.dir / 'source').mkdir()
    (t.dir / 'source/file').write_bytes(files[d.mnt / '1'][:page + 1])
    d.coterie('apply', t.dir / 'source', '--to', d.mnt / 'applied')  # which the daemon maps
    files[d.mnt / 'applied/file'] = files[d.mnt / '1'][:page + 1]
    d.sync(checkpoint=True)
    d.stop()
    eq(d.check().returncode, 0)
    d.start()
    eq([path.name for path, data in files.items() if path.read_bytes() != data], [])


@test
def pages_of_16_kib(t):
    works_with(t, 16 << 10)


@test
def pages_of_64_kib(t):
    works_with(t, 64 << 10)
