"""Reverts that take several transactions, killed between any two of them."""
import random
import shutil

from dying import interrupted
from harness import eq, group_options, test
from test_revert import now, sh
from versions import state
from workload import difference

group_options(__name__, tier='nightly')

MIB = 1 << 20


def fill(directory, files):
    directory.mkdir(exist_ok=True)
    for i in range(files):
        (directory / str(i)).write_bytes(random.randbytes(MIB))


def finish(d, at, after_each):
    """Returns the number of interruptions. The daemon checkpoints and restarts after each."""
    for runs in range(20):
        if not interrupted(d, at, 1):
            return runs
        after_each()
        d.sync(checkpoint=True)
        d.coterie('restart')
    raise AssertionError('the revert does not finish')


@test(timeout=400)
def a_rename_needs_no_room_in_the_history(t):
    d = t.daemon()
    d.coterie('set', 'history_bytes_max=1M')
    fill(d.mnt / 'app', 80)
    at, wanted = now(d), state(d.mnt)
    sh(d, 'mv app oops')
    eq(d.coterie('revert', d.mnt, '--to', at).stderr, '')
    eq(difference(state(d.mnt), wanted), '')


@test(timeout=400)
def its_own_versions_do_not_push_out_those_that_it_needs(t):
    d = t.daemon()
    d.coterie('set', 'history_bytes_max=150M')
    fill(d.mnt / 'app', 140)
    at, wanted = now(d), state(d.mnt)
    fill(d.mnt / 'app', 140)
    eq(finish(d, at, lambda: None) >= 2, True)
    eq(difference(state(d.mnt), wanted), '')


@test(timeout=400)
def removals_come_last(t):
    d = t.daemon()
    fill(d.mnt / 'app', 80)
    at, wanted = now(d), state(d.mnt)
    shutil.copytree(d.mnt / 'app', d.mnt / 'oops')
    shutil.rmtree(d.mnt / 'app')

    def all_are_there():
        eq(len({p.name for p in d.mnt.glob('[ao]*/*')}), 80)
    eq(finish(d, at, all_are_there) >= 1, True)
    eq(difference(state(d.mnt), wanted), '')


@test(timeout=400)
def removals_come_first_if_the_tree_is_full(t):
    d = t.daemon()
    d.coterie('set', 'tree_size_max=100M')
    fill(d.mnt / 'app', 80)
    at, wanted = now(d), state(d.mnt)
    shutil.rmtree(d.mnt / 'app')
    fill(d.mnt / 'other', 80)
    said = d.coterie('revert', d.mnt, '--to', at).stderr
    eq(f"finish it with: coterie --run-dir '{d.run_dir}' revert '{d.mnt}' --to {at}" in said, True,
       said)
    eq(difference(state(d.mnt), wanted), '')
