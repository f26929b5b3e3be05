"""After `history forget`, none of a node's files has the content."""
import json
import os
import random
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

from daemon import BIN, Meter, wait_until
from erasure import SIZES, found, leak, new_secrets, unpacked
from filler import leave_free
from harness import eq, test
from history_queries import SEEDS, now, replace, shown
from target_site import Site
from versions import refused
from workload import snapshot

MIB = 1 << 20
SMALL_LOG = ('--log-size', '1M')
STEPS = range(1, 7)  # of store.repair.kill and store.repair.step in an erasure


class Leak:
    """Secrets were deleted from `keys`. The files in `other` have old versions that must stay."""

    def __init__(self, d):
        self.d, self.keys, self.secrets = d, d.mnt / 'keys', new_secrets()
        self.old = new_secrets()
        leak(d.mnt / 'other', self.old)
        leak(self.keys, self.secrets)
        self.at = now(d)
        d.sync(checkpoint=True)
        for i, data in enumerate(new_secrets()):
            (d.mnt / 'other' / str(i)).write_bytes(data)
        shutil.rmtree(self.keys)
        self.tree = snapshot(d.mnt)
        eq([bool(found([secret], d.db.parent)) for secret in self.secrets], [True] * 5)

    def found(self):
        return found(self.secrets, self.d.db.parent, self.d.run_dir)

    def forget(self, check=True):
        return self.d.coterie('history', 'forget', self.keys, '--all', check=check)

    def nothing_else_is_lost(self):
        eq(snapshot(self.d.mnt), self.tree)
        eq([shown(self.d, self.d.mnt / 'other' / str(i), self.at) == data
            for i, data in enumerate(self.old)], [True] * 5)


def failing(spec):
    return {**os.environ, 'COTERIE_FAILPOINTS': spec}


@test
def no_batch_of_lazy_changes_keeps_a_secret(t):
    """The first batch is of an earlier salt by then, and later batches skip its pages."""
    d = t.daemon(options=[*SMALL_LOG, '--lazy-paths=/lazy', '--lazy-interval=1h'])
    (d.mnt / 'lazy').mkdir()
    secrets = [os.urandom(200).hex().encode() for _ in range(2)]
    log = d.db.with_name(d.db.name + '-oplog')

    def batch(name, text):
        for i in range(20):
            (d.mnt / 'lazy' / name).write_bytes(text + b'line %d\n' % i * 300)
        d.sync()

    for _ in range(3):
        batch('status', b'')
    batch('key', secrets[0])
    for _ in range(2):
        batch('status', b'')
        d.sync(checkpoint=True)
    batch('key', secrets[1])
    eq([(s in log.read_bytes(), s in unpacked(log.read_bytes())) for s in secrets],
       [(False, True)] * 2)
    (d.mnt / 'lazy/key').unlink()
    d.coterie('history', 'forget', d.mnt / 'lazy/key')
    eq(found(secrets, d.db.parent, d.run_dir), [])


@test
def no_file_keeps_a_secret(t):
    for level in 'none', 'filesystem', 'file':
        d = t.daemon(level, level=level, options=SMALL_LOG)
        s = Leak(d)
        said = s.forget().stdout.splitlines()
        eq(s.found(), [], level)
        eq(said[1:], ['Not reached: what the tree holds now, copies of the file, backups, and '
                      'freed disk blocks.'])
        s.nothing_else_is_lost()
        eq(d.status()['scrub']['repairs_total'], 0)
        (d.mnt / 'later').write_text('written')
        d.kill()
        eq(d.check().returncode, 0)
        d.start()
        eq((d.mnt / 'later').read_text(), 'written')


@test
def the_files_are_written_anew_only_once(t):
    d = t.daemon(options=SMALL_LOG)
    Leak(d).forget()
    inode = d.db.stat().st_ino
    with open(d.db, 'rb'):  # so that no new file gets that number
        d.stop()
        d.start()
        wait_until(lambda: '\\"erased\\"' in d.coterie('node', 'get', '--json').stdout, 100,
                   'the outcome')
        eq(d.db.stat().st_ino, inode)


@test
def secrets_without_versions_are_erased_too(t):
    d = t.daemon(options=[*SMALL_LOG, '--lazy-paths', '/lazy'])

    def erased(name, after=lambda path: None):
        secrets = new_secrets()
        for secret in secrets[::-1]:
            (d.mnt / name).write_bytes(secret)
        after(d.mnt / name)
        (d.mnt / name).unlink()
        eq(found(secrets, d.db.parent, d.run_dir) != [], True, name)
        d.coterie('history', 'forget', d.mnt / name)
        eq(found(secrets, d.db.parent, d.run_dir), [], name)

    def push_out(path):
        d.sync(checkpoint=True)
        for i in range(5):
            path.write_text(str(i))
            d.sync(checkpoint=True)
    erased('lazy')
    erased('.conf.swp')
    d.coterie('set', 'history_exclude=*.key')
    erased('a.key')
    d.coterie('set', 'history_versions_max=2')
    erased('pruned', push_out)
    d.coterie('set', 'history=no')
    erased('unrecorded')


