"""Sizes, durations, configuration files and mount options as people write them."""
import json
import os
import subprocess

from daemon import BIN
from harness import eq, group_options, test

group_options(__name__, tier='quick', labels=['asan'])


def run(*argv):
    return subprocess.run([str(a) for a in argv], capture_output=True, text=True)


def check(t, text):
    (t.dir / 'c.conf').write_text(text)
    return run(BIN / 'coteried', '--check-config', '--config', t.dir / 'c.conf')


def private_directory(t, place):
    """Makes `place` writable in this test's mount namespace alone."""
    for name in ('upper', 'work'):
        (t.dir / name).mkdir()
    options = 'lowerdir=%s,upperdir=%s,workdir=%s' % (place, t.dir / 'upper', t.dir / 'work')
    subprocess.run(['mount', '-t', 'overlay', 'overlay', '-o', options, place], check=True)


@test(needs_fuse=False)
def configuration_files(t):
    for text in ('commit_bytes = 16 MB', 'commit_bytes = 1.5M', 'commit_interval = 5m',
                 'SYNC_LEVEL = file', '; a comment', 'db = "/x/a ; b"', 'db = /x/a;b'):
        eq(check(t, text + '\n').stderr, '', text)
    for text, remedy in (('db = /x/q.db ; comment', "use '#'"),
                         ('[coterie]', 'sections are not supported'),
                         ('tree_size_max = 2G', '`coterie set`'),
                         ('commit_bytes = 1,5M', 'such as 64K'),
                         ('commit_interval = soon', 'such as 500ms')):
        done = check(t, text + '\n')
        eq((done.returncode, 'c.conf:1: ' in done.stderr, remedy in done.stderr), (2, True, True),
           done.stderr)
        done = run(BIN / 'coterie', '--run-dir', t.dir, 'doctor', '--config', t.dir / 'c.conf',
                   '--json')
        eq([(f['level'], remedy in f['finding']) for f in json.loads(done.stdout)
            if f['check'] == 'configuration'], [('fault', True)])


@test
def the_installed_file_is_checked(t):
    private_directory(t, '/etc')
    try:
        os.makedirs('/etc/coterie', exist_ok=True)
        with open('/etc/coterie/coterie.conf', 'w') as f:
            f.write('sync_level = loud\n')
        done = run(BIN / 'coteried', '--check-config')
        eq((done.returncode, '/etc/coterie/coterie.conf:1' in done.stderr), (2, True), done.stderr)
    finally:
        subprocess.run(['umount', '-l', '/etc'], check=True)


@test
def settings_and_options(t):
    d = t.daemon()
    for name, text, value in (('file_size_max', '32MiB', 32 << 20),
                              ('file_size_max', '8m', 8 << 20),
                              ('tree_size_max', '1.5G', 3 << 29), ('tree_size_max', '2GB', 2 << 30),
                              ('commit_interval', '5m', '300s'), ('commit_bytes', '16 MB', '16M')):
        d.coterie('set', '%s=%s' % (name, text))
        eq(d.coterie('get', name).stdout, '%s\n' % value)
    done = d.coterie('set', 'threads=4', check=False)
    eq((done.returncode, 'needs a restart' in done.stderr), (2, True), done.stderr)
    for span in ('5m', '5min'):
        d.coterie('lock', 'x', '--ttl', span, '--wait=' + span, '--', 'true')
        d.coterie('log', '--since', span)
        d.coterie('--timeout', span, 'status')
    d.coterie('top', '--count', 1, '--interval', '100ms')


@test
def set_says_what_it_stores(t):
    d = t.daemon()
    done = d.coterie('set', 'user_size_max=0.0001K', check=False)  # 0 would mean no limit
    eq((done.returncode, 'whole bytes (64G)' in done.stderr), (2, True), done.stderr)
    eq(d.coterie('set', 'file_size_max=1.1K').stdout,
       'set file_size_max to 1.1K (1126 bytes) for the cluster\n')
    eq(d.coterie('set', 'temp_names=common,*.new,[ab].x,?.y').stderr, '')
    eq(d.coterie('set', 'temp_names=comon,*.new,scratch').stderr.splitlines(),
       ['coterie set: warning: "comon" has no wildcard and matches only files with exactly this '
        'name; did you mean "common"?',
        'coterie set: warning: "scratch" has no wildcard and matches only files with exactly this '
        'name'])


@test
def json_escapes_what_a_terminal_would_act_on(t):
    d = t.daemon()
    name = 'a\u202eb\u009bc\x7fd\u00e9'
    d.coterie('node', 'set', 'key', name)
    (t.dir / name).write_text('no database')
    for words in (('node', 'get'), ('check', t.dir / name)):
        text = d.coterie(*words, '--json', check=False).stdout
        eq('a\\u202eb\\u009bc\\u007fd\u00e9' in text, True, text)
        eq(name in json.dumps(json.loads(text), ensure_ascii=False), True, text)


@test
def fstab_lines(t):
    private_directory(t, '/usr/sbin')
    target, fstab = t.dir / 'tree', t.dir / 'fstab'
    target.mkdir()
    try:
        for helper in ('mount.coterie', 'mount.fuse.coterie'):
            if os.path.lexists('/usr/sbin/' + helper):
                os.unlink('/usr/sbin/' + helper)
            os.symlink(BIN.resolve() / helper, '/usr/sbin/' + helper)
        for kind, options in (('coterie', 'defaults'), ('fuse.coterie', 'allow_other,lazytime')):
            line = '%s %s %s standalone,run_dir=%s,%s 0 0\n' % (
                t.dir / 'a.db', target, kind, t.dir / 'run', options)
            fstab.write_text(line)
            for _ in range(2):
                done = run('mount', '-a', '-T', fstab)
                eq((done.returncode, done.stderr), (0, ''))
            eq(run('findmnt', '-n', '-o', 'FSTYPE', target).stdout, 'fuse.coterie\n')
            fstab.write_text(line.replace('a.db', 'other.db'))
            eq(run('mount', '-a', '-T', fstab).returncode != 0, True, 'another tree is not there')
            eq(run(BIN / 'coterie', '--run-dir', t.dir / 'run', 'stop').returncode, 0)
    finally:
        subprocess.run(['umount', '-l', '/usr/sbin'], check=True)
