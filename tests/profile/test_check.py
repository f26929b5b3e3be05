"""`coterie check` accepts exactly the copies of config.db from which the profile starts."""
import json
import os
import random

import daemon
from copies import checkpoints, copy, fill, put, stopped_host
from harness import eq, test
from hosts import DATABASE, PATIENCE, WWW_DATA, wait_until

COPY = '/run/copies/saved.db'


def verdicts(host, data):
    """Of the check, which leaves the copy alone, and of a start."""
    host.run('mkdir', '-p', '/run/copies')
    host.path(COPY).write_bytes(data)
    done = host.coterie('check', COPY, check=False)
    assert done.returncode in (0, 1), done
    eq((os.listdir(host.path(COPY).parent), host.path(COPY).read_bytes() == data),
       (['saved.db'], True))
    put(host, data, wipe=True)
    starts = host.start('-l', check=False).returncode == 0
    if starts:
        host.write('later', 'writable')
        host.stop()
    return done.returncode == 0, starts


def edited(host, data, sql):
    host.path('/run/edited.db').write_bytes(data)
    host.run('sqlite3', '/run/edited.db', sql)
    return host.path('/run/edited.db').read_bytes()


@test(programs=('sqlite3',))
def each_kind_of_copy_gets_the_verdict_of_a_start(t):
    host, _, cold = stopped_host(t)
    host.start()
    fill(host, 5)
    host.coterie('sync', '--checkpoint')
    live, sample = copy(host), host.path(host.sample()).read_bytes()
    host.run('sh', '-ec', f'sqlite3 {DATABASE} .dump >/run/dump; sqlite3 /run/loaded </run/dump')
    host.stop()
    dump, loaded = (host.path(f'/run/{name}').read_bytes() for name in ('dump', 'loaded'))
    good = {'cold': cold, 'live': live, 'loaded dump': loaded, 'of pmxcfs': sample,
            'in WAL mode': edited(host, live, 'PRAGMA journal_mode = wal'),
            'with damaged old versions': edited(host, live, 'DELETE FROM history_versions')}
    bad = {'empty': b'', 'torn': cold[:4096] + live[4096:],
           'incomplete': edited(host, live, 'DELETE FROM spares'),
           'of a later version': edited(host, live, 'PRAGMA user_version = 99'),
           'of another program': edited(host, b'', 'CREATE TABLE other(a)'),
           'of pmxcfs with an orphan':
               edited(host, sample, "UPDATE tree SET parent = 999999 WHERE name = 'storage.cfg'"),
           **{name + ', cut': good[name][:len(good[name]) // 2]
              for name in ('cold', 'loaded dump', 'of pmxcfs')}}
    for name, data in {**good, **bad}.items():
        eq(verdicts(host, data), (name in good,) * 2, name)
    eq(verdicts(host, dump), (True, False))  # it is sound, but has to be loaded first


@test(tier='nightly')
def so_does_a_copy_with_any_page_lost(t):
    host, _, cold = stopped_host(t)
    seen = set()
    for at in [*range(0, 65536, 2048), *random.Random(1).sample(range(0, len(cold), 2048), 40)]:
        accepted, starts = verdicts(host, cold[:at] + bytes(2048) + cold[at + 2048:])
        eq(accepted, starts, at)
        seen.add(starts)
    eq(seen, {False, True})


@test(programs=('setpriv',))
def a_copy_is_checked_by_its_owner_and_in_place(t):
    host, _, cold = stopped_host(t)
    whole = json.loads(host.coterie('check', DATABASE, '--json').stdout)
    host.run('cp', daemon.BIN / 'coterie', '/var/lib')
    for data in host.path(host.sample()).read_bytes(), cold:  # the directory is not writable
        host.path('/run/saved.db').write_bytes(data)
        done = host.run('setpriv', f'--reuid={WWW_DATA}', f'--regid={WWW_DATA}', '--clear-groups',
                        'env', '-u', 'TMPDIR', '/var/lib/coterie', 'check', '/run/saved.db',
                        '--json')
    eq(json.loads(done.stdout), {**whole, 'database': '/run/saved.db'})

    host.start()
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')
    host.stop()
    put(host, cold)  # beside a newer log
    eq(json.loads(host.coterie('check', DATABASE, '--json').stdout), whole)


@test
def an_ordinary_database_still_needs_its_log(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('only in the log')
    d.sync()
    (t.dir / 'alone.db').write_bytes(d.db.read_bytes())
    done = d.coterie('check', t.dir / 'alone.db', check=False)
    eq((done.returncode, 'alone.db-oplog' in done.stdout), (1, True), done)
