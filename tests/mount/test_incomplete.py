"""A file that was being written when its daemon ended cannot be renamed into place."""
import errno
import json
import os
import re
import sqlite3
import subprocess
import sys
from contextlib import closing, suppress

from harness import eq, fails, test
from test_takeover import GATHERING, PATIENT, crash_and_start, logged

GENERATOR = 'import sys; print("new", flush=True); print(file=sys.stderr); input()'


def stop_and_start(d):
    d.stop()
    d.start()


def kill_and_mount_anew(d):
    d.kill()
    d.start()


def replace_across(t, fault):
    """Returns the daemon, and the exit status of the script."""
    d = t.daemon(options=PATIENT + GATHERING)
    (d.mnt / 'f').write_text('old\n')
    with subprocess.Popen(['sh', '-c', '"$0" -c "$1" >"$2.tmp" && mv "$2.tmp" "$2"', sys.executable,
                           GENERATOR, d.mnt / 'f'], stdin=subprocess.PIPE,
                          stderr=subprocess.PIPE) as script:
        script.stderr.readline()
        fault(d)
        script.communicate(b'\n')
    return d, script.returncode


def the_old_file_stays(t, fault):
    d, status = replace_across(t, fault)
    eq((status, (d.mnt / 'f').read_text()), (1, 'old\n'))
    eq(logged(d, '"/f.tmp" was being written when the previous daemon ended'), 1)
    d.coterie('restart')
    stop_and_start(d)
    fails(errno.EIO, os.link, d.mnt / 'f.tmp', d.mnt / 'g')
    os.rename(d.mnt / 'f', d.mnt / 'f.old')
    (d.mnt / 'f.tmp').write_text('again\n')
    os.rename(d.mnt / 'f.tmp', d.mnt / 'f')


@test
def after_a_takeover(t):
    the_old_file_stays(t, crash_and_start)


@test
def after_a_stop(t):
    the_old_file_stays(t, stop_and_start)


@test
def after_a_crash_that_ended_the_mount(t):
    the_old_file_stays(t, kill_and_mount_anew)


@test
def after_a_restart_and_a_crash(t):
    the_old_file_stays(t, lambda d: (d.coterie('restart'), crash_and_start(d)))


@test
def a_restart_loses_nothing(t):
    d, status = replace_across(t, lambda d: d.coterie('restart'))
    eq((status, (d.mnt / 'f').read_text()), (0, 'new\n'))


@test
def an_appended_log_reports_the_crash_and_goes_on(t):
    d = t.daemon(options=PATIENT + GATHERING)
    script = 'exec 3>&1 >>"$0" 2>&-; while read l; do echo $l; echo $? >&3; done'
    with subprocess.Popen(['dash', '-c', script, d.mnt / 'log'], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, bufsize=0) as service:
        def say(line):
            service.stdin.write(line + b'\n')
            return int(service.stdout.readline())
        eq(say(b'before'), 0)
        d.sync()
        crash_and_start(d)
        eq([say(b'refused'), say(b'after')], [1, 0])
        os.rename(d.mnt / 'log', d.mnt / 'log.1')
    eq((d.mnt / 'log.1').read_text(), 'before\nafter\n')
    eq(logged(d, 'what was last appended to "/log" may be lost'), 1)


def listed(d):
    status = d.status()
    return status['incomplete_files_total'], [f['path'] for f in status['incomplete_files']]


def findings(d):
    found = json.loads(d.coterie('doctor', '--json', check=False).stdout)
    return [f for f in found if f['check'] == 'incomplete']


def leave_incomplete(d, *paths):
    files = [os.open(path, os.O_WRONLY | os.O_CREAT) for path in paths]
    eq(listed(d), (0, []), 'they are merely being written')
    stop_and_start(d)
    for fd in files:
        with suppress(OSError):  # its mount is gone
            os.close(fd)


@test
def a_synced_database_is_named_with_a_remedy_that_works(t):
    d = t.daemon()
    path = d.mnt / 'app.db'
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute('CREATE TABLE t(v)')
        d.coterie('restart')
        eq((listed(d), findings(d)), ((0, []), []))
        d.sync()
        stop_and_start(d)
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute('INSERT INTO t VALUES (1)')
    fails(errno.EIO, os.rename, path, d.mnt / 'app.db.old')
    d.coterie('restart')
    stop_and_start(d)
    eq(listed(d), (1, ['/app.db']))
    found, = findings(d)
    assert re.match('/app.db .* still had it open when the daemon ended', found['finding']), found
    text = d.coterie('status').stdout
    assert found['finding'] in text and found['remedy'] in text, text
    assert 'nothing to do' not in text, text

    command = re.search('`(.*)`', found['remedy'])[1]
    subprocess.run(command.replace('FILE', 'app.db').replace('COPY', 'copy'), shell=True,
                   cwd=d.mnt, check=True)
    eq((listed(d), findings(d)), ((0, []), []))
    os.rename(path, d.mnt / 'app.db.old')
    with closing(sqlite3.connect(d.mnt / 'app.db.old')) as db:
        eq(db.execute('SELECT v FROM t').fetchall(), [(1,)])


@test
def rewriting_or_removing_ends_the_report(t):
    d = t.daemon()
    odd = os.fsdecode(b'\xff\x1b[2J"\n')
    leave_incomplete(d, d.mnt / 'rewritten', d.mnt / odd)
    eq(len(findings(d)), 2)
    assert '\x1b' not in d.coterie('status').stdout
    (d.mnt / 'rewritten').write_text('again\n')
    with (d.mnt / odd).open():
        (d.mnt / odd).unlink()
        eq(listed(d), (0, []))


@test
def many_files_are_counted_but_keep_the_status_short(t):
    d = t.daemon()
    leave_incomplete(d, *(d.mnt / f'{i:0200}' for i in range(500)))
    total, paths = listed(d)
    eq((total, len(findings(d))), (500, len(paths) + 1))
    assert findings(d)[-1]['finding'].startswith(f'{500 - len(paths)} more')
    assert '495 more' in d.coterie('status').stdout
    public = (d.mnt / '.coterie/status').read_text()
    eq(json.loads(public)['incomplete_files_total'], 500)
    assert len(public) < 32768, len(public)
