"""After a change of rights, each call has the same result and the same effect as on ext4.

All cases of rights_cases.py first run on ext4. That also shows in which of them the change decides
what the call does. The tests play a selection that favors those, and the nightly run many more.

The sysctls fs.protected_* stay as the machine has them. tests/kernels/permissions.sh turns them on.
"""
import collections
import contextlib
import functools
import os
import random
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import daemon
import rights
from cluster import ROOT
from harness import at_least, eq, group_options, test, volume
from machine import Image
from rights_cases import CALLS, CHANGES, CONTENT, FD, FILE, MAGIC, NEW, USERS, WRITES, all_cases
from syscalls import as_user
from versions import position
from watching import herald_of, stop_herald

group_options(__name__, long=True, seconds=45)

TOKEN_MS = 1500
ALL = (1, 2, 3)
BATCH = 4000  # cases; they fit into one transaction
SEED = int(os.environ.get('COTERIE_SEED', 1))
TIMEOUT = volume(150, 1500)

# mnt: its mount as the test sees it. inside: the same for the command `coterie`.
Node = collections.namedtuple('Node', 'mnt inside coterie status pid')


def member(c, n):
    return Node(c.mnt(n), Path('/mnt'), functools.partial(c.coterie, n), lambda: c.status(n),
                c.init_pid(n))


@contextlib.contextmanager
def standalone(c, **how):
    daemon.BIN = c.bin
    d = daemon.Daemon(tempfile.mkdtemp(dir=c.dir.parent), **how).start()
    try:
        yield Node(d.mnt, d.mnt, d.coterie, d.status, d.pid), d
    finally:
        d.stop()


@functools.cache
def on_ext4(work):
    """Returns the outcome of each case, and the cases that their change decides."""
    os.umask(0o022)
    cases = all_cases()
    image = Image(work / 'ext4', 1 << 30, mkfs_options=('-N', '200000', '-b', '1024'),
                  mount_options='noatime,nosuid,nodev')
    try:
        top = Path(image.directory)
        rights.build(top, cases)
        with rights.callers(top, cases) as call:
            for case in cases:
                rights.change(top, case)
            found = {case: rights.state(top, case) for case in cases}
            outcomes = {case: {'result': result, **rights.state(top, case)}
                        for case, result in call(cases).items()}
    finally:
        image.close()

    def effect(case):
        old, new = found[case], outcomes[case]
        return {key: new.get(key) for key in old | new if old.get(key) != new.get(key)}

    # Each change begins with rights that another one ends with.
    effects = {(c.after, c.kind, c.call, c.form, c.user): effect(c) for c in cases}
    decided = {c for c in cases if effect(c) != effects[c.before, c.kind, c.call, c.form, c.user]}
    for field, names in (('call', CALLS), ('change', CHANGES), ('user', USERS)):
        eq({getattr(case, field) for case in decided}, set(names), f'each {field} matters')
    return outcomes, decided


def is_about_keeping_bits(case):
    """Whether the daemon, and not the kernel, must know if this user may keep setuid or setgid."""
    user, mode = USERS[case.user], case.after.entry.mode
    if case.call in (*WRITES, 'O_TRUNC'):
        return mode & 0o6000 and (user.caps or user.mapped)
    return mode & 0o2010 == 0o2000 and case.call in ('chown', 'chgrp', 'set default ACL')


def with_known_difference(case, outcome):
    """Before a write to a file with capabilities, the kernel sends the same requests as for
    chown(-1, -1). The daemon cannot tell them apart, so root's write drops setuid too."""
    if case.user == 'root' and case.after.entry.caps and case.call in (
            'write', 'fallocate', 'copy_file_range'):
        return {**outcome, 'x mode': outcome['x mode'].replace('s', 'x')}
    return outcome


