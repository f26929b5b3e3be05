"""A file that was being written when its daemon ended cannot be renamed into place."""
import errno
import os
import subprocess
import sys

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