@test
def edits_renames_and_pruning_leave_no_part_behind(t):
    d = t.daemon(options=SMALL_LOG)
    for seed in range(SEEDS * 3):
        rng, secrets = random.Random(seed), []
        path, earlier = d.mnt / f'key{seed}', d.mnt / f'draft{seed}'

        def secret():
            secrets.append(rng.randbytes(rng.choice(SIZES)))
            return secrets[-1]
        earlier.write_bytes(secret())
        earlier.rename(path)
        for _ in range(rng.choice((3, 30, 130))):
            how = rng.choice(('wb', 'ab', 'r+b', 'replace', 'checkpoint'))
            if how == 'replace':
                replace(path, secret())
            elif how == 'checkpoint':
                d.sync(checkpoint=True)
            else:
                with open(path, how) as f:
                    f.write(secret())
        if seed % 2:
            path.unlink()
        else:
            path.write_text('harmless')
        d.coterie('history', 'forget', path)
        eq(found(secrets, d.db.parent), [], seed)


@test
def earlier_names_lose_what_the_file_held_and_no_more(t):
    d = t.daemon(options=SMALL_LOG)
    secrets, kept = [], []

    def write(path, data):
        replace(path, data)
        return path, now(d), data

    def leave_secret(path):
        secrets.append(os.urandom(300))
        write(path, secrets[-1])
        write(path, b'none')

    (d.mnt / 'app').mkdir()
    first, second, last = d.mnt / 'app/a', d.mnt / 'app/b', d.mnt / 'shop/b'
    kept.append(write(first, b'of a file that leaves the name'))
    first.rename(d.mnt / 'left')
    write(d.mnt / 'left', b'changed')
    kept.append(write(d.mnt / 'app/beside', b'of a neighbor'))
    write(d.mnt / 'app/beside', b'changed')
    leave_secret(first)
    first.rename(d.mnt / 'app/a~').unlink()  # as vim does
    leave_secret(first)
    d.sync(checkpoint=True)
    first.rename(second)
    kept += [write(first, text) for text in (b'of a later file', b'changed')]
    leave_secret(second)
    (d.mnt / 'app').rename(d.mnt / 'shop')
    leave_secret(last)
    for _ in 'first', 'repeated':
        said = d.coterie('history', 'forget', last).stdout
        eq((found(secrets, d.db.parent), said.count('Not reached')), ([], 1), said)
        eq([shown(d, path, at) for path, at, _ in kept], [data for *_, data in kept])

    leave_secret(d.mnt / 'outside')
    (d.mnt / 'outside').rename(d.mnt / 'shop/c')
    leave_secret(d.mnt / 'shop/deleted')
    (d.mnt / 'shop/deleted').unlink()
    (d.mnt / 'shop').rename(d.mnt / 'store')
    said = d.coterie('history', 'forget', d.mnt / 'store', '--all').stdout
    eq((found(secrets, d.db.parent), f'{d.mnt}/outside' in said), ([], True), said)
    eq(shown(d, *kept[0][:2]), kept[0][2])


@test
def a_deleted_file_with_an_earlier_name_stays_and_is_named(t):
    d = t.daemon(options=SMALL_LOG)
    for top, file in (d.mnt / 'a', d.mnt / 'a'), (d.mnt / 'app', d.mnt / 'app/db'):
        old, secret = os.urandom(300), os.urandom(300)
        file.parent.mkdir(exist_ok=True)
        replace(d.mnt / 'first', old)
        before_rename = now(d)
        replace(d.mnt / 'first', b'renamed')
        (d.mnt / 'first').rename(file)
        at = now(d)
        subprocess.run(['rm', '-r', top], check=True)
        deleted = now(d)
        file.parent.mkdir(exist_ok=True)
        replace(file, secret)
        file.unlink()  # within a save
        file.write_bytes(b'none')
        new = top.rename(d.mnt / f'new-{top.name}')
        said = d.coterie('history', 'forget', new, '--all').stdout
        eq((found([secret], d.db.parent), shown(d, file, at)), ([], b'renamed'), said)
        eq(shown(d, d.mnt / 'first', before_rename), old, said)
        eq(f'Not reached: the earlier {top}, which was deleted at {deleted};' in said, True, said)


