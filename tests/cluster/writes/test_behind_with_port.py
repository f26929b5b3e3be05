"""The calls on a node that is behind, on a cluster whose datagrams may admit them."""
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import calls_when_behind
from calls_when_behind import ALL, contents, error_of, replace_directory, save
from direct_port import OPTION, wait_direct
from harness import eq, group_options, test

group_options(__name__, seconds=45, includes=[calls_when_behind])

OPTIONS = [*calls_when_behind.OPTIONS, OPTION]
TOKEN_MS = calls_when_behind.TOKEN_MS


@test
def all_paths_are_direct(c):
    wait_direct(c)


@test(timeout=180)
def a_replace_that_is_cut_off_does_not_go_to_a_directory_that_was_moved(c):
    """Datagrams admit the create, and with it the rename, just before the node is cut off."""
    c.coterie(1, 'set', 'temp_names=*.tmp')
    names = ['moved/f', 'stays/f']
    for name in names:
        (c.mnt(3) / name).parent.mkdir()
        save(c.mnt(3) / name, b'on')
    save(c.mnt(3) / 'first.tmp', b'')  # it reserves inode numbers
    wait_direct(c)
    corosync = int(c.script('pid', 3, 'corosync').stdout)
    time.sleep(0.2)  # longer than the admission window
    with ThreadPoolExecutor(len(names)) as pool:
        try:
            for name in names:
                save(c.mnt(3) / f'{name}.tmp', b'new')
            os.kill(corosync, signal.SIGSTOP)
            renames = [pool.submit(error_of, os.rename, c.mnt(3) / f'{name}.tmp', c.mnt(3) / name)
                       for name in names]
            c.wait_primary((1, 2), 60, synced=2)
            replace_directory(c.mnt(1) / 'moved/f', b'off')
        finally:
            os.kill(corosync, signal.SIGCONT)
    c.wait_primary(ALL, 60, synced=3)
    moved, stays = (rename.result() for rename in renames)
    assert moved != 'ok'
    eq((contents(c, 'moved/f'), contents(c, 'moved.old/f')), ({b'off'}, {b'on'}))
    if stays != 'EIO':
        eq(contents(c, 'stays/f'), {b'new' if stays == 'ok' else b'on'})
    c.coterie(1, 'set', 'temp_names=')
    c.coterie(3, 'conflicts', 'drop', '--all', check=False)
