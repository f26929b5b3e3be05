"""conflicts: final states by path, from version 2 records and from real version 1 records."""
import fcntl
import os
import random
import shutil
import subprocess

import operation_records as v1
from daemon import BIN, varint
from harness import at_least, eq, group_options, test, volume
from machine import run
from operation_records import bytes_
from path_records import (ACL, DIRECTORY, ENTRY, REMOVAL, SETTING, assert_quiet, directory_of, item,
                          listed, paths, refused, save)
from path_states import CONFLICT_DATA, assert_states, states

group_options(__name__, labels=['asan-nightly'], long=True)


def random_tree(rng, top, files, depth=2):
    for name in rng.sample(['a', 'a b', os.fsdecode(b'\xff\n"'), 'n' * 255], 3):
        path = top / name
        kind = rng.choice(['file', 'file', 'link', 'symlink', 'fifo'] + ['directory'] * 2 * depth)
        if kind == 'directory':
            path.mkdir()
            random_tree(rng, path, files, depth - 1)
            if rng.random() < 0.5:
                os.setxattr(path, 'system.posix_acl_default', ACL)
        elif kind == 'symlink':
            path.symlink_to(rng.choice(['a', '.', 'nowhere']))
        elif kind == 'fifo':
            os.mkfifo(path)
        elif kind == 'link' and files:
            os.link(rng.choice(files), path)
        else:
            path.write_bytes(rng.randbytes(20) + bytes(rng.choice([0, 20000])))
            files.append(path)
        os.lchown(path, rng.choice([0, 3_000_000_000]), rng.choice([0, 34]))
        if rng.random() < 0.5:
            os.setxattr(path, 'trusted.' + rng.choice('xy'), b'\0', follow_symlinks=False)
        if kind != 'symlink':
            if rng.random() < 0.3:
                os.setxattr(path, 'system.posix_acl_access', ACL)
            path.chmod(rng.choice([0o644, 0o6750, 0]))


@test
def any_tree_becomes_any_other(t):
    d, model = t.daemon(), t.daemon('model')
    for seed in range(12):
        top = model.mnt / str(seed)
        top.mkdir()
        random_tree(random.Random(seed), top, [])
        before, wanted = states(d.mnt), states(top)
        save(d, *(item(path, ino=os.lstat(bytes(top) + path).st_ino, **state._asdict())
                  for path, state in wanted.items()),
             *(item(path, kind=REMOVAL) for path in before if path not in wanted))
        d.coterie('conflicts', 'apply', '--all', '--expose')
        assert_states(d.mnt, wanted)
        assert_quiet(d)
        eq(len(listed(d, '--kept')),
           sum(state[:5] != wanted.get(path, ())[:5] for path, state in before.items()), seed)
        d.coterie('conflicts', 'drop', '--all', '--kept')
        eq(os.listdir(directory_of(d)), [])


@test
def a_long_name_widens_only_its_own_row(t):
    d = t.daemon()
    save(d, item('/a'))
    before = d.coterie('conflicts').stdout.splitlines()
    save(d, item('/' + 'n' * 255), when=2)
    *others, last = d.coterie('conflicts').stdout.splitlines()
    eq((others, 'n' * 255 in last, '  file, mode' in last), (before, True, True))