@test
def xattrs_and_excluded_names_keep_nothing(t):
    d = t.daemon(options=SMALL_LOG)
    d.coterie('set', 'history_exclude=*.key', '--yes')
    secrets = [os.urandom(24).hex().encode() for _ in range(2)]
    (d.mnt / 'first').write_bytes(secrets[0])
    (d.mnt / 'first').unlink()
    (d.mnt / 'first').write_text('harmless')
    os.setxattr(d.mnt / 'first', 'user.token', secrets[1])
    (d.mnt / 'first').rename(d.mnt / 'second.key').rename(d.mnt / 'last').unlink()
    d.sync(checkpoint=True)
    eq([found([secret], d.db.parent) != [] for secret in secrets], [True, True])
    eq('a name before' in d.coterie('history', 'forget', d.mnt / 'last').stdout, True)
    eq(found(secrets, d.db.parent), [])


@test
def names_that_are_not_followed_are_printed(t):
    d = t.daemon(options=SMALL_LOG)
    (d.mnt / 'keys').mkdir()
    for i in range(65):
        (d.mnt / str(i)).touch()
        (d.mnt / str(i)).rename(d.mnt / 'keys' / str(i))
    (d.mnt / 'keys/0').rename(d.mnt / 'later')
    said = d.coterie('history', 'forget', d.mnt / 'keys', '--all').stdout
    for words in f'Not reached: the earlier name {d.mnt}/64;', f'renamed to {d.mnt}/later,':
        eq(words in said, True, said)


@test
def an_unknown_path_is_an_error(t):
    d = t.daemon(options=SMALL_LOG)
    s = Leak(d)
    with Meter(d) as m:
        refused(d.coterie('history', 'forget', d.mnt / 'kyes', check=False), 1, 'check the path')
    eq(m['barriers'], 0)
    for _ in 'first', 'repeated':
        s.forget()
    d.coterie('history', 'forget', d.mnt / 'other/0')
    s.forget()
    replace(d.mnt / 'conf', b'saved')
    d.coterie('history', 'forget', d.mnt / 'tmp.conf')


@test
def a_directory_needs_all(t):
    d = t.daemon(options=SMALL_LOG)
    s = Leak(d)
    for end in '', '/', '//', '/.', '/./', '/other/..', '/other/../', '/other/', '/other', '/keys/':
        refused(d.coterie('history', 'forget', f'{d.mnt}{end}', check=False), 2, '--all')
    for directory in d.mnt, d.mnt / 'other':
        refused(subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'history', 'forget', ''],
                               cwd=directory, capture_output=True, text=True), 2)
    s.nothing_else_is_lost()
    d.coterie('history', 'forget', d.mnt, '--all')
    eq(found(s.secrets + s.old, d.db.parent), [])


@test
def the_next_start_finishes_after_a_kill(t):
    for step in STEPS:
        d = t.daemon(f'd{step}', options=SMALL_LOG, start=False)
        s = Leak(d.start(env=failing(f'store.repair.kill=EIO@{step}')))
        eq(s.forget(check=False).returncode != 0, True, step)
        d.wait_gone()
        eq(d.check().returncode, 0, step)
        d.start()
        wait_until(lambda: s.found() == [], 100, f'the erasure after step {step}')
        s.nothing_else_is_lost()
        s.forget()
        eq(sorted(path.name for path in d.db.parent.glob('*-repair*')), [])
        d.stop()


@test
def a_failure_at_any_step_loses_nothing(t):
    for step in STEPS:
        d = t.daemon(f'd{step}', options=SMALL_LOG, start=False)
        s = Leak(d.start(env=failing(f'store.repair.step=EIO@{step}')))
        if s.forget(check=False).returncode == 0:  # a repair has completed it
            eq((step > 3, s.found()), (True, []))
        s.nothing_else_is_lost()
        s.forget()
        eq(s.found(), [])
        d.stop()
        eq(d.check().returncode, 0, step)


@test
def a_full_disk_fails_the_command_and_loses_nothing(t):
    image = t.image(size=64 * MIB, mkfs_options=('-m', '0'))
    d = t.daemon(db=image.directory + '/tree.db', options=SMALL_LOG)
    s = Leak(d)
    d.sync(checkpoint=True)
    outcomes = []
    for free in 0, MIB // 2, 2 * MIB, 3 * MIB, 4 * MIB, 6 * MIB, 16 * MIB:
        filler = leave_free(image.directory, free)
        done = s.forget(check=False)
        outcomes.append(done.returncode)
        if done.returncode != 0:
            refused(done, 1, 'free some space', 'repeat')
        s.nothing_else_is_lost()
        eq(d.status()['writable'], True, free)
        os.unlink(filler)
    eq((outcomes[0], outcomes[-1], s.found()), (1, 0, []))


