"""conflicts: what `apply --all` leaves alone, and what path rules make of a record."""
import os
import stat

import operation_records as v1
from harness import eq, test
from path_records import ACL, DIRECTORY, REMOVAL, assert_quiet, item, listed, paths, refused, save

CONTESTED = 1


def contents(d):
    return {path.name: path.read_text() for path in d.mnt.iterdir()}


@test
def estimates_are_applied_only_by_path(t):
    d = t.daemon()
    held = ['estimate', 'flipped', 'released', 'removal']
    for name in *held, 'known':
        (d.mnt / name).write_text('winner')
    save(d, item('/known', b'loser', status=b'w'),
         item('/estimate', b'loser', status=b'i'), item('/flipped', b'loser', status=b'h'),
         item('/released', b'loser', flags=CONTESTED), item('/removal', kind=REMOVAL, status=b'i'))
    eq([r['path'][1:] for r in listed(d) if r['estimate']], held)
    d.coterie('conflicts', 'apply', 'released')  # which both sides have changed
    refused(d, 'by its path', 'apply', '--all')
    eq(contents(d), {**dict.fromkeys(held, 'winner'), 'known': 'loser', 'released': 'loser'})
    eq((d.status()['conflicts']['records'], paths(d, '--kept')), (3, ['/known', '/released']))
    d.coterie('conflicts', 'apply', *paths(d))
    eq(contents(d), dict.fromkeys(('known', *held[:3]), 'loser'))
    assert_quiet(d)


@test
def an_old_name_stays_while_its_new_one_is_an_estimate(t):
    d = t.daemon()
    (d.mnt / 'old').write_text('only copy')
    save(d, item('/old', kind=REMOVAL, ino=5, status=b'w'), item('/new', b'x', ino=5, status=b'i'))
    refused(d, 'may have been renamed', 'apply', '--all')
    eq(contents(d), {'old': 'only copy'})


@test
def a_part_of_a_change_is_an_estimate(t):
    d = t.daemon()
    for name in 'patched', 'emptied', 'whole':
        (d.mnt / name).write_text('winner')
    records = v1.Records(d.db)
    records.add(v1.write([(1, 1, 0)]), '/patched', payload=b'I')
    records.add(v1.write([], keep=0, size=0), '/emptied')
    records.add(v1.write([], keep=0, size=0), '/whole')
    records.add(v1.write([(0, 5, 0)]), '/whole', payload=b'loser')
    for _ in range(2):
        refused(d, 'by its path', 'apply', '--all')
        eq(contents(d), {'patched': 'winner', 'emptied': 'winner', 'whole': 'loser'})
    d.coterie('conflicts', 'apply', '/patched', '/emptied')
    eq(contents(d), {'patched': 'wInner', 'emptied': '', 'whole': 'loser'})


@test
def records_obey_path_rules(t):
    d = t.daemon()
    for name in 'app', 'locks', 'plain':
        (d.mnt / name).mkdir()
    (d.mnt / 'app/old.key').write_text('winner')
    for rule in ('a mode /app file=0640 dir=0750 group=7', 'b mode /app/*.key file=0600 group=8',
                 'c lock /locks/* after=1h', 'd plain /plain'):
        d.coterie('rule', 'add', '--fix', *rule.split())
    v1.Records(d.db).add(v1.create(stat.S_IFREG | 0o644), '/app/created')
    save(d, item('/app/acl', xattrs={'system.posix_acl_access': ACL, 'user.note': b'x'}),
         item('/app/dir', mode=DIRECTORY), item('/app/old.key', b'loser'), item('/app/new.key'),
         item('/locks/one', mode=DIRECTORY), item('/plain/link', b'x', mode=stat.S_IFLNK | 0o777))
    d.coterie('conflicts', 'apply', '/locks/one')  # --all would skip it
    eq('mode 0600, owner 0:8' in d.coterie('conflicts', 'diff', '/app/new.key').stdout, True)
    refused(d, 'not permitted', 'apply', '--all')
    eq((paths(d), paths(d, '--kept')), (['/plain/link'], ['/app/old.key']))
    eq({p.name: (p.stat().st_mode & 0o777, p.stat().st_gid) for p in (d.mnt / 'app').iterdir()},
       {'created': (0o640, 7), 'acl': (0o640, 7), 'dir': (0o750, 7), 'old.key': (0o600, 8),
        'new.key': (0o600, 8)})
    eq((os.listxattr(d.mnt / 'app/acl'), (d.mnt / 'app/old.key').read_text(),
        os.listdir(d.mnt / 'locks')), (['user.note'], 'loser', ['one']))