@test
def replaced_versions_can_be_restored(t):
    d = t.daemon()
    run('sh', '-c', 'echo winner >f; chown 5:6 f; mkdir -m 750 d; echo x >d/x', cwd=d.mnt)
    before = states(d.mnt)
    save(d, item('/f', b'loser\n'), item('/d', kind=REMOVAL), item('/d/x', kind=REMOVAL),
         item('/maybe', b'old', status=b'c'))
    for name in ('/f', 'f', d.mnt / 'f', '7-1-00000000'):
        eq(d.coterie('conflicts', 'show', name, '--content').stdout, 'loser\n')
    eq('-winner\n+loser\n' in d.coterie('conflicts', 'diff', '/f').stdout, True)
    refused(d, 'several records', 'apply', '7-1')
    for name in ('', '.', '/maybe'):
        refused(d, 'no such record', 'apply', name)
    eq(d.coterie('conflicts', 'apply', '/d').stdout,
       'applied 2 paths, kept 2 replaced versions; '
       f"see `coterie --run-dir '{d.run_dir}' conflicts --kept`\n")
    eq(paths(d), ['/f'])
    eq(d.coterie('conflicts', 'apply', '--all', '--keep', '--json').stdout, '')
    for applied in ('1 path', '0 paths'):
        eq(d.coterie('conflicts', 'apply', '--all').stdout,
           'applied %s, kept 0 replaced versions\n' % applied)
    d.coterie('conflicts', 'drop', '--all')
    eq((list(states(d.mnt)), (d.mnt / 'f').stat().st_mtime_ns), ([b'/f'], 6_000_000_007))
    assert_quiet(d)
    kept = listed(d, '--kept')
    eq([x['status'] for x in kept], ['replaced'] * 3 + ['precaution'])
    d.coterie('conflicts', 'apply', kept[1]['id'], kept[2]['id'], '--expose')
    assert_states(d.mnt, before)
    eq(d.coterie('conflicts', 'show', '--kept', '/f', '--content').stdout, 'loser\n')


@test
def the_newest_state_wins(t):
    d = t.daemon()
    save(d, item('/f', b'older'), when=9)
    save(d, item('/f', b'newer'), when=10)
    save(d, item('/f', b'precaution', status=b'c'), when=11)
    eq(paths(d), ['/f'])
    d.coterie('conflicts', 'apply', '--all')
    assert_quiet(d)
    eq((d.mnt / 'f').read_text(), 'newer')
    eq(d.coterie('conflicts', 'show', '7-9', '--content').stdout, 'older')


@test
def failures_destroy_nothing(t):
    d = t.daemon()
    (t.dir / 'outside').mkdir()
    (t.dir / 'outside/x').write_text('x')
    (d.mnt / 'link').symlink_to(t.dir / 'outside')
    run('sh', '-c', 'mkdir d e site; echo x | tee d/new e/new big old site/page', cwd=d.mnt)
    d.coterie('set', 'file_size_max=100')
    before, big = states(d.mnt), b'x' * 101
    failing = [item('/big', big), item('/d', kind=REMOVAL), item('/e'), item('/link/new'),
               item('/../up'), item('/.coterie/log'), item('/', kind=REMOVAL),
               item('/old', kind=REMOVAL, ino=5), item('/renamed', big, ino=5),
               item('/site', kind=REMOVAL, ino=6), item('/site/page', kind=REMOVAL, ino=7),
               item('/www/page', big, ino=8), item('feature_level', kind=SETTING, value=99),
               item('sync_level', kind=SETTING)]
    save(d, *failing, item('/link/x', kind=REMOVAL), item('/www', mode=DIRECTORY, ino=6))
    refused(d, 'renamed to', 'apply', '/old')
    refused(d, ' cluster upgrade`', 'apply', '--all')
    kept = listed(d, '--kept')
    refused(d, 'not empty', 'apply', '--all')
    eq(listed(d, '--kept'), kept)
    eq(paths(d), sorted(x['path'] for x in failing))
    (d.mnt / 'www').rmdir()
    assert_states(d.mnt, before)
    eq(os.listdir(t.dir / 'outside'), ['x'])


@test
def nothing_is_replaced_unless_it_is_kept(t):
    d = t.daemon()
    (d.mnt / 'f').write_bytes(b'w' * 100_000)
    before, directory = states(d.mnt), directory_of(d)
    run('mount', '-t', 'tmpfs', '-o', 'size=64k', 'none', directory)
    try:
        for kind in (ENTRY, REMOVAL):
            file = save(d, item('/f', kind=kind))
            refused(d, 'cannot save the current version', 'apply', '--all')
            assert_states(d.mnt, before)
            eq((paths(d), list(directory.iterdir())), (['/f'], [file]))
    finally:
        run('umount', directory)


