"""A tree below feature level 4 opens unchanged, and rises with its first change."""
import json
import mmap
import subprocess
import tarfile

from daemon import BIN
from harness import eq, test
from history_queries import now, shown
from released_files import as_archived, ask, coterie, stop_and_check, unpack

STORED = {1: ('0.1.0', 'killed'), 2: ('0.2.0', 'fixtures'), 3: ('0.3.0', 'fixtures')}
FILE = 'first/text'


def old_tree(t, level, name='tree'):
    """A daemon that is not started yet, for a killed database of the release with that level."""
    d = t.daemon(f'{name}{level}', start=False)
    unpack(d.db.parent if level == 1 else d.base, *STORED[level])
    return d


def identity(report):
    return report['sequence'], report['digest']


def checked(db):
    return json.loads(coterie('check', db, '--json'))


def level_of(d):
    return d.status()['feature_level']


@test
def reading_changes_nothing(t):
    for level in STORED:
        d = old_tree(t, level)
        stored = checked(d.db)
        for start in 'after the kill', 'after a stop':
            at = now(d.start())
            files = as_archived(d.mnt)
            for words in (['status'], ['get'], ['log'], ['locks'], ['usage'], ['scrub'], ['sync'],
                          ['sync', '--checkpoint'], ['backup', '--replace', d.base / 'backup']):
                d.coterie(*words)
            eq((identity(d.status()), level_of(d), now(d)), (identity(stored), level, at), start)
            d.stop()
            after = checked(d.db)
            eq((identity(after), after['epoch']), (identity(stored), stored['epoch']), start)
        restored = t.daemon(f'restored{level}', start=False)
        coterie('restore', d.base / 'backup', '--db', restored.db)
        eq((as_archived(restored.start().mnt), level_of(restored)), (files, level))


@test
def the_first_change_raises_the_level_and_is_in_the_history(t):
    for level in STORED:
        d = old_tree(t, level).start()
        path = min(d.mnt.glob(FILE + '*'))
        old = path.read_bytes()
        assert f'level {level}; the next change raises it to 4' in d.coterie('status').stdout
        path.write_bytes(b'new')
        d.sync()
        for end in d.kill, d.stop, None:
            eq((level_of(d), path.read_bytes()), (4, b'new'), level)
            version = ask(d, 'history', path)['versions'][-1]
            eq((shown(d, path, version['before']), shown(d, path, version['position'])),
               (old, b'new'), level)
            if end:
                end()
                d.start()
        stop_and_check(d)


def put(d):
    subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'put', d.mnt / FILE], input=b'put',
                   check=True)
    eq((d.mnt / FILE).read_text(), 'put')


def apply(d):
    (d.base / 'source').mkdir()
    (d.base / 'source/file').write_text('applied')
    d.coterie('apply', d.base / 'source', '--to', d.mnt / 'applied')
    eq((d.mnt / 'applied/file').read_text(), 'applied')


def load_with_access_times(d):
    with tarfile.open(d.base / 'in.tar', 'w') as archive:
        member = tarfile.TarInfo('loaded')
        member.pax_headers = {'atime': '7'}
        archive.addfile(member)
    d.coterie('load', '--merge', d.base / 'in.tar')
    eq((d.mnt / 'loaded').stat().st_atime, 7)


def add_a_quiet_rule(d):
    d.coterie('rule', 'add', 'team', 'mode', '/team', 'file=0664', 'quiet=yes')
    (d.mnt / 'team').touch()
    (d.mnt / 'team').chmod(0o600)
    eq((d.mnt / 'team').stat().st_mode & 0o777, 0o664)


def forget(d):
    d.coterie('history', 'forget', d.mnt / FILE)


def write_through_a_mapping(d):
    with open(d.mnt / FILE, 'r+b') as f, mmap.mmap(f.fileno(), 0) as mapped:
        mapped[:1] = b'!'
        mapped.flush()
    eq((d.mnt / FILE).read_bytes()[:1], b'!')


def lock(d):
    d.coterie('lock', 'job', '--', 'true')


def append_to_the_log(d):
    d.coterie('log', '--append', 'first')
    eq(ask(d, 'log')[-1]['text'], 'first')


def upgrade(d):
    eq(ask(d, 'cluster', 'upgrade'), {'previous': 1, 'feature_level': 4})


@test
def the_first_operation_may_need_the_new_level(t):
    for first in (put, apply, load_with_access_times, add_a_quiet_rule, forget,
                  write_through_a_mapping, lock, append_to_the_log, upgrade):
        d = old_tree(t, 1, first.__name__).start()
        first(d)
        eq(level_of(d), 4, first.__name__)
        d.sync()
        before = identity(d.status())
        d.kill()
        eq(identity(checked(d.db)), before, first.__name__)
