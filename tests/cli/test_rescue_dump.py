"""`coterie dump` of a rescue mount writes what is sound, and names the rest."""
import os
import random
import sqlite3
import tarfile

from harness import eq, test
from test_history_damage import spoil

INCOMPLETE = 6


def filled(t):
    r = random.Random(1)
    d = t.daemon()
    files = {'large': r.randbytes(60000), 'sound': r.randbytes(60000), 'small': r.randbytes(100),
             'dir/inner': b'inner', 'dir/sub/deep': b'deep'}
    (d.mnt / 'dir/sub').mkdir(parents=True)
    for name, data in files.items():
        (d.mnt / name).write_bytes(data)
    os.link(d.mnt / 'large', d.mnt / 'dir/link')
    files['dir/link'] = files['large']
    return d, files


def change(d, statement):
    with sqlite3.connect(d.db) as db:
        db.execute(statement)
    db.close()


def dump_lacks(t, d, files, missing, *words):
    d.start()
    archive = t.dir / 'dump.tar'
    done = d.coterie('dump', archive, check=False)
    eq((done.returncode, [w for w in ('INCOMPLETE', *words) if w not in done.stderr]),
       (INCOMPLETE, []), done.stderr)
    with tarfile.open(archive) as tar:
        found = {os.path.normpath(m.name): tar.extractfile(m).read() for m in tar if not m.isdir()}
    eq(sorted(found), sorted(files.keys() - missing))
    eq([name for name in found if found[name] != files[name]], [])
    eq(d.coterie('backup', t.dir / 'backup', check=False).returncode, 1)


@test
def damaged_contents_are_left_out_under_all_names(t):
    d, files = filled(t)
    d.stop()
    spoil('%s-content' % d.db, files['large'][100:132])
    spoil(d.db, files['small'][10:42])
    dump_lacks(t, d, files, {'large', 'dir/link', 'small'},
               'damaged: /large', 'damaged: /dir/link', 'damaged: /small')


@test
def so_is_content_that_only_the_log_names(t):
    d, files = filled(t)
    for _ in range(2):
        d.sync()
        (d.mnt / 'later').write_text('later')
    files['later'] = b'later'
    d.sync()
    d.kill()
    d.detach()
    spoil('%s-content' % d.db, files['sound'][100:132])
    dump_lacks(t, d, files, {'sound'}, 'damaged: /sound')


@test
def a_directory_without_its_row_keeps_its_entries(t):
    d, files = filled(t)
    numbers = tuple(os.stat(d.mnt / name).st_ino for name in ('dir', 'small'))
    d.stop()
    change(d, 'UPDATE inodes SET uid = 7 WHERE ino IN (%d, %d)' % numbers)
    dump_lacks(t, d, files, {'small'}, '"/small"): it is lost', '"/dir"): its owner')


@test
def what_no_path_leads_to_is_named(t):
    d, files = filled(t)
    d.stop()
    change(d, "UPDATE entries SET cookie = 99 WHERE name = 'sub'")
    dump_lacks(t, d, files, {'dir/sub/deep'}, '"sub"', '"deep"')