@test
def damage_and_concurrent_commands_are_reported(t):
    d = t.daemon()
    file = save(d, item('/a', b'CONTENT'), item('/ENTRY'), item('/z', b'good'))
    file.write_bytes(file.read_bytes().replace(b'CONTENT', b'content').replace(b'ENTRY', b'entry'))
    refused(d, 'damaged', 'apply', '--all')
    eq((list(states(d.mnt)), paths(d)), ([b'/z'], ['/a']))
    d.coterie('conflicts', 'drop', '--all')
    eq((file.exists(), d.status()['conflicts']['records']), (True, 1))
    fcntl.flock(os.open(file.parent, os.O_RDONLY), fcntl.LOCK_EX)
    refused(d, 'another process', 'drop', '--all')


@test
def settings_links_and_missing_parents(t):
    d = t.daemon()
    d.coterie('set', 'file_size_max=1')
    (d.mnt / 'first').write_text('1')
    (d.mnt / 'first').chmod(0o644)
    deep = ('/' + 'n' * 255) * 20 + '/f'
    save(d, item('file_size_max', kind=SETTING, value=1000), item(deep, b'deep'),
         item('inodes_max', kind=SETTING, value=16), item('/second', b'1', link='/first'),
         item('/third', b'3', link='/first'))
    eq('mode 0700' in d.coterie('conflicts', 'apply', '--all', '--keep').stderr, True)
    eq(d.coterie('conflicts', 'diff', '--all').stdout.count('no change'), 5)
    eq([(d.mnt / name).samefile(d.mnt / 'first') for name in ('second', 'third')], [True, False])
    d.coterie('conflicts', 'apply', '--kept', 'file_size_max')
    eq(d.coterie('get', 'file_size_max').stdout, '1\n')


@test
def a_killed_apply_leaves_whole_files(t):
    d = t.daemon()
    files = [d.mnt / ('%03d' % i) for i in range(200)]
    for file in files:
        file.write_text('old')
    save(d, *(item('/' + file.name, b'new') for file in files))
    for file in files[:100:20]:
        with subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, 'conflicts', 'apply',
                               '--all']) as process:
            while process.poll() is None and (seen := file.read_text()) != 'new':
                eq(seen, 'old')
            process.kill()
        eq({file.read_text() for file in files} - {'old'}, {'new'})
    d.coterie('conflicts', 'apply', '--all')
    eq([state.content for state in states(d.mnt).values()], [b'new'] * 200)
    eq(d.coterie('conflicts', 'show', '--all', '--kept', '--content').stdout, 'old' * 200)
    eq(len(os.listdir(directory_of(d))), 1, 'files for 200 replaced versions')


# --- version 1

def released_records(t, name='d'):
    """A daemon with the surviving tree and the records, and the losing side's final states."""
    d, model = t.daemon(name), t.dir / (name + '-model')
    model.mkdir()
    for script, top in (('before.sh', d.mnt), ('before.sh', model), ('losing.sh', model)):
        run(CONFLICT_DATA / script, cwd=top)
    shutil.copytree(CONFLICT_DATA / 'v1', directory_of(d), dirs_exist_ok=True)
    return d, states(model)


@test
def released_records_are_folded(t):
    d, wanted = released_records(t)
    eq([path for path in paths(d) if 'sed' in path or 'conf' in path], ['/conf'])
    eq(d.coterie('conflicts', 'show', '/www/index', '--content').stdout.encode(),
       wanted[b'/www/index'].content)
    eq('-conf: port = 80\n+conf: port = 443' in d.coterie('conflicts', 'diff', '--all').stdout,
       True)
    for options in (['--keep'], []):
        d.coterie('conflicts', 'apply', '--all', *options)
        assert_states(d.mnt, wanted)
    assert_quiet(d)
    d.coterie('conflicts', 'drop', '--all', '--kept')
    eq(os.listdir(directory_of(d)), [])


@test
def released_records_apply_in_any_order(t):
    for seed in range(2):
        d, wanted = released_records(t, 'd%d' % seed)
        ids = [record['id'] for record in listed(d)]
        random.Random(seed).shuffle(ids)
        codes = [d.coterie('conflicts', 'apply', i, check=False).returncode for i in ids]
        at_least(codes.count(0), len(ids) - 4, 'ids that do not depend on another one')
        d.coterie('conflicts', 'apply', '--all')
        assert_states(d.mnt, wanted)
        assert_quiet(d)