@test
def a_symlinked_file_fails_the_command_and_stays(t):
    for suffix in '', '-oplog', '-content':
        d = t.daemon('d' + suffix, options=SMALL_LOG)
        link, elsewhere = d.db.with_name(d.db.name + suffix), t.dir / ('moved' + suffix)
        s = Leak(d)
        d.stop()
        link.rename(elsewhere)
        link.symlink_to(elsewhere)
        d.start()
        refused(s.forget(check=False), 1, 'symlink', 'repeat')
        eq(link.is_symlink(), True)
        d.stop()
        elsewhere.replace(link)
        d.start()
        s.forget()
        eq(s.found(), [])
        s.nothing_else_is_lost()


@test
def writers_scrubs_and_other_requests_go_on(t):
    d = t.daemon(options=SMALL_LOG)
    secrets = new_secrets()
    leak(d.mnt / 'keys', secrets)
    shutil.rmtree(d.mnt / 'keys')
    written = {}
    with ThreadPoolExecutor(6) as pool:
        requests = [pool.submit(d.coterie, 'history', 'forget', d.mnt / f'keys/{i}')
                    for i in range(len(secrets))]

        def scrub():
            while not all(request.done() for request in requests):
                d.coterie('scrub')
        scrubs = pool.submit(scrub)
        while not scrubs.done():
            path = d.mnt / str(len(written) % 50)
            written[path] = os.urandom(5000)
            path.write_bytes(written[path])
        for task in *requests, scrubs:
            task.result()
    eq((found(secrets, d.db.parent), d.status()['scrub']['repairs_total']), ([], 0))
    d.kill()
    d.start()
    eq([path for path, data in written.items() if path.read_bytes() != data], [])


@test
def cut_files_go_and_databases_set_aside_are_named(t):
    d = t.daemon(options=SMALL_LOG)
    s = Leak(d)
    aside = d.db.parent / 'tree.db-aside/latest'
    aside.mkdir(parents=True)
    shutil.copy(f'{d.db}-oplog', f'{d.db}-cut-oplog')
    shutil.copy(f'{d.db}-content', f'{d.db}-cut-content')
    ends = '-content.bak', '-displaced-1', '.bak', '.removed.Ab12Cd', '_old'
    copies = [aside, *(f'{d.db}{end}' for end in ends)]
    for path in *copies[1:], f'{d.db}2':
        open(path, 'x').close()
    said = d.coterie('history', 'forget', s.keys, '--all', '--json').stdout
    unreached = json.loads(said)['unreached']
    eq((s.found(), len(unreached)), ([], len(copies) + 1))
    eq([path for path in copies if f' {path} ' not in ''.join(unreached)], [])
    for i in range(5):
        open(f'{d.db}.{i}', 'x').close()
    eq('Not reached: 3 more old databases' in s.forget().stdout, True)


def secret_text():
    return os.urandom(600).hex()


def site_found(s, *texts):
    return found([text.encode() for text in texts], s.services, s.d.db.parent)


@test
def a_runner_erases_its_stored_and_saved_copies(t):
    s = Site(t)
    secret, edited = secret_text(), secret_text()
    s.change({'key': secret, 'conf': 'one'})
    with s.runner():
        s.wait()
        (s.target / 'key').write_text(secret + edited)
        (s.target / 'conf').write_text('local')
        s.change({'key': 'changed', 'conf': 'two'})
        said = s.run('history', 'forget', s.app / 'key')  # it waits for the rollout
        eq((site_found(s, secret, edited), s.saved()), ([], ['local']))
        eq(said.count('Not reached'), 1, said)
        s.change({'key': 'BAD', 'conf': 'three'})
        s.wait(1)
        eq((s.target / 'key').read_text(), 'changed')


@test
def what_is_still_installed_is_named_and_erased_later(t):
    s = Site(t)
    secret = secret_text()
    s.change({'key': secret})
    with s.runner():
        s.wait()
        s.change({'key': 'BAD'})
        said = s.run('history', 'forget', s.app / 'key')
        eq('the service app still has installed' in said, True, said)
        s.change({'key': 'changed'})
        s.wait()
        eq(site_found(s, secret), [])


@test
def the_copies_of_a_stopped_runner_are_erased(t):
    s = Site(t)

    def leave_copies():
        secret = secret_text()
        s.change({'key': secret, 'conf': 'one'})
        with s.runner():
            s.wait()
            (s.target / 'key').write_text(secret + ' edited')
            s.change({'conf': 'two'})
            s.wait()
        eq('key' in site_found(s, secret), True)
        return secret
    secret = leave_copies()
    eq(s.run('history', 'forget', s.app / 'key').count('Not reached'), 1)
    eq(site_found(s, secret), [])
    secret = leave_copies()
    said = s.run('history', 'forget', s.app / 'key', COTERIE_SERVICES_DIR=str(t.dir / 'none'))
    eq('its runner erases them when it starts' in said, True, said)
    with s.runner():
        wait_until(lambda: site_found(s, secret) == [], 100, 'the erasure')
