"""A node's options and definitions of services in a backup."""
import hashlib
import json
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

import releases
from daemon import BIN
from harness import eq, test
from machine import own_mounts, run
from repositories import Repository, contents, fill, flip, says

ROOT = Path(__file__).resolve().parents[3]
ETC = Path('/etc/coterie')
WEB = 'path = /etc/cluster.d/web\nreload = true\n'


def private_etc(t):
    """What the test writes to /etc stays in its directory."""
    own_mounts()
    run('mount', '--make-rprivate', '/')
    (t.dir / 'layers').mkdir()
    run('mount', '-t', 'tmpfs', 'tmpfs', t.dir / 'layers')
    for name in 'upper', 'work':
        (t.dir / 'layers' / name).mkdir(0o755)
    run('mount', '-t', 'overlay', 'overlay', '/etc', '-o',
        f'lowerdir=/etc,upperdir={t.dir}/layers/upper,workdir={t.dir}/layers/work')
    run('umount', '--lazy', t.dir / 'layers')
    shutil.rmtree(ETC, ignore_errors=True)


def node(t):
    private_etc(t)
    (ETC / 'services.d').mkdir(parents=True)
    (ETC / 'coterie.conf').write_text(f'# mine\ndb = {t.dir}/new/tree.db\ngather_time = 2s\n')
    (ETC / 'services.d/web.conf').write_text(WEB)
    (ETC / 'services.d/mail.conf').write_text(WEB + 'health = login secret\n')
    (ETC / 'services.d/mail.conf').chmod(0o600)
    d = t.daemon(options=['--config', str(ETC / 'coterie.conf')])
    fill(d.mnt, 4, 30000)
    return d, Repository(t.dir / 'repo', d)


def files(top):
    return {str(p.relative_to(top)): (p.stat().st_mode & 0o7777, p.read_bytes())
            for p in top.rglob('*') if p.is_file()}


def missed(d):
    findings = json.loads(d.coterie('doctor', '--json', check=False).stdout)
    return [f['finding'].split(':')[0] for f in findings if 'restored backup' in f['finding']]


def from_the_guide(t, d, pattern):
    line = re.search(f'^coterie ({pattern})$', (ROOT / 'docs/guide/backup.md').read_text(), re.M)[1]
    for example, ours in (('/var/lib/coterie', 'new'), ('/var/backups/coterie', 'repo'),
                          ('FILE', 'file.backup')):
        line = line.replace(example, str(t.dir / ours))
    return d.coterie(*line.split())


@test
def one_command_rebuilds_a_node(t):
    d, r = node(t)
    (ETC / 'services.d/long.conf').write_text(WEB + '# several frames\n' * 10000)
    made, saved = r.json('backup'), files(ETC)
    eq((made['node_config'], made['bytes'], r.json('list')[0]['bytes']), (True, 120000, 120000))
    d.coterie('backup', t.dir / 'file.backup')
    db = t.dir / 'new/tree.db'
    for restore in (lambda: r.run('restore', 'latest', '--db', db, '--node-config'),
                    lambda: from_the_guide(t, d, 'restore FILE .* --node-config.*')):
        shutil.rmtree(ETC)
        db.parent.mkdir()
        restore()
        eq(files(ETC), saved)
        new = t.daemon('new-node', db=db)
        eq((contents(new.mnt), missed(new)), (contents(d.mnt), []))
        new.stop()
        db.parent.rename(t.dir / f'used-{new.pid}')