def select(c, *combinations, where=lambda case: True):
    """For each combination of fields, a case with each of their values. The further field
    `decided` is the result on ext4 if the change decides it. At night, all such cases are added."""
    outcomes, decided = on_ext4(c.dir.parent)
    cases = [case for case in outcomes if where(case) and not is_about_keeping_bits(case)]
    random.Random(SEED).shuffle(cases)
    cases.sort(key=lambda case: case not in decided)
    chosen, seen = [], set()
    for case in cases:
        fields = {**case._asdict(), 'decided': case in decided and outcomes[case]['result']}
        keys = {(names, *map(fields.get, names.split())) for names in combinations}
        if keys - seen or volume(False, case in decided):
            chosen.append(case)
            seen |= keys
    at_least(len(chosen), 10, 'cases')
    return chosen


@functools.cache
def few(c, **options):
    return select(c, 'call decided', 'form kind', 'change', 'user', **options)


class Trial:
    """Cases in a new directory. `changer` is the node that changes the rights, and `caller` the one
    on which the calls are made."""

    def __init__(self, c, changer, caller, cases):
        self.c, self.changer, self.caller, self.cases = c, changer, caller, cases
        self.name = Path(tempfile.mkdtemp(dir=changer.mnt)).name
        self.apply(cases)

    def apply(self, cases):
        """Gives the cases the rights that they call `before`, in a transaction."""
        with tempfile.TemporaryDirectory(dir=self.c.dir.parent.parent) as source:
            os.chmod(source, 0o755)
            rights.build(Path(source), cases)
            self.changer.coterie('apply', source, '--to', self.changer.inside / self.name,
                                 '--expose', '--restrict')

    def apply_change(self):
        self.apply([case._replace(before=case.after) for case in self.cases])

    def change(self, cases=None):
        top = self.changer.mnt / self.name
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda case: rights.change(top, case), cases or self.cases))

    def callers(self):
        return rights.callers(self.caller.mnt / self.name, self.cases, self.caller.pid)

    @contextlib.contextmanager
    def changing(self):
        """The body changes the rights. The caches are warm before it, and the calls follow it."""
        with self.callers() as call:
            yield self
            results = call(self.cases)
        self.compare(results)

    def compare(self, results, with_state=True):
        self.caller.coterie('sync')
        wrong = []
        for case in sorted(self.cases, key=str):
            wanted = with_known_difference(case, on_ext4(self.c.dir.parent)[0][case])
            state = rights.state(self.changer.mnt / self.name, case) if with_state else wanted
            got = {**state, 'result': results[case]}
            if got != wanted:
                wrong.append(f'{case}: ' + '; '.join(
                    f'{key} is {got.get(key)}, not {wanted.get(key)}'
                    for key in wanted | got if got.get(key) != wanted.get(key))[:160])
        summary = f'{len(wrong)} of {len(self.cases)} cases differ from ext4'
        assert not wrong, '\n'.join([summary, *wrong[::len(wrong) // 60 + 1]])
        self.c.notes.append(summary)


def remote(c, cases):
    return Trial(c, member(c, 1), member(c, 2), cases)


def by_apply(c, changer, caller):
    with Trial(c, changer, caller, few(c)).changing() as trial:
        trial.apply_change()


def by_revert(c, changer, caller):
    trial = Trial(c, changer, caller, few(c))
    trial.apply_change()
    changed = position(changer.status())
    trial.apply(trial.cases)
    with trial.changing():
        changer.coterie('revert', changer.inside / trial.name, '--to', changed)


def can_be_forced(case):
    return case.change.removesuffix(', undone') in ('chown', 'chown to root', 'chgrp', 'chmod')


def add_rule(trial, name):
    forced = {os.path.dirname(case.path): case.after.entry for case in trial.cases}
    lines = [f'mode /{name}/{folder}/*/x owner={r.uid} group={r.gid} '
             f'file=0{r.mode:o} dir=0{r.mode:o}\n' for folder, r in forced.items()]
    file = trial.c.dir.parent / 'rule'
    file.write_text(''.join(lines))
    trial.changer.coterie('rule', 'add', 'forced', '--file', file, '--fix', '--expose')


def is_refreshing():
    return 'refresh' in subprocess.check_output(['ps', '-eLo', 'comm='], text=True).split()


def by_rules(c, changer, caller, file_handles=False):
    """The rule is removed before the calls, since it would refuse some of them.

    A rename keeps its directories locked. Without file handles, the daemon of that node can reach
    the files only after the call has returned (docs/reference/differences.md, Permissions)."""
    cases = few(c, where=can_be_forced)
    with Trial(c, changer, caller, cases).changing() as trial:
        add_rule(trial, trial.name)
        changer.coterie('rule', 'remove', 'forced')
    with Trial(c, changer, caller, cases).changing() as trial:
        old, trial.name = trial.name, trial.name + '-moved'
        add_rule(trial, trial.name)
        os.rename(changer.mnt / old, changer.mnt / trial.name)
        changer.coterie('rule', 'remove', 'forced')
        if caller.mnt == changer.mnt and not file_handles:
            c.wait(lambda: not is_refreshing(), 30, 'the daemon reaches the renamed files')


@test(timeout=TIMEOUT)
def on_another_node(c):
    cases = volume(select(c, 'change call', 'call form kind decided', 'call user decided'),
                   [case for case in all_cases() if not is_about_keeping_bits(case)])
    for first in range(0, len(cases), BATCH):
        with remote(c, cases[first:first + BATCH]).changing() as trial:
            trial.change()


@test(timeout=TIMEOUT)
def who_keeps_setuid_and_setgid(c):
    cases = list(filter(is_about_keeping_bits, on_ext4(c.dir.parent)[0]))
    with remote(c, cases).changing() as trial:
        trial.change()


@test(timeout=TIMEOUT)
def as_soon_as_the_change_returns(c):
    trial, results = remote(c, few(c)), {}
    with trial.callers() as call:
        for case in trial.cases:
            rights.change(trial.changer.mnt / trial.name, case)
            results |= call([case])
    trial.compare(results)


@test(timeout=TIMEOUT)
def of_an_open_file_that_then_loses_its_name(c):
    trial = remote(c, select(c, 'change call form decided', where=lambda case: (
        case.kind == FILE and case.form in (FD, MAGIC) and case.change.startswith('ch')
        and case.call in ('chmod', 'set times', 'O_TRUNC'))))
    with trial.callers() as call:
        trial.change()
        for case in trial.cases:
            os.unlink(c.mnt(1) / trial.name / case.path / 'x')
        trial.compare(call(trial.cases), with_state=False)


def owner_is_known_at_once(c, path):
    def may_chmod():
        with contextlib.suppress(PermissionError):
            os.fchmod(fd, 0o755)
            return True
        return False

    fd = os.open(c.mnt(2) / path, os.O_RDONLY)
    try:
        for owner in (NEW, 0):
            os.fstat(fd)
            os.chown(c.mnt(1) / path, owner, -1)
            eq(as_user(NEW, may_chmod), owner == NEW, f'fchmod after a chown to {owner}')
    finally:
        os.close(fd)


@test(timeout=TIMEOUT)
def of_the_root_directory(c):
    """It has no name that the kernel could look up again."""
    owner_is_known_at_once(c, '.')


@test(timeout=TIMEOUT)
def after_apply(c):
    for caller in (1, 2):
        by_apply(c, member(c, 1), member(c, caller))


@test(timeout=TIMEOUT)
def after_a_revert(c):
    by_revert(c, member(c, 1), member(c, 1))


@test(timeout=TIMEOUT)
def after_a_rule(c):
    for caller in (1, 2):
        by_rules(c, member(c, 1), member(c, caller))


@test(timeout=TIMEOUT)
def after_a_move_that_the_herald_has_yet_to_replay(c):
    """Calls by path wait for the replay, but calls on a descriptor do not."""
    trial = remote(c, select(c, 'change call kind decided', where=lambda case: (
        can_be_forced(case) and case.form == FD and case.call in ('chmod', 'set times'))))
    with trial.callers() as call:
        old, trial.name = trial.name, trial.name + '-moved'
        add_rule(trial, trial.name)
        herald = stop_herald(c, 2)[1]
        os.rename(c.mnt(1) / old, c.mnt(1) / trial.name)
        c.coterie(1, 'rule', 'remove', 'forced')
        results = call(trial.cases)
        with contextlib.suppress(ProcessLookupError):  # the daemon replaces one that hangs
            os.kill(herald, signal.SIGCONT)
    trial.compare(results)


@test(timeout=TIMEOUT)
def standalone_after_put(c):
    """In a sticky directory, put refuses to take a file from a user."""
    cases = select(c, 'call decided', where=lambda case: (
        case.kind == FILE and can_be_forced(case)
        and case.before.entry.uid in (0, case.after.entry.uid)))
    with standalone(c) as (node, d), Trial(c, node, node, cases).changing() as trial:
        for case in cases:
            new = case.after.entry
            subprocess.run([c.bin / 'coterie', '--run-dir', d.run_dir, 'put',
                            d.mnt / trial.name / case.path / 'x', '--mode', f'{new.mode:o}',
                            '--owner', f'{new.uid}:{new.gid}'], input=CONTENT, check=True)


@test(timeout=TIMEOUT)
def standalone_after_apply_revert_and_rules(c):
    with standalone(c) as (node, _):
        for way in (by_apply, by_revert, by_rules):
            way(c, node, node)


@test(timeout=TIMEOUT)
def daemons_have_the_capabilities_of_the_units(c):
    def capabilities(pid):
        return int(Path(f'/proc/{pid}/status').read_text().split('CapEff:')[1].split()[0], 16)

    dac_override, sys_ptrace, sys_admin = 1 << 1, 1 << 19, 1 << 21
    private = any(p.stat().st_uid and not p.stat().st_mode & 1 for p in (ROOT, *ROOT.parents))
    with standalone(c) as (node, _):
        for pid in node.pid, int(c.script('pid', 1, 'daemon').stdout):
            eq(capabilities(pid), sys_admin | sys_ptrace | (dac_override if private else 0))
    c.wait(lambda: c.status(1)['notify']['service'], 20, 'the herald runs apart')
    eq(capabilities(herald_of(c, 1)[1]), sys_admin | sys_ptrace | dac_override)


@test(timeout=TIMEOUT)
def with_file_handles(c):
    """With the capability in docs/reference/differences.md, private directories are no gap."""
    c.coterie(2, 'stop')
    c.start_daemon(2, caps='+dac_read_search')
    c.wait_primary(ALL, 60, synced=3)
    with remote(c, few(c)).changing() as trial:
        trial.change()
    private = c.mnt(1) / 'private'
    private.mkdir(0o700)
    os.chown(private, NEW, NEW)
    (private / 'file').touch()
    owner_is_known_at_once(c, 'private/file')
    by_rules(c, member(c, 2), member(c, 2), file_handles=True)
    c.coterie(2, 'stop')
    c.start_daemon(2)
    c.wait_primary(ALL, 60, synced=3)


@test(timeout=TIMEOUT)
def with_acknowledge_local_after_a_sync(c):
    for n in ALL:
        c.coterie(n, 'set', 'acknowledge=local')
    with remote(c, few(c)).changing() as trial:
        trial.change()
        c.coterie(1, 'sync')
    for n in ALL:
        c.coterie(n, 'set', 'acknowledge=all')


@test(timeout=TIMEOUT)
def before_and_after_a_restart(c):
    with remote(c, few(c)).changing() as trial:
        trial.change(trial.cases[::2])
        c.coterie(2, 'restart')
        c.wait_primary(ALL, 60, synced=3)
        trial.change(trial.cases[1::2])


def after_an_absence(c, by):
    with remote(c, few(c)).changing() as trial:
        c.script('partition', '1,3', '2')
        c.wait_primary((1, 3), 60, synced=2)
        trial.change()
        for n in (1, 3) if by == 'difference' else ():
            c.coterie(n, 'sync', '--checkpoint')
            c.coterie(n, 'restart')
            c.wait_primary((1, 3), 60, synced=2)
        c.script('heal')
        c.wait_primary(ALL, 60, synced=3)
        log = (c.mnt(2).parent / 'run/coterie/coteried.log').read_text().splitlines()
        last = [line for line in log if 'catching' in line and ' by ' in line][-1]
        assert f'by {by}' in last, last


@test(timeout=TIMEOUT)
def after_catching_up_by_log(c):
    after_an_absence(c, 'its log')


@test(timeout=TIMEOUT)
def after_catching_up_by_difference(c):
    after_an_absence(c, 'difference')
