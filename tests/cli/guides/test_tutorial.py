"""tools/tutorial.sh works, also on bad days, and the documents show what commands really print."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

from daemon import wait_until
from harness import eq, group_options, test
from machine import need_loop, run
from transcripts import ROOT, Page, comparable, pages_with_blocks, shows

group_options(__name__, seconds=60)
SCRIPT = ROOT / 'tools/tutorial.sh'
PROGRAMS = ('corosync', 'ip')


def tutorial(*words):
    return run(SCRIPT, *words, timeout=600).stdout


def on(node, command):
    return tutorial('shell', node, 'set -e; ' + command)


def use_directory(t):
    need_loop()
    os.environ['COTERIE_TUTORIAL_DIR'] = str(t.dir / 'the state')
    return t.dir / 'the state'


def change_a_file():
    on(1, 'cd /etc/cluster.d; mkdir site; echo hello >site/index.html')
    on(1, 'cd /etc/cluster.d; mkdir app; printf "workers = 4\\nport = 80\\n" >app/app.conf')
    on(3, 'chmod 640 /etc/cluster.d/app/app.conf')
    on(2, 'echo "debug = yes" >>/etc/cluster.d/app/app.conf')


def make_backups():
    on(1, 'cd /var/backups; coterie repo init coterie; coterie repo backup coterie; '
          'seq 1000 >/etc/cluster.d/app/ids; coterie repo backup coterie')


def run_a_service():
    """The runners are real. There is no nginx for them to reload."""
    on(1, 'mkdir /etc/cluster.d/nginx; echo "events {}" >/etc/cluster.d/nginx/nginx.conf')
    for node in 1, 2, 3:
        on(node, 'printf "path = /etc/cluster.d/nginx\\nreload = true\\n" '
                 '>/etc/coterie/services.d/nginx.conf; '
                 'setsid --fork coterie service run &>/run/runner.log')


def write_on_both_sides():
    """Node 3 loses, because the other side makes more changes."""
    tutorial('disconnect', 3)
    wait_until(lambda: 'read-only: no quorum' in on(3, 'coterie status'), 180, 'node 3 is alone')
    on(3, 'coterie cluster force-quorum; echo "port = 8080" >/etc/cluster.d/app/config')
    wait_until(lambda: on(1, 'coterie status').split()[1] == 'writable', 180, 'node 1 goes on')
    on(1, 'for port in {40..80}; do echo "port = $port" >/etc/cluster.d/app/config; done')
    tutorial('reconnect')


# The pages run in this order on one cluster, each after the function that prepares for it.
SCENARIOS = {
    'docs/guide/tutorial.md': None,
    'README.md': None,
    'docs/guide/undo.md': change_a_file,
    'docs/guide/backup.md': make_backups,
    'docs/guide/conflicts.md': write_on_both_sides,
    'docs/guide/services.md': run_a_service,
}


@test(needs_fuse=False)
def every_console_block_has_a_scenario(t):
    eq(pages_with_blocks(), set(SCENARIOS))
    (t.dir / 'new.md').write_text('1. Look:\n\n   ```console\n   root@node1:~# true\n   ```\n')
    eq(pages_with_blocks(t.dir), {'new.md'})
    expect_failure(t.dir / 'new.md', 'is indented')


@test(needs_fuse=False)
def masks_hide_only_what_varies(t):
    text = (ROOT / 'docs/guide/tutorial.md').read_text()
    for old, new in (('1 of 3 votes', '2 of 3 votes'), ('  synced', '  joining'),
                     ('fault  ', 'advice '), ('node2  root', 'node1  root'), ('PID', 'PROCESS'),
                     ('token 3650', 'token 3000'), (', on disk', ', flushed')):
        eq(comparable(text.replace(old, new)) == comparable(text), False, old)
    eq(comparable('advice  clock  wrong\n      remedy: set it\nok  daemon  pid 7\n'),
       comparable('ok clock right\nok daemon pid 1234\n'))


@test(needs_fuse=False)
def an_omission_hides_only_its_own_lines(t):
    outputs = 'a\nb\nc\nd\n', 'a\nb\nc\n', 'b\nc\nd\n', 'a\nd\ne\n'
    eq([shows('a\n[...]\nd\n', output) for output in outputs], [True, False, False, False])
    eq([shows('a\nb\nc\n', output) for output in outputs], [False, True, False, False])


def expect_failure(page, message):
    try:
        Page(page, patience=0).run()
    except AssertionError as error:
        assert message in str(error), error
    else:
        raise AssertionError(f'{page} has passed')


@test(timeout=900, programs=PROGRAMS)
def documents_show_real_output(t):
    use_directory(t)
    tutorial()
    for name, prepare in SCENARIOS.items():
        if prepare:
            prepare()
        Page(ROOT / name, write='COTERIE_WRITE_GOLDEN' in os.environ).run()
    planted = t.dir / 'planted.md'
    planted.write_text('```console\nroot@node1:~# coterie version\ncoterie 0.0.1\n```\n')
    expect_failure(planted, 'is stale')
    Page(planted, write=True).run()
    Page(planted).run()
    tutorial('down')


def sandboxed():
    """The other mount namespaces in which a process runs."""
    spaces = run('find', *Path('/proc').glob('[0-9]*/ns/mnt'), '-printf', '%l\n', check=False)
    return set(spaces.stdout.split()) - {os.readlink('/proc/self/ns/mnt')}


def interrupt_start(state, number):
    with subprocess.Popen([SCRIPT], start_new_session=True, stdout=subprocess.DEVNULL) as start:
        wait_until((state / 'nodes/node1').exists, 200, 'the first node')
        os.killpg(start.pid, number)


@test(timeout=900, programs=PROGRAMS)
def the_host_stays_as_it_was(t):
    """Its clone is below /mnt, its /run is small, and it has a Coterie of its own."""
    state = use_directory(t)
    interrupt_start(state, signal.SIGINT)
    eq((state.exists(), sandboxed()), (False, set()))
    interrupt_start(state, signal.SIGKILL)

    shutil.copytree(ROOT / 'tools', t.dir / 'mnt/a clone/tools')
    for name in ('coterie', 'coteried'):
        shutil.copy(Path(os.environ['COTERIE_BIN'], name), t.dir / 'mnt')
    (t.dir / 'etc/coterie').mkdir(parents=True)
    (t.dir / 'etc/coterie/coterie.conf').write_text('nonsense\n')
    run('cp', '-a', '/etc/alternatives', '/etc/passwd', '/etc/group', t.dir / 'etc')
    tutorial('down')
    eq((state.exists(), sandboxed()), (False, set()))
    run('unshare', '--mount', 'sh', '-ec', '''
        mount -n -t tmpfs -o size=64k tmpfs /run; mount --bind mnt /mnt; mount --bind etc /etc
        look() { ls -lR --full-time /etc; cat /proc/self/mounts; }
        before=$(look)
        COTERIE_BIN=/mnt "/mnt/a clone/tools/tutorial.sh"
        test "$(look)" = "$before"''', cwd=t.dir, timeout=600)
    on(1, 'echo kept >/etc/cluster.d/file; touch /etc/own')
    tutorial('up')
    eq(on(2, 'test ! -e /etc/own; cat /etc/cluster.d/file'), 'kept\n')
    revive = 'coteried --config /etc/coterie/coterie.conf'
    assert f'`{revive}`' in (ROOT / 'docs/guide/tutorial.md').read_text()
    on(2, 'pid=$(cat /run/coterie/coteried.pid); kill -9 $pid; '
          f'while kill -0 $pid; do sleep 0.1; done; {revive}')
    wait_until(lambda: on(2, 'coterie members').count('synced') == 3, 180, 'node 2 is back')
    tutorial('up')
    eq(on(2, 'cat /etc/cluster.d/file'), 'kept\n')

    busy = 'cd /etc/cluster.d; exec 3>>file; echo more >&3; echo open; read'
    with subprocess.Popen([SCRIPT, 'shell', '3', busy], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as shell:
        eq(shell.stdout.readline(), b'open\n')
        tutorial('down')
        eq(shell.wait(100), -signal.SIGKILL)
    tutorial('down')
    eq((state.exists(), sandboxed()), (False, set()))


def refused(message, *argv, **options):
    done = run(*argv, check=False, **options)
    assert done.returncode != 0 and message in done.stderr, done


@test
def foreign_processes_and_files_are_spared(t):
    state = use_directory(t)
    (state / 'nodes').mkdir(parents=True)
    refused('holds other files', SCRIPT, 'down')
    with subprocess.Popen(['sh', '-ec', 'cat; true'], stdin=subprocess.PIPE) as other:
        boot = Path('/proc/sys/kernel/random/boot_id').read_text()
        (state / 'tutorial.pid').write_text(f'{other.pid} 1 {boot}')
        (state / 'nodes/switch.pid').write_text(f'{other.pid}\n')
        (state / 'ready').touch()
        refused('is not running', SCRIPT, 'shell', 1)
        tutorial('down')
    eq((other.returncode, state.exists()), (0, False))


@test
def an_unfinished_build_leaves_nothing(t):
    """The clone's installer does nothing, and its cmake first hangs and then fails."""
    state = use_directory(t)
    tools = shutil.copytree(ROOT / 'tools', t.dir / 'clone/tools')
    (tools / 'install-packages.sh').write_text('#!/bin/sh\n')
    cmake, building = tools / 'cmake', t.dir / 'building'
    cmake.write_text(f'#!/bin/sh\ntouch "{building}"; exec sleep 600\n')
    cmake.chmod(0o755)
    argv = ['env', '--default-signal=INT', 'COTERIE_BIN=', f'PATH={tools}:{os.environ["PATH"]}',
            tools / 'tutorial.sh']
    for number in signal.SIGINT, signal.SIGTERM:
        start = subprocess.Popen(argv, start_new_session=True, stdout=subprocess.DEVNULL)
        wait_until(building.exists, 30, 'the build')
        building.unlink()
        with subprocess.Popen([SCRIPT, 'down'], stdout=subprocess.PIPE, text=True) as waiting:
            said = waiting.stdout.readline()
            os.killpg(start.pid, number)
            eq((start.wait(30), waiting.wait(30), state.exists()), (130, 0, False))
        assert said.startswith('Waiting for another'), said
    cmake.write_text('#!/bin/sh\necho no compiler; exit 1\n')
    os.chown(tools.parent, 65534, 65534)
    refused('no compiler\ntutorial: the build failed', *argv, timeout=30)
    eq(state.exists(), False)
    eq({path.stat().st_uid for path in (t.dir / 'clone/build', t.dir / 'clone/build/tutorial.log')},
       {65534})


@test
def what_is_missing_is_named(t):
    state = use_directory(t)
    refused('usage:', SCRIPT, 'shell', 4)
    refused('need root', shutil.copy(SCRIPT, t.dir), user=65534, cwd=t.dir)
    refused('lacks coteried', 'env', f'COTERIE_BIN={t.dir}', SCRIPT)
    for message, setup in (('/dev/fuse', 'touch /dev/fuse'),
                           ('loop device', 'mknod /dev/fuse c 10 229; touch /dev/loop-control')):
        refused(message, 'unshare', '--mount', 'sh', '-ec',
                f'mount -n -t tmpfs tmpfs /dev; {setup}; "$0"', SCRIPT)
    eq(state.exists(), False)
