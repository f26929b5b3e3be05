"""Backups as people keep them, wrong and huge files, and odd names on the command line."""
import gzip
import io
import json
import os
import resource
import subprocess
import tarfile
from pathlib import Path

from daemon import BIN
from harness import eq, test
from machine import need_program, run

SAMPLES = Path(__file__).resolve().parents[2] / 'data/pmxcfs/databases.tar.xz'
MEMORY = 256 << 20


def coterie(t, *argv, **kw):
    return subprocess.run([BIN / 'coterie', '--run-dir', t.dir / 'd/run', *argv], cwd=t.dir,
                          stdin=subprocess.DEVNULL, capture_output=True, **kw)


def capped(t, *argv):
    def limit():
        resource.setrlimit(resource.RLIMIT_DATA, (MEMORY, MEMORY))
        resource.setrlimit(resource.RLIMIT_CPU, (20, 20))
    return coterie(t, *argv, preexec_fn=limit)


def sample(t):
    with tarfile.open(SAMPLES) as archive:
        archive.extractall(t.dir / 'samples')
    run('sqlite3', t.dir / 'samples/config.db', f'.backup {t.dir}/config.db')
    return t.dir / 'config.db'


def forms(t, database):
    """Files with the same tree."""
    need_program('gzip', 'xz', 'zstd', 'bzip2')
    dump = subprocess.check_output(['sqlite3', database, '.dump'])
    contents = [database.read_bytes(), dump, b'\xef\xbb\xbf' + dump,
                b'-- nightly\n\n/* of alder */\n' + dump, b'\xef\xbb\xbf-- both\r\n' + dump]
    for program in 'gzip', 'xz', 'zstd', 'bzip2':
        contents += [subprocess.check_output([program], input=plain) for plain in contents[:3]]
    for number, content in enumerate(contents):
        (t.dir / f'form{number}').write_bytes(content)
        yield f'form{number}'


@test(needs_fuse=False)
def every_form_of_a_database_of_pmxcfs_is_read(t):
    results = set()
    for name in forms(t, sample(t)):
        done = [coterie(t, 'import', 'pmxcfs', name, '--db', name + '.db', '--json'),
                coterie(t, 'check', name, '--json')]
        eq([(d.returncode, d.stderr) for d in done], [(0, b'')] * 2, name)
        results.add((done[0].stdout, json.loads(done[1].stdout)['digest']))
        assert b'needs no export' in coterie(t, 'export', 'pmxcfs', 'new', '--from', name).stderr
    eq(len(results), 1)


@test(needs_fuse=False)
def other_files_are_not_called_damaged(t):
    database = sample(t)
    run('tar', '-C', t.dir, '-czf', t.dir / 'archive', database.name)
    (t.dir / 'wide').write_text('PRAGMA foreign_keys=OFF;\n', encoding='utf-16')
    (t.dir / 'notes').write_text('Dear reader,\n')
    for name, kind in ('archive', b'a tar archive'), ('wide', b'UTF-16'), ('notes', b''):
        for argv in readers(name):
            done = coterie(t, *argv)
            said = done.stdout + done.stderr
            eq((done.returncode, kind in said, b'must be a config.db' in said, b'damaged' in said),
               (1, True, True, False), said)


def readers(name):
    return (('import', 'pmxcfs', name, '--db', 'new.db'), ('check', name),
            ('export', 'pmxcfs', 'new.db', '--from', name))


