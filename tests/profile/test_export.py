"""`coterie export pmxcfs --from` needs no daemon, and leaves its source as it was."""
import contextlib
import gzip
import os
import signal
import sqlite3

import daemon
from copies import (STATE, checkpoints, copy, files, fill, is_fresh, put, refreshes, start_with,
                    stopped_host)
from harness import eq, test
from hosts import DATABASE, PATIENCE, WWW_DATA, Host, corosync_conf, wait_until

COPY = '/run/copies/saved'
OUT = '/run/exported.db'
WAL_MODE = 'PRAGMA journal_mode = wal'  # as pmxcfs leaves a database that it has refused
PATHS = '''WITH RECURSIVE paths(inode, path) AS (
    SELECT inode, name FROM tree WHERE parent = 0 AND inode > 0 UNION ALL
    SELECT tree.inode, path || '/' || name FROM tree JOIN paths ON parent = paths.inode)
SELECT path, data FROM paths JOIN tree USING (inode) WHERE type = 8'''


def contents(found):
    return {path: data for path, (data, _, _) in found.items()}


def sources(host):
    return {path: (path.read_bytes(), path.stat().st_ctime_ns)
            for directory in (STATE, '/run/copies') for path in host.path(directory).rglob('*')
            if path.is_file()}


def export(host, source):
    host.path(OUT).unlink(missing_ok=True)
    before = sources(host)
    done = host.coterie('export', 'pmxcfs', OUT, '--from', source, check=False)
    eq(sources(host) == before, True, 'the source is unchanged')
    return done


def exported(host):
    eq(host.path(OUT).stat().st_mode & 0o777, 0o600)
    with contextlib.closing(sqlite3.connect(':memory:')) as db:
        db.deserialize(host.path(OUT).read_bytes())
        return {path: data or b'' for path, data in db.execute(PATHS)}


def exports(host, source, wanted):
    done = export(host, source)
    eq((done.returncode, done.stderr), (0, ''), source)
    eq(exported(host) == contents(wanted), True, source)


def refuses(host, source, reason):
    done = export(host, source)
    eq((done.returncode, reason in done.stderr, host.path(OUT).exists()), (1, True, False), done)


def alone(host, data):
    host.run('mkdir', '-p', '/run/copies')
    host.path(COPY).write_bytes(data)
    return COPY


def dump(host):
    host.run('sh', '-ec', f'sqlite3 {DATABASE} .dump >/run/dump')
    return host.path('/run/dump').read_bytes()


def import_names_export(host, source):
    done = host.coterie('import', 'pmxcfs', source, '--db', '/run/imported.db', check=False)
    eq((done.returncode, done.stderr.split('run: ')[-1]),
       (1, f"coterie export pmxcfs exported.db --from '{source}'\n"), done)


def running_host(t):
    """Its config.db has the first files in its tables, and the last one only in its tail."""
    host = Host(t.dir)
    start_with(host, 'profile.hurry=EIO@1+')
    fill(host)
    host.coterie('sync', '--checkpoint')
    before = checkpoints(host)
    host.write('last', 'the last change')
    wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')
    eq(checkpoints(host), before)
    return host, files(host)


@test(programs=('sqlite3',))
def a_stopped_database_is_exported(t):
    host, wanted, cold = stopped_host(t)
    for source in DATABASE, alone(host, cold):
        exports(host, source, wanted)
        import_names_export(host, source)
        host.run('sqlite3', source, WAL_MODE)
        exports(host, source, wanted)
        import_names_export(host, source)
    host.start()
    fill(host, 5)
    host.stop()
    put(host, cold)  # beside a newer log, which a start ignores too
    exports(host, DATABASE, wanted)


@test(programs=('sqlite3',))
def after_a_crash_the_export_has_the_last_changes(t):
    host, _, _ = stopped_host(t)
    host.start()
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')
    (host.tree / 'ha').mkdir()
    before = refreshes(host)
    fill(host, 5)
    # A refresh writes to the log, and takes the lazy changes along.
    wait_until(lambda: refreshes(host) > before and is_fresh(host), PATIENCE, 'the refresh')
    for status in 'first', 'second':
        host.write('ha/manager_status', status)
    wanted = files(host)
    host.stop(signal.SIGKILL)
    eq(host.path('/run/coterie/lazy-log').exists(), True)
    exports(host, DATABASE, wanted)
    host.run('ln', '-s', DATABASE, '/run/link')
    exports(host, '/run/link', wanted)
    host.run('sqlite3', DATABASE, WAL_MODE)
    exports(host, DATABASE, wanted)
    host.path(DATABASE + '-oplog').unlink()
    refuses(host, DATABASE, 'config.db-oplog: is missing')


