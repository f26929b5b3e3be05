"""A member repairs its files from memory; the others go on while it cannot."""
import json
import os
import shutil

from harness import eq, test

ALL = (1, 2, 3)
OPTIONS = ('--log-size', '1M', '--ack-timeout', '3s')


def disk(c, node):
    return c.mnt(node).parent / 'var/lib/coterie'


def scrub(c, node):
    return json.loads(c.coterie(node, 'scrub', '--json', check=False).stdout)


@test(timeout=120)
def the_note_and_all_files_are_written_again(c):
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'file', 'kept')
    c.coterie(2, 'sync')
    eq(scrub(c, 2)['result'], 'sound')
    note = disk(c, 2) / 'tree.db-note'
    before = note.read_bytes()
    note.write_bytes(before[:100] + b'\1' + before[101:])
    eq('-note' in scrub(c, 2)['damage'], True)
    eq(note.read_bytes(), before)
    for path in disk(c, 2).glob('tree.db*'):
        path.unlink()
    c.write(1, 'other', 'new')
    c.coterie(1, 'sync')
    eq((c.status(2)['scrub']['repairs_total'], note.exists()), (2, True))
    c.coterie(2, 'restart')
    c.wait_equal()
    eq(c.read(2, 'file'), 'kept')


@test(timeout=120)
def an_unrepaired_member_leaves_and_returns(c):
    c.wait_primary(ALL, 30, synced=3)
    obstacle = disk(c, 3) / 'tree.db-repair'
    obstacle.mkdir()
    os.unlink(disk(c, 3) / 'tree.db-oplog')
    c.write(1, 'file', 'before')
    c.coterie(1, 'sync')
    c.wait_primary((1, 2), 30, synced=2)
    eq(('cannot repair' in c.reason(3), c.is_refused(3), c.read(3, 'file')), (True, True, 'before'))
    c.write(1, 'file', 'meanwhile')
    shutil.rmtree(obstacle)
    eq(scrub(c, 3)['failure'], '')
    c.wait_primary(ALL, 30, synced=3)
    c.write(3, 'back', 'again')
    c.wait_equal()
    eq(c.read(3, 'file'), 'meanwhile')