@test(needs_fuse=False)
def huge_files_are_refused_with_little_memory(t):
    with open(t.dir / 'disk.raw', 'wb') as disk:
        disk.truncate(4 << 30)
    (t.dir / 'disk.gz').write_bytes(gzip.compress(bytes(16 << 20), 1) * 100)
    (t.dir / 'other.gz').write_bytes(gzip.compress(b'BEGIN;\n') +
                                     gzip.compress(b'-- row\n' * (2 << 20), 1) * 100)
    with open(t.dir / 'other.sql', 'wb') as dump:
        dump.write(b'BEGIN;\n')
        dump.truncate(4 << 30)
    (t.dir / 'empty.gz').write_bytes(gzip.compress(b''))
    for name, cause in (('disk.raw', b'must be'), ('disk.gz', b'must be'),
                        ('other.sql', b'larger than 1 GiB'), ('empty.gz', b'must be'),
                        ('other.gz', b'too large')):
        for argv in readers(name):
            done = capped(t, *argv)
            eq((done.returncode, cause in done.stdout + done.stderr), (1, True), (argv, done))


@test
def load_says_what_it_reads(t):
    t.daemon()
    with open(t.dir / 'disk.raw', 'wb') as disk:
        disk.truncate(16 << 20)
    run('mkfs.ext4', '-q', t.dir / 'disk.raw')
    for name in 'disk.raw', sample(t):
        done = coterie(t, 'load', name)
        eq((done.returncode, b'gzip, xz, zstd or bzip2' in done.stderr), (1, True), done)
    tarfile.open(t.dir / 'empty.tar', 'w').close()
    eq(coterie(t, 'load', 'empty.tar').returncode, 0)


@test
def a_path_beyond_the_limit_is_refused(t):
    d = t.daemon()
    with tarfile.open(t.dir / 'deep.tar', 'w') as archive:
        for name in 'd/' * 40000 + 'file', 'sound':
            archive.addfile(tarfile.TarInfo(name), io.BytesIO())
    done = capped(t, 'load', 'deep.tar')
    eq((done.returncode, b'longer than the limit' in done.stderr), (1, True), done.stderr[-300:])
    eq([name for name in os.listdir(d.mnt) if name != '.coterie'], ['sound'])


COMMANDS = '''backup @.backup | backup @.backup | backup @/none/x | restore @.backup --db @.db
    | restore @.backup --db=@.db | restore @.none --db @.other | check @.db | check @.none
    | check @.backup | dump @.tar | dump @.tar | load @.tar | load @.none | load @.tar --into @
    | export pmxcfs @.pmx | export pmxcfs @.pmx | export pmxcfs @.2 --from @.none
    | export pmxcfs @.3 --from @.db | check @.pmx | import pmxcfs @.pmx --db @.imported
    | import pmxcfs @.db --db @.4 | repo init @.repo | repo init @.repo | repo backup @.repo
    | repo list @.repo | repo list @.none | repo verify @.repo | repo prune @.repo --keep-last 1
    | repo export @.repo @.stream | repo import @.repo @.stream | repo metrics @.repo
    | repo restore @.repo latest --db @.restored | repo restore @.repo latest --into @.into
    | apply @.none | apply @.none --to @ | put @ | edit @ | history @ | changes @ | show @ --at now
    | diff @ | undo @ --yes | revert @ --to now | history forget @ | watch @ | conflicts show @
    | conflicts --db @.db | conflicts --db @.none | cluster init --db @.none | probe-sync @.none
    | bench write @.none | cluster conf apply @.none | rule add r --file @.none | trace --crash @
    | service wait @ | service adopt @ | get @ | set @=1 | status --run-dir @ | @ | help @'''


@test
def names_from_the_command_line_stay_text(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('x')
    raw = []
    for more in (), ('--json',):
        name = f'{len(more)}old\x1b[31m\nsecond line\udcff'
        for command in COMMANDS.split('|'):
            done = coterie(t, *more, *(word.replace('@', name) for word in command.split()))
            said = done.stdout + done.stderr
            assert 0 <= done.returncode < 4, (command, said)
            if b'\x1b' in said or b'\nsecond line' in said or b'\xff' in said:
                raw.append((command, said))
            if more and done.returncode == 0 and 'dump' not in command:
                assert json.loads(done.stdout) is not None, command
    eq(raw, [])