@test(programs=('sqlite3',))
def copies_and_dumps_of_a_running_daemon_are_exported(t):
    host, wanted = running_host(t)
    live, text = copy(host), dump(host)
    done = host.coterie('export', 'pmxcfs', OUT, '--from', DATABASE, check=False)
    eq((done.returncode, 'leave out --from' in done.stderr), (1, True), done)
    import_names_export(host, DATABASE)
    host.stop()
    host.run('sh', '-ec', 'sqlite3 /run/loaded </run/dump')
    for data in live, text, gzip.compress(text), host.path('/run/loaded').read_bytes():
        exports(host, alone(host, data), wanted)
        import_names_export(host, COPY)


@test(programs=('sqlite3',))
def damaged_and_foreign_sources_are_refused(t):
    host, _, cold = stopped_host(t)
    text = dump(host)
    host.start()
    fill(host, 5)
    host.stop()
    later, sample = copy(host), host.path(host.sample()).read_bytes()
    spare = next(line for line in text.splitlines(True) if line.startswith(b'INSERT INTO spares'))
    for data, reason in ((b'', 'is empty'), (bytes(100) + cold[100:], 'header'),
                         (cold[:len(cold) // 2], 'nothing was exported'),
                         (cold[:4096] + later[4096:], 'nothing was exported'),
                         (text.replace(spare, b''), 'torn or incomplete'),
                         (text[:len(text) // 2], 'truncated'),
                         (gzip.compress(text)[:-100], 'truncated'), (sample, 'needs no export')):
        refuses(host, alone(host, data), reason)
    content = host.path(DATABASE + '-content')
    content.write_bytes(content.read_bytes()[:4096])
    refuses(host, DATABASE, 'damaged')


@test
def a_node_that_never_got_the_tree_exports_no_empty_one(t):
    host = Host(t.dir)
    host.path('/etc/corosync/corosync.conf').write_text(corosync_conf(1))
    host.start()
    eq('no tree yet' in host.coterie('export', 'pmxcfs', OUT, check=False).stderr, True)
    host.stop()
    refuses(host, DATABASE, 'no tree yet')


@test(programs=('sqlite3',))
def a_dump_cannot_run_anything(t):
    host, wanted, _ = stopped_host(t)
    head = dump(host).removesuffix(b'COMMIT;\n')
    endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT i FROM n'
    for statement in ("ATTACH '/run/copies/new' AS new", "VACUUM INTO '/run/copies/new'",
                      '\n.shell touch /run/copies/new\n', f'CREATE VIEW other AS {endless}',
                      f'CREATE TABLE other AS {endless}', 'DROP TABLE meta',
                      'CREATE TRIGGER g AFTER INSERT ON meta BEGIN DELETE FROM inodes; END'):
        refuses(host, alone(host, head + f'COMMIT; {statement}; BEGIN; COMMIT;'.encode()), 'line ')
    view = b'SELECT 0 AS coterie'
    eq(view in head, True)
    exports(host, alone(host, head.replace(view, endless.encode()) + b'COMMIT;'), wanted)


@test(programs=('setpriv',))
def another_user_exports_from_a_directory_that_is_not_writable(t):
    host, wanted, _ = stopped_host(t)
    host.run('sh', '-ec', f'''cp {daemon.BIN}/coterie /var/lib; mkdir -m 1777 /run/out
        mkdir /run/copies; cp {DATABASE} /run/copies/alone; cp -r {DATABASE}* /run/copies
        chmod -R a+rX /run/copies; install -m 600 /dev/null /run/coterie/lazy-log''')
    for name in 'alone', 'config.db':
        host.run('setpriv', f'--reuid={WWW_DATA}', f'--regid={WWW_DATA}', '--clear-groups',
                 '/var/lib/coterie', '--run-dir', '/run/coterie', 'export', 'pmxcfs',
                 '/run/out/db', '--from', '/run/copies/' + name)
        os.rename(host.path('/run/out/db'), host.path(OUT))
        eq(exported(host) == contents(wanted), True, name)


@test
def a_backup_still_comes_through_a_pipe(t):
    host = Host(t.dir)
    host.start()
    wanted = fill(host)
    host.coterie('backup', '/run/backup')
    host.stop()
    exports(host, '/run/backup', wanted)
    host.path(OUT).unlink()
    host.run('sh', '-ec',
             f'cat /run/backup | {daemon.BIN}/coterie export pmxcfs {OUT} --from /dev/stdin')
    eq(exported(host) == contents(wanted), True)