@test
def a_backup_file_keeps_the_same_rules(t):
    d, _ = node(t)
    file, saved = t.dir / 'file.backup', files(ETC)
    d.coterie('backup', file)
    run(releases.programs(BIN.parent) / 'coterie', 'restore', file, '--db', t.dir / 'by-old.db')
    shutil.rmtree(ETC / 'services.d')
    (ETC / 'coterie.conf').write_text('# of the package\n')
    new = t.daemon('new-node', start=False)
    restore = 'restore', file, '--db', new.db
    says(d.coterie(*restore, '--node-config', check=False), 'would replace', '--overwrite')
    eq(d.coterie(*restore, '--overwrite', check=False).returncode, 2)
    says(d.coterie(*restore), '2 services', f"'{file}' --node-config")
    eq((list(files(ETC)), missed(new.start())), (['coterie.conf'], ['mail', 'web']))
    file.chmod(0o666)
    says(d.coterie('restore', file, '--node-config', '--overwrite', check=False), 'another user')
    d.coterie('restore', file, '--node-config', '--overwrite', '--yes')
    eq((files(ETC), missed(new)), (saved, []))


@test
def doctor_misses_the_services_until_they_are_back(t):
    _, r = node(t)
    r.backup()
    shutil.rmtree(ETC)
    new = t.daemon('new-node', db=t.dir / 'new/tree.db', start=False)
    says(r.run('restore', 'latest', '--db', new.db), '2 services', '--node-config')
    eq((ETC.exists(), missed(new.start())), (False, ['mail', 'web']))
    r.run('restore', 'latest', 'services.d/web.conf', '--node-config')
    eq(missed(new), ['mail'])
    from_the_guide(t, new, 'repo restore .* --node-config')
    (ETC / 'services.d/web.conf').unlink()
    eq(missed(new), [], 'removed on purpose')


@test
def nothing_is_overwritten_unasked(t):
    _, r = node(t)
    r.backup()
    saved, restore = files(ETC), ('restore', 'latest', '--node-config')
    (t.dir / 'victim').write_text('victim')
    (t.dir / 'victim').chmod(0o600)
    (ETC / 'coterie.conf').unlink()
    (ETC / 'coterie.conf').symlink_to(t.dir / 'victim')
    (ETC / 'services.d/web.conf').rename(ETC / 'services.d/newer.conf')
    before = files(ETC)
    for words in [], ['--db', t.dir / 'tree.db']:
        says(r.run(*restore, *words, status=1), str(ETC / 'coterie.conf'), '--overwrite')
    says(r.run(*restore, '../passwd', status=1), 'has only coterie.conf')
    r.run(*restore, '--overwrite', '--dry-run')
    r.run(*restore, '--to', t.dir / 'copy')
    eq((files(t.dir / 'copy'), (t.dir / 'copy').stat().st_mode & 0o77), (saved, 0))
    says(r.run(*restore, '--to', r.daemon.mnt / 'copy', status=1), 'in a Coterie tree')
    os.chown(r.path, 65534, 65534)
    says(r.run(*restore, '--overwrite', status=1), 'another user can write')
    os.chown(r.path, 0, 0)
    eq((files(ETC), (t.dir / 'tree.db').exists()), (before, False))

    eq([f['action'] for f in r.json(*restore, '--overwrite')['node_files']],
       ['replace', 'keep', 'create'])
    eq(files(ETC), before | saved | {'coterie.conf': (0o600, saved['coterie.conf'][1])})
    eq((t.dir / 'victim').read_text(), 'victim')


@test
def only_what_counts_is_saved_and_stays_as_private(t):
    _, r = node(t)
    (ETC / 'services.d').chmod(0o750)
    (ETC / 'services.d/planted.conf').write_text(WEB)
    os.chown(ETC / 'services.d/planted.conf', 65534, 65534)
    (ETC / 'services.d/huge.conf').write_text('#\n' * (1 << 20))
    os.mkfifo(ETC / 'services.d/fifo.conf')
    (ETC / 'coterie.conf').write_text('root:hash:1::::::\n')
    says(r.run('backup'), 'planted.conf', 'huge.conf', 'fifo.conf', 'coterie.conf')
    r.run('restore', 'latest', '--node-config', '--to', t.dir / 'copy')
    eq({path: mode for path, (mode, _) in files(t.dir / 'copy').items()},
       {'services.d/mail.conf': 0o600, 'services.d/web.conf': 0o600})


