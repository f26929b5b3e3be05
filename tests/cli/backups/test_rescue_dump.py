"""`coterie dump` of a rescue mount writes what is sound, and names the rest."""
import errno
import os
import random
import re
import sqlite3
import tarfile

from daemon import BIN
from harness import eq, fails, group_options, test
from machine import run
from test_history_damage import spoil

group_options(__name__, labels=['asan-nightly'])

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
    archive.unlink(missing_ok=True)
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


def rescued_after(t, name, script):
    """Runs the script on /f, writes more files, and damages the content that /f had before."""
    d = t.daemon(name)
    (d.mnt / 'f').write_text('QWERTYUIOP')
    d.coterie('restart')  # a checkpoint
    run('env', 'PATH=%s:%s' % (BIN, os.environ['PATH']), 'COTERIE_RUN_DIR=%s' % d.run_dir,
        'sh', '-ec', script + '; for n in secret public; do printf $n >$n; done', cwd=d.mnt)
    d.sync()
    d.kill()
    d.detach()
    spoil(d.db, b'QWERTYUIOP')
    return d


@test
def replay_ends_where_damage_decides_the_outcome(t):
    for i, script in enumerate(('VISUAL="sed -i s/Q/edited/" coterie edit f',
                                'printf QWERTYUIOP | coterie put f',
                                'printf same-size. | coterie put f')):
        d = rescued_after(t, 'd%d' % i, 'printf before >before; ' + script)
        dump_lacks(t, d, {'before': b'before'}, set(), 'damaged: /f')
        eq(sorted(os.listdir(d.mnt)), ['before', 'f'])
        fails(errno.EIO, (d.mnt / 'f').read_bytes)


@test
def replay_goes_on_where_it_does_not(t):
    for i, (script, files) in enumerate((
            ('printf new | coterie put f', {'f': b'new'}),
            ('coterie put f </dev/null', {'f': b''}),
            ('printf new >f', {'f': b'new'}),
            ('printf more >>f; mv f g; ln g h', {}),
            ('printf part 1<>f', {}))):
        d = rescued_after(t, 'd%d' % i, script)
        dump_lacks(t, d, {**files, 'secret': b'secret', 'public': b'public'}, set())


@test
def a_damaged_symlink_leads_nowhere(t):
    d, files = filled(t)
    (d.mnt / 'symlink').symlink_to('QWERTYUIOP')
    d.stop()
    spoil(d.db, b'QWERTYUIOP')
    dump_lacks(t, d, files, set(), 'damaged: /symlink')
    fails(errno.EIO, os.readlink, d.mnt / 'symlink')


@test
def damaged_attributes_admit_nobody_else(t):
    d, files = filled(t)
    os.setxattr(d.mnt / 'small', 'user.note', b'QWERTYUIOP')
    d.stop()
    spoil(d.db, b'QWERTYUIOP')
    dump_lacks(t, d, files, set(), 'only its owner has access')
    eq((d.mnt / 'small').stat().st_mode & 0o777, 0o600)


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


def flip_schema(d, text, offset):
    data = bytearray(d.db.read_bytes())
    places = [m.start() for m in re.finditer(re.escape(text), data)]
    eq(bool(places), True, text)
    for place in places:  # a page that was split keeps stale copies
        data[place + offset] ^= 1
    d.db.write_bytes(data)
    return data


@test
def a_damaged_schema_costs_no_file(t):
    d, files = filled(t)
    d.sync()
    d.kill()  # the files are in the log
    d.detach()
    sound = d.db.read_bytes()
    for text, offset in ((b'CREATE TABLE inodes', 2), (b'tableentriesentries', 6),
                         (b'log_salt_1', 3)):
        d.db.write_bytes(sound)
        damaged = flip_schema(d, text, offset)
        dump_lacks(t, d, files, set())
        d.stop()
        eq(d.db.read_bytes() == damaged, True, text)


@test
def nothing_readable_is_no_empty_tree(t):
    d, _ = filled(t)
    d.stop()
    with open(d.db, 'r+b') as f:
        f.seek(100)  # all that follows SQLite's header
        f.write(bytes(d.db.stat().st_size - 100))
    d.start()
    for call, path in ((os.listdir, d.mnt), (os.stat, d.mnt / 'small')):
        try:
            eq(call(path), 'an error')
        except OSError as e:
            eq(e.errno, errno.EIO)
    done = d.coterie('dump', t.dir / 'dump.tar', check=False)
    eq((done.returncode, 'nothing could be rescued' in done.stderr), (1, True), done.stderr)


@test
def a_flipped_bit_in_the_header_hides_nothing(t):
    d, files = filled(t)
    d.stop()
    sound = d.db.read_bytes()
    for offset, mask in (18, 2), (60, 1), (63, 1), (63, 4), (63, 128), (68, 1):
        damaged = bytearray(sound)
        damaged[offset] ^= mask
        d.db.write_bytes(damaged)
        done = d.check()
        eq((done.returncode, 'not an error' in done.stdout), (1, False), done.stdout)
        dump_lacks(t, d, files, set())
        d.stop()
        eq(d.db.read_bytes() == damaged, True, 'the database is unchanged')
