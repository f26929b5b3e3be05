"""A user's directory on several nodes, and what root takes back while one of them is behind."""
import shutil
from concurrent.futures import ThreadPoolExecutor

import releases
from harness import eq, test
from rollout import Rollout
from upgrades import released, restart, settle
from versions import listing

ALL = (1, 2, 3)
OPTIONS = ['--stall-timeout=3600s', '--read-only-grace=300s', '--control-group=4243']
USER = ('setpriv', '--reuid=4242', '--regid=4242', '--groups=4243')


def sh(c, node, script, who=(), check=True):
    return c.inside(node, *who, 'sh', '-ec', f'PATH="/run/bin:$PATH"; cd /mnt; {script}',
                    check=check)


def begin(c, *tops):
    c.wait_primary(ALL, 30, synced=3)
    for node in ALL:  # where the user can run it
        (c.mnt(node).parent / 'run/bin').mkdir(exist_ok=True)
        shutil.copy(c.bin / 'coterie', c.mnt(node).parent / 'run/bin')
    for top in tops:
        sh(c, 1, f'''mkdir -p {top}/top; echo kept >{top}/top/file
                     coterie rule add {top} mode /{top}/top owner=4242 group=4242 --fix''')


@test
def a_change_is_undone_on_another_node(c):
    begin(c, 'shop')
    position = listing(sh(c, 2, 'echo bad | coterie put shop/top/file --json', USER))['position']
    assert '4242' in sh(c, 1, 'coterie changes shop/top', USER).stdout
    sh(c, 3, f'coterie undo shop/top --yes --change {position}', USER)
    eq([c.read(node, 'shop/top/file') for node in ALL], ['kept\n'] * 3)


@test(timeout=600)
def a_users_lock_holds_on_all_nodes_beside_the_last_release(c):
    begin(c, 'shop')
    with released(c):
        restart(c, 3)
    settle(c)
    name = 'coterie.user.4242:shop:top'
    with ThreadPoolExecutor(1) as pool:
        job = pool.submit(sh, c, 1, """coterie lock shop/top -- sh -c '
            touch shop/top/held; until [ -e shop/top/finish ]; do sleep 0.1; done'""", USER)
        try:
            c.wait((c.mnt(3) / 'shop/top/held').exists, 60, 'the job runs')
            assert 'is held by' in sh(c, 2, 'coterie lock shop/top -- true', USER, False).stderr
            assert 'is held by' in c.coterie(3, 'lock', name, '--', 'true', check=False).stderr
        finally:
            c.write(3, 'shop/top/finish', '')
        job.result()
    sh(c, 2, 'coterie lock shop/top --wait=1min -- true', USER)
    settle(c)


@test(timeout=240)
def taking_it_back_counts_on_a_node_that_is_behind(c):
    changes = {'removed': 'coterie rule remove removed',
               'given': 'coterie rule add given mode /given/top owner=0 group=0 --replace --fix',
               'closed': 'chmod 700 closed',
               'narrowed': 'coterie rule add narrowed mode /narrowed/top/part owner=4242 '
                           'group=4242 --replace',
               'stays': 'true'}
    begin(c, *changes)
    with ThreadPoolExecutor(len(changes)) as pool:
        c.script('stop', 3, 'corosync')
        try:
            c.wait_primary((1, 2), 60, synced=2)
            sh(c, 1, '\n'.join(changes.values()))
            runs = {top: pool.submit(sh, c, 3, f'echo new | coterie put {top}/top/file', USER,
                                     check=False)
                    for top in changes}

            def all_wait():
                sockets = c.inside(3, 'cat', '/proc/net/unix').stdout.count('control.sock')
                return sockets > sum(not run.done() for run in runs.values())
            c.wait(all_wait, 60, 'the commands wait for the daemon')
        finally:
            c.script('cont', 3, 'corosync')
    c.wait_primary(ALL, 60, synced=3)
    for top, run in runs.items():
        done = run.result()
        eq((done.returncode, 'permission denied' in done.stderr, c.read(1, f'{top}/top/file')),
           (0, False, 'new\n') if top == 'stays' else (1, True, 'kept\n'), (top, done.stderr))


@test
def a_user_at_work_on_another_node_keeps_nothing(c):
    commands = {'gone': 'coterie rule remove gone --fix',
                'roots': 'coterie rule add roots mode /roots/top owner=0 group=0 --replace --fix'}
    begin(c, *commands)
    for top, command in commands.items():
        busy = f'''cd {top}/top; mkdir sub; while [ ! -e /mnt/{top}/end ]; do
                       chmod 777 . sub || :; ln -sf ../../../key sub/link || :
                   done'''
        with ThreadPoolExecutor(1) as pool:
            pool.submit(sh, c, 2, busy, USER)
            try:
                c.wait(lambda top=top: (c.mnt(1) / top / 'top/sub/link').is_symlink(), 60,
                       'the user has made a link')
                sh(c, 1, command)
            finally:
                sh(c, 1, f'touch {top}/end')
        eq(sh(c, 2, f'find {top}/top -type l -o -perm /022 -o ! -uid 0').stdout, '')


@test(timeout=600)
def both_nodes_must_name_who_reads_the_output_of_a_check(c):
    def start(node, readers, programs=None):
        if node in rollout.runners:
            rollout.kill(node, 'TERM')
        rollout.define(node, 'shop', f'path = /mnt/shop\nsettle = 200ms\nreload = true\n'
                       f'{readers}\ncheck = ! grep -h SECRET-{node} /mnt/shop/top/file\n')
        rollout.start(node, programs)

    def readers_of_failure_on(failing):
        sh(c, 1, f'echo SECRET-{failing} >shop/top/file', USER)
        script = ('set +e; coterie service wait shop 2>&1; coterie service status --json; '
                  'coterie node get; coterie log; cat /run/coterie/check-output.*')
        said = {node: sh(c, node, script, USER, False).stdout for node in ALL}
        for node in ALL:
            assert 'the rollout failed: check on' in said[node], said[node]
            assert f'SECRET-{failing}' in rollout.wait('shop', 1, node)
        return [node for node in ALL if 'SECRET' in said[node]]

    begin(c, 'shop')
    rollout = Rollout(c)
    with rollout:
        start(1, 'check_readers = 4242')
        start(2, 'check_readers = 4242')
        start(3, '', releases.programs(c.bin.parent))
        c.wait(lambda: rollout.coterie(1, 'service', 'status').stdout.count(' current ') == 3, 60,
               'all runners have loaded the files')
        eq([readers_of_failure_on(node) for node in (3, 2, 1)], [[], [1, 2], [1, 2]])
        start(2, 'check_readers = 4300')
        eq([readers_of_failure_on(node) for node in (2, 1)], [[], [1]])