@test
def incomplete_released_records_are_refused(t):
    for name, sequence in (('without-create', 32), ('without-write', 36)):
        d, wanted = released_records(t, name)
        next(directory_of(d).glob('2-%d-*' % sequence)).unlink()
        wanted[b'/conf'] = states(d.mnt)[b'/conf']
        refused(d, 'show --content', 'apply', '--all')
        assert_states(d.mnt, wanted)
        eq(paths(d), ['/conf'])


@test
def an_operation_changes_every_hard_link(t):
    d = t.daemon()
    run('sh', '-c', 'printf 1 >a; ln a b', cwd=d.mnt)
    v1.Records(d.db).add(v1.write([(0, 1, 0)], append=True), '/a', payload=b'2')
    d.coterie('conflicts', 'apply', '/a')
    eq(((d.mnt / 'b').read_text(), (d.mnt / 'a').samefile(d.mnt / 'b')), ('12', True))


@test
def a_failed_request_builds_on_the_discarded_state(t):
    d = t.daemon()
    (d.mnt / 'log').write_text('winner')
    v1.Records(d.db).add(v1.write([(0, 1, 0)], append=True), '/log', payload=b'!')
    save(d, item('/log', b'loser'))
    d.coterie('conflicts', 'apply', '--all')
    eq((d.mnt / 'log').read_text(), 'loser!')


def random_operations(rng, top, count):
    """Changes the tree. Returns (head, targets, payload); a target is (inode, name or None)."""
    def entry(path):
        return path.parent.stat().st_ino, path.name

    done = []
    while len(done) < count:
        existing = sorted(top.rglob('*'))
        new = rng.choice([top, *filter(os.path.isdir, existing)]) / rng.choice('abcdef')
        old, kind = rng.choice(existing or [new]), rng.choice('fdwrrru')
        a, b = entry(old), entry(new)
        free = not new.exists() or (new != old and new.is_file() and old.is_file())
        if kind in 'fd' and not new.exists():
            new.touch() if kind == 'f' else new.mkdir()
            body = varint(b[0]) + bytes_(b[1]) + varint(new.stat().st_mode) + bytes(2)
            done.append((v1.head(1, body), [b], b''))
            old = new
        if kind in 'fw' and old.is_file():
            data = rng.randbytes(4)
            old.write_bytes(old.read_bytes() + data)
            done.append((v1.write([(0, 4, 0)], append=True), [(old.stat().st_ino, None)], data))
        elif kind == 'r' and old.exists() and free and old not in new.parents:
            old.rename(new)
            body = varint(a[0]) + bytes_(a[1]) + v1.svarint(b[0] - a[0]) + bytes_(b[1]) + b'\0'
            done.append((v1.head(5, body), [a, b], b''))
        elif kind == 'u' and old.exists():
            for path in [*sorted(old.rglob('*'), reverse=True), old]:
                a = entry(path)
                done.append((v1.head(3 + path.is_dir(), varint(a[0]) + bytes_(a[1])), [a], b''))
                path.rmdir() if path.is_dir() else path.unlink()
    return done


@test(timeout=900)
def random_operations_fold_to_their_result(t):
    for seed in range(volume(4, 25, soak=100)):
        d, loser = t.daemon('d%d' % seed), t.daemon('loser%d' % seed)
        for side in (d, loser):
            (side.mnt / 'top').mkdir()
            rng = random.Random(seed)
            random_operations(rng, side.mnt / 'top', 60)
        operations = random_operations(rng, loser.mnt / 'top', 25)
        wanted, records = states(loser.mnt), v1.Records(d.db)
        final = {os.stat(bytes(loser.mnt) + path).st_ino: path.decode() for path in wanted}
        for head, targets, payload in operations:
            records.add(head, *(final[ino] + ('/' + name if name else '') if ino in final else ''
                                for ino, name in targets), payload=payload)
        done = d.coterie('conflicts', 'apply', '--all', check=False)
        eq((done.returncode, done.stderr), (0, ''), 'seed %d' % seed)
        assert_states(d.mnt, wanted)
        d.stop()
        loser.stop()