def config_chunk(r):
    return next((chunk, data) for chunk in r.chunks()
                for data in [subprocess.check_output(['zstd', '-dc', chunk])]
                if data.startswith(b'CoterCfg'))


@test(programs=('zstd',))
def a_wrong_name_or_damage_writes_nothing(t):
    _, r = node(t)
    backup = r.backup()
    chunk, data = config_chunk(r)
    index = (r.path / f'backups/{backup}.index').read_bytes()
    for name in b'../w.conf', b'/tmp.conf', b'.web.conf', b'mail.sock', b'ma\0l.conf':
        wrong = data.replace(b'mail.conf', name)
        digest = hashlib.sha256(wrong).hexdigest()
        (r.path / 'chunks' / digest[:2]).mkdir(exist_ok=True)
        (r.path / 'chunks' / digest[:2] / digest).write_bytes(
            subprocess.check_output(['zstd', f'--stream-size={len(wrong)}'], input=wrong))
        forged = index.replace(bytes.fromhex(chunk.name), bytes.fromhex(digest))
        forged_id = hashlib.sha256(forged).hexdigest()
        (r.path / f'backups/{forged_id}.index').write_bytes(forged)
        says(r.run('restore', forged_id, '--node-config', '--to', t.dir / 'copy', status=1),
             'invalid name')
    flip(chunk)
    for words in ['verify'], ['restore', backup, '--node-config', '--to', t.dir / 'copy']:
        says(r.run(*words, status=1), "the node's configuration")
    eq((t.dir / 'copy').exists(), False)
    says(r.run('restore', backup, '--db', t.dir / 'tree.db'), 'cannot be read')


@test
def the_last_release_reads_and_keeps_such_a_backup(t):
    def old(*words):
        run(releases.programs(BIN.parent) / 'coterie', '--run-dir', d.run_dir, 'repo', *words)
    d, r = node(t)
    r.backup()
    (d.mnt / 'd0/new').write_text('new')
    backup, copy = r.backup(), Repository(t.dir / 'copy')
    old('prune', r.path, '--keep-last', 1)
    old('export', r.path, t.dir / 'stream')
    old('import', copy.path, t.dir / 'stream')
    old('restore', copy.path, 'latest', '--to', t.dir / 'tree')
    old('restore', copy.path, 'latest', '--db', t.dir / 'tree.db')
    copy.run('restore', backup, '--node-config', '--to', t.dir / 'config')
    eq((contents(t.dir / 'tree'), files(t.dir / 'config')), (contents(d.mnt), files(ETC)))
    (d.mnt / 'd0/newer').write_text('newer')
    old('backup', r.path)
    eq(r.restored('latest', t.dir / 'by-old'), contents(d.mnt))
    says(r.run('restore', 'latest', '--node-config', status=1), 'holds no configuration')


@test(needs_fuse=False)
def the_golden_backups_with_a_name_and_configuration_are_read(t):
    with tarfile.open(ROOT / 'tests/data/repo/repository-2-named.tar') as tar:
        tar.extractall(t.dir)
    r = Repository(t.dir / 'repository', init=False)
    eq([(b['name'], b['host'], b['bytes']) for b in r.json('list')], [('pre-upgrade', 'node1', 12)])
    eq(r.run('cat', 'pre-upgrade', '/app.conf').stdout, 'port = 8080\n')
    r.run('restore', 'pre-upgrade', '--node-config', '--to', t.dir / 'config')
    run(BIN / 'coterie', 'restore', ROOT / 'tests/data/backup/node-config-v2.backup',
        '--node-config', '--to', t.dir / 'of-file')
    for name in 'config', 'of-file':
        eq(files(t.dir / name), {'coterie.conf': (0o644, b'gather_time = 2s\n'),
                                 'services.d/web.conf': (0o600, WEB.encode())})
