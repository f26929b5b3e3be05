"""What an auditor asks: the changes of a period, their messages, and who has changed the setup."""
import json
import os
import re
import signal
import sqlite3
import subprocess
from contextlib import closing

from daemon import BIN, wait_until
from harness import eq, group_options, test
from history_queries import now
from logins import LOGIN, LOGIN_UID

group_options(__name__, labels=['asan-nightly'])

PATHS_PER_TRANSACTION = 16384


def job(d, script, status=0):
    env = {**os.environ, 'PATH': f'{BIN}:{os.environ["PATH"]}', 'COTERIE_RUN_DIR': str(d.run_dir),
           'BASE': str(d.base)}
    done = subprocess.run(['bash', '-ec', script], cwd=d.mnt, env=env, start_new_session=True,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    eq(done.returncode, status, done.stderr)
    return done.stderr


def listed(d, *words):
    return json.loads(d.coterie('changes', '--json', *words).stdout)['changes']


def paths(d, *words):
    return [' '.join(row['path'] for row in change['paths']) for change in listed(d, *words)]


def messages(d, *words):
    return [change['message'] for change in listed(d, *words)]


def sql(d, statement, *values):
    with closing(sqlite3.connect(d.db)) as db, db:
        return db.execute(statement, values).fetchall()


def stored(d):
    d.stop()
    rows = sql(d, 'SELECT data FROM history_messages')
    d.start()
    return [data[6:].decode() for data, in rows]


def audit_lines(d):
    entries = json.loads(d.coterie('log', '--json').stdout)
    return [e['text'] for e in entries if e['tag'] == 'coterie-audit']


@test
def a_period_has_the_changes_that_ended_in_it(t):
    d = t.daemon()
    job(d, 'echo 1 >a')
    first = now(d)
    job(d, 'echo 1 >b; echo 1 >c')
    second, time = now(d), listed(d)[0]['time']
    job(d, 'echo 1 >d')
    inside = listed(d)[1]['paths'][0]['position']
    for words, wanted in ((['--until', first], ['/a']), (['--until', inside], ['/a']),
                          (['--until', second], ['/b /c', '/a']),
                          (['--until', second, '-n', 1], ['/b /c']),
                          (['--since', first, '--until', second], ['/b /c']),
                          (['--until', 'yesterday'], []), (['--until', '2h', 'ago'], []),
                          (['--until', 'now'], ['/d', '/b /c', '/a']),
                          (['--until', '2999-01-01'], ['/d', '/b /c', '/a'])):
        eq(paths(d, *words), wanted, words)
    eq(paths(d, '--until', time)[-2:], ['/b /c', '/a'])
    assert 'swap them' in job(d, f'coterie changes --since {second} --until {first}', 2)
    assert '--until' in job(d, 'coterie changes --until soon', 2)


@test
def excluded_paths_are_left_out(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=2', '--yes')
    job(d, 'mkdir run; echo noise >run/beat; echo real >run/conf')
    for i in range(4):
        job(d, f'echo {i} >lrm_status')
    whole = listed(d)[-1]
    for words in (['*_status,beat'], ['lrm_status', '--exclude', '/run/beat'],
                  [f'{d.mnt}/lrm_*', '--exclude', '/*/beat']):
        [change] = listed(d, '-n', 1, '--exclude', *words)
        eq(([p['path'] for p in change['paths']], change['excluded'], change['position']),
           (['/run', '/run/conf'], 1, whole['position']))
    eq(paths(d, '--exclude', 'run,lrm_status'), [])
    done = d.coterie('changes', '-p', '--exclude', 'beat,lrm_status')
    eq(('+real' in done.stdout, 'noise' in done.stdout, 'and 1 excluded' in done.stdout),
       (True, False, True), done.stdout)
    eq((done.stderr, 'pruned' in d.coterie('changes').stderr), ('', True))
    assert 'must begin with one' in job(d, 'coterie changes --exclude run/beat', 2)


@test
def each_command_leaves_its_message(t):
    d = t.daemon()
    job(d, 'mkdir $BASE/src; touch $BASE/src/{.a,z}')
    job(d, 'coterie apply $BASE/src --to app -m "commit 1"')
    applied = now(d)
    eq(job(d, 'echo 1 | coterie put app/z -m one --message two'), '')
    done = d.coterie('undo', d.mnt / 'app', '--yes', '--change', now(d), '-mundone', '--json')
    eq(json.loads(done.stdout)['undone']['message'], 'one\ntwo')
    job(d, 'mv app/z app/y')
    job(d, f'coterie revert app --to {applied} -m "only a rename"')
    job(d, 'coterie put a -m first; coterie put b; coterie put c -m second')
    for command in 'apply $BASE/src --to app', 'put a', 'put a --json':
        assert 'was not recorded' in job(d, f'coterie {command} -m "changes nothing"'), command
        eq(job(d, f'coterie {command}'), '')
    eq(job(d, 'coterie apply $BASE/src --to dry -m "a dry run" --dry-run'), '')
    job(d, 'coterie put app/z --if-absent -m fails', 5)
    wanted = ['first\nsecond', 'only a rename', None, 'undone', 'one\ntwo', 'commit 1']
    eq(messages(d), wanted)
    eq(messages(d, d.mnt / 'app/.a'), ['commit 1'])
    assert '\n    message: one\n    message: two\n' in d.coterie('changes').stdout
    eq(sorted(os.listdir(d.mnt)), ['a', 'app', 'b', 'c'])
    eq(d.coterie('log').stdout, '')
    for end in d.kill, d.stop:  # from the log, and from the database
        d.sync()
        end()
        d.start()
        eq(messages(d), wanted)


@test
def each_of_several_transactions_has_the_message(t):
    d = t.daemon()
    (d.base / 'src').mkdir()
    for n in range(PATHS_PER_TRANSACTION + 1):
        (d.base / f'src/{n:05}').touch()
    d.coterie('apply', d.base / 'src', '--to', d.mnt, '--exclude', '0000[01]')
    job(d, 'touch 00000 00001')
    full = now(d)
    job(d, 'find . -type f -delete')
    assert 'using 2' in job(d, f'coterie revert . --to {full} -m "all of them"')
    for name in '00000', f'{PATHS_PER_TRANSACTION}':
        eq(messages(d, d.mnt / name, '-n', 1), ['all of them'])
    eq(messages(d, '-n', 1), ['all of them'])


@test
def a_message_stays_text(t):
    d = t.daemon()
    job(d, r"coterie put a -m $'\e[2J\r\"\xff\n    /etc/forged  deleted\n\n'")
    eq(messages(d), ['\x1b[2J\r"\ufffd\n    /etc/forged  deleted'])
    lines = d.coterie('changes').stdout.splitlines()
    eq([line.isprintable() and line.startswith('    message: ') for line in lines[1:4]],
       [True, True, False], lines)
    job(d, f'coterie put b -m {"é" * 512}')
    eq(messages(d, '-n', 1), ['é' * 512])
    assert 'limit is 1024' in job(d, f'coterie put c -m {"é" * 512}x', 2)
    assert 'blank' in job(d, 'coterie put c -m " "', 2)
    job(d, 'coterie put c -m ""', 2)
    assert not (d.mnt / 'c').exists()


@test
def a_message_goes_with_its_last_version(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=1', '--yes')
    job(d, 'mkdir $BASE/src; cd $BASE/src; touch a b; coterie apply . -m both')
    job(d, 'coterie put secret -m hunter2')
    eq(stored(d), ['both', 'hunter2'])
    for i in range(3):
        job(d, f'echo {i} | coterie put a -m a{i}')
    eq(stored(d), ['both', 'hunter2', 'a2'])
    job(d, 'echo 1 >b; coterie history forget secret')
    eq([f.name for f in d.db.parent.iterdir() if f.is_file()
        and re.search(b'hunter2|' + b'hunter2'.hex().encode(), f.read_bytes())], [])
    eq(stored(d), ['a2'])
    d.coterie('set', 'history=off', '--yes')
    d.stop()
    eq(sql(d, "SELECT name FROM sqlite_master WHERE name = 'history_messages'"), [])


@test
def damage_costs_only_the_message_that_it_hits(t):
    d = t.daemon()
    for name in 'lost', 'flipped', 'sound':
        job(d, f'coterie put {name} -m {name}')
    d.stop()
    lost, flipped, _ = sql(d, 'SELECT key, data FROM history_messages')
    for key, data in (lost[0], b'garbage'), (flipped[0], flipped[1][:-1] + b'e'):
        sql(d, 'UPDATE history_messages SET data = ? WHERE key = ?', data, key)
    done = d.check()
    assert 'message of a change is damaged' in done.stdout + done.stderr, done
    d.start()
    eq(messages(d), ['sound', 'flipped', None])
    d.stop()
    eq(d.check().returncode, 0)


@test
def rules_settings_and_forgets_leave_a_line(t):
    d = t.daemon()
    inodes = os.statvfs(d.mnt).f_files
    job(d, f'''{LOGIN}; mkdir payroll; echo 1 >payroll/alice
        for twice in 1 2; do
            coterie rule add keys mode /payroll file=0600 --fix
            coterie set log_level=error
            coterie set inodes_max=5000 history_exclude=/payroll/x
            coterie set lazy_paths=/payroll/y
        done
        coterie rule add keys plain /payroll && exit 1
        coterie set inodes_max=many && exit 1
        coterie rule add keys plain /payroll --replace
        coterie rule remove keys
        mv payroll/alice payroll/bob
        coterie history forget payroll/bob''')
    lines = audit_lines(d)
    author = rf'nobody \(uid {LOGIN_UID}\) as root \(uid 0\), pid \d+: '
    eq([re.sub(author, '', line) for line in lines],
       ['added the rule keys', "changed this node's setting log_level from info to error",
        f'changed the setting inodes_max from {inodes} to 5000',
        'changed the setting history_exclude', "changed this node's setting lazy_paths",
        'added or replaced the rule keys', 'removed the rule keys',
        'made the history forget a path'])
    assert 'reserved' in job(d, 'coterie log --append --tag coterie-audit "alice did it"', 2)
    for end in d.kill, d.stop:
        d.sync()
        end()
        d.start()
    eq((audit_lines(d), re.findall('audit: (.*)', d.log.read_text())), (lines, lines))


@test
def a_reload_leaves_a_line(t):
    d = t.daemon()
    d.coterie('set', 'gather_time=123ms')
    d.signal(signal.SIGHUP)
    wait_until(lambda: len(audit_lines(d)) == 2, 100, 'the line')
    line = audit_lines(d)[1]
    assert f"pid {os.getpid()}: changed this node's setting gather_time from 123ms" in line, line


@test
def a_change_of_the_members_leaves_a_line(t):
    d = t.daemon()
    for i, names in enumerate(('a b', 'a b', 'a b c', 'a x')):
        nodes = ''.join(f'node {{\nnodeid: {n}\nname: {name}\n}}\n'
                        for n, name in enumerate(names.split(), 1))
        (d.mnt / 'corosync.conf').write_text(
            f'totem {{\nconfig_version: {i + 1}\n}}\nnodelist {{\n{nodes}}}\n')
    wait_until(lambda: len(audit_lines(d)) >= 3, 100, 'the lines')
    eq([line.partition('changed the members in corosync.conf: ')[2] for line in audit_lines(d)],
       ['they are now node 1 (a), node 2 (b)', 'added node 3 (c)',
        'removed node 2 (b), node 3 (c); added node 2 (x)'])
