"""`conflicts apply --all` does no harm: locks, paths that both sides have changed, unique names,
and many records."""
import os

from harness import at_most, eq, group_options, test
from path_records import DIRECTORY, REMOVAL, assert_quiet, item, paths, refused, save
from registry import volume

group_options(__name__, long=True)

KNOWN, ESTIMATE, CONTESTED = b'w', b'i', 1


def known(path, content=b'', **fields):
    return item(path, content, **{'status': KNOWN, **fields})


def files(d):
    return {str(path.relative_to(d.mnt)): path.read_text()
            for path in d.mnt.rglob('*') if path.is_file()}


def with_guest(t):
    """Guest 1 is on host a."""
    d = t.daemon()
    for host in 'ab':
        (d.mnt / host).mkdir()
    d.coterie('rule', 'add', 'ids', 'unique', '/*/<number>')
    (d.mnt / 'a/1').write_text('winner')
    return d


def move(**of_removal):
    """The file was saved after the move, so it has another inode."""
    return known('/a/1', kind=REMOVAL, ino=5, **of_removal), known('/b/1', b'moved', ino=6)


@test
def locks_are_neither_restored_nor_removed(t):
    d = t.daemon()
    d.coterie('rule', 'add', 'locks', 'lock', '/locks/*', 'after=1h')
    for name in 'held', 'also-held':
        (d.mnt / 'locks' / name).mkdir(parents=True)
    locks = [known('/locks/also-held', b'a file'),
             known('/locks/dead', mode=DIRECTORY, flags=CONTESTED), known('/locks/dead/pid', b'7'),
             known('/locks/held', kind=REMOVAL, mode=DIRECTORY)]
    save(d, *locks, known('/locks/note', b'no lock'))
    eq('skipped 4 records' in d.coterie('conflicts', 'apply', '--all').stderr, True)
    eq(sorted(os.listdir(d.mnt / 'locks')), ['also-held', 'held', 'note'])
    eq(files(d), {'locks/note': 'no lock'})
    assert_quiet(d)
    eq(paths(d, '--kept'), [lock['path'] for lock in locks])


@test
def nothing_is_applied_until_both_sides_changes_are_decided(t):
    d = t.daemon()
    for name in 'applied', 'dropped', 'equal':
        (d.mnt / name).write_text('winner')
        (d.mnt / name).chmod(0o644)
    save(d, known('/applied', b'loser', flags=CONTESTED), known('/other', b'loser'),
         known('/dropped', kind=REMOVAL, flags=CONTESTED),
         known('/equal', b'winner', flags=CONTESTED))
    for verb, path in ('apply', '/applied'), ('drop', '/dropped'):
        before = d.status()['sequence'], paths(d), paths(d, '--kept')
        refused(d, f'"{path}": changed on both sides', 'apply', '--all')
        eq((d.status()['sequence'], paths(d), paths(d, '--kept')), before)
        d.coterie('conflicts', verb, path)
    d.coterie('conflicts', 'apply', '--all')
    eq(files(d), {'applied': 'loser', 'dropped': 'winner', 'equal': 'winner', 'other': 'loser'})


@test
def a_unique_name_counts_as_one_path(t):
    d = with_guest(t)
    save(d, known('/b/1', b'loser'), known('/access', b'to 1'))
    refused(d, 'unique name at "/a/1"', 'apply', '--all')
    refused(d, "conflicts apply '/b/1' --yes", 'apply', '/b/1')
    eq(files(d), {'a/1': 'winner'})
    d.coterie('conflicts', 'apply', '/b/1', '--yes')
    d.coterie('conflicts', 'apply', '--all')
    eq(files(d), {'b/1': 'loser', 'access': 'to 1'})
    d.coterie('conflicts', 'apply', '--kept', '/a/1', '--yes')
    eq(files(d), {'a/1': 'winner', 'access': 'to 1'})


@test
def a_move_is_one_operation(t):
    d = with_guest(t)
    save(d, *move())
    refused(d, 'renamed to "/b/1"', 'apply', '/a/1')
    watched = d.status()['sequence']
    d.coterie('conflicts', 'apply', '--all')
    eq((files(d), paths(d, '--kept')), ({'b/1': 'moved'}, ['/a/1']))
    changed = d.coterie('history', d.mnt, '--since', f'1.{watched}').stdout.splitlines()
    eq(len({line.split()[0] for line in changed if '/1 ' in line}), 1, changed)
    assert_quiet(d)


@test
def a_move_is_never_applied_by_half(t):
    d = with_guest(t)
    removal, entry = move()
    for records in ((removal, {**entry, 'status': ESTIMATE}), move(status=ESTIMATE),
                    move(flags=CONTESTED)):
        save(d, *records)
        eq(d.coterie('conflicts', 'apply', '--all', check=False).returncode, 1)
        d.coterie('conflicts', 'drop', '/b/1')
        assert_quiet(d)
        eq(files(d), {'a/1': 'winner'})
    save(d, *move(flags=CONTESTED))
    d.coterie('conflicts', 'apply', '/a/1', '/b/1')
    eq(files(d), {'b/1': 'moved'})


@test
def a_directory_with_a_unique_name_moves(t):
    d = with_guest(t)
    (d.mnt / 'a/2').mkdir()
    (d.mnt / 'a/2/disk').write_text('data')
    save(d, known('/a/2', kind=REMOVAL, mode=DIRECTORY), known('/a/2/disk', kind=REMOVAL),
         known('/b/2', mode=DIRECTORY), known('/b/2/disk', b'data'))
    d.coterie('conflicts', 'apply', '--all')
    eq(files(d), {'a/1': 'winner', 'b/2/disk': 'data'})
    assert_quiet(d)


@test(timeout=300)
def many_records_take_few_operations_also_beside_a_bad_one(t):
    d = t.daemon()
    count = volume(600, 6700)
    source = t.dir / 'source'
    source.mkdir()
    for number in range(count):
        for kind in 'changed', 'removed':
            (source / f'{kind}.{number}').write_text('winner')
    d.coterie('apply', source, '--to', d.mnt / 'd')
    d.coterie('set', 'file_size_max=100')
    wanted = {f'd/{kind}.{number}': 'loser' for number in range(count)
              for kind in ('changed', 'new')}
    save(d, *(known('/' + path, b'loser') for path in wanted), known('/d/large', bytes(101)),
         *(known(f'/d/removed.{number}', kind=REMOVAL) for number in range(count)))
    for options in ['--keep'], []:  # the second run is like one after an interruption
        before = d.status()['sequence']
        refused(d, 'too large', 'apply', '--all', *options)
        at_most(d.status()['sequence'] - before, 50, 'operations')  # two for each halving
        eq(files(d) == wanted, True, 'the files are those of the records')
    eq((paths(d), len(paths(d, '--kept'))), (['/d/large'], 2 * count))
