#!/usr/bin/env python3
"""The checker of repeated values accepts what the guarantees allow, and rejects the rest.

Most cases come in pairs that differ in one fact. The directory begins with `a` on and `b` off."""
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent))

from repeats_model import (DIRECTORY, FILE, REFUSED, ROOT, UNKNOWN, USER,  # noqa: E402
                           PowerCut, Step, apply_promises)
from repeats_search import Undecided, Unexplained, explain  # noqa: E402

ON, OFF = b'on\n', b'off\n'
BEHIND = {'before': 1, 'after': 1}  # all other steps are in epoch 2
LATER = {'before': 3, 'after': 3}
LOCAL = {'local': True}
RECORDS = {'local': True, 'with_records': (1,)}
POWER_CUT = {'local': True, 'power_cuts': [PowerCut(1, 5, 6)]}


def file(data, mode=0o644, xattr=None, owner=ROOT):
    return (FILE, data, mode, xattr, owner)


START = (file(ON), file(OFF), None)


def step(node, at, what, *args, until=None, **fields):
    return [Step(node, what, args, at, until or at + 0.5, **{'before': 2, 'after': 2, **fields})]


def find(node, at, name='a', **fields):
    return step(node, at, 'find', name, (FILE,), until=at + 0.1, **fields)


def change(node, at, what, value, name='a', **fields):
    epochs = {k: v for k, v in fields.items() if k in ('before', 'after')}
    return find(node, at, name, **epochs) + step(node, at + 0.1, what, value, **fields)


def write(node, at, data, **fields):
    return change(node, at, 'rewrite', data, **fields)


def read(node, at, data, name='a', **fields):
    return find(node, at, name, **fields) + step(node, at + 0.1, 'shows', 'data', data, **fields)


def fsync(node, at, **fields):
    return step(node, at, 'fsync', waited=True, **fields)


def create(node, at, **fields):
    return step(node, at, 'make', 'c', FILE, b'', 0o644, **fields)


def put(node, at, data, condition=None, **fields):
    return step(node, at, 'put', 'a', data, None, condition, waited=True, **fields)


def apply(node, at, source, **fields):
    return (step(node, at, 'apply', source, True, waited=True, **fields)
            + step(node, at, 'equals', source, True, **fields))


def check(node, at, right, granted, **fields):
    return find(node, at, **fields) + step(node, at, 'permits', right, granted, **fields)


def user_chmod(node, at, **fields):
    return (find(node, at, **fields)
            + step(node, at, 'permits', 'chmod', True, admits=True, **fields)
            + step(node, at, 'chmod', 0o600, **fields))


def slow_rewrite(gathered):
    return (find(1, 1) + step(1, 1, 'early truncation', until=5, gathered=gathered,
                              may_be_skipped=True)
            + step(1, 1, 'rewrite', OFF, until=5) + read(2, 2, b''))


def ends(a, b=file(OFF), c=None, links=(0, 1, 2)):
    return (file(a) if isinstance(a, bytes) else a, b, c), links


FIRST, SECOND = (file(OFF), file(OFF), None), (file(ON), file(ON), None)
MIXTURE = ends(OFF, file(ON))
OLD_BYTES = write(1, 1, OFF) + write(3, 2, ON, waited=True, **BEHIND)
UNSURE = write(1, 1, OFF, outcome=UNKNOWN)
LINKED = find(1, 1) + step(1, 1.2, 'link', 'c') + write(2, 2, OFF)
FOLDER = (DIRECTORY, b'', 0o755, None, ROOT)
GIVEN = change(1, 1, 'chown', USER)
TAKEN = GIVEN + change(1, 3, 'chown', ROOT)
USERS, PRIVATE = ends(file(ON, owner=USER)), ends(file(ON, 0o600))

# name: the steps, the final tree, and the arguments of apply_promises()
ACCEPTED = {
    'the new owner changes the mode': (GIVEN + user_chmod(2, 2), ends(file(ON, 0o600, owner=USER))),
    'the former owner is refused': (TAKEN + check(2, 4, 'chmod', False), ends(ON)),
    'a chmod overlaps the loss of the file': (TAKEN + user_chmod(2, 3.2), PRIVATE),
    'a node that is behind refuses the new owner': (
        GIVEN + check(3, 2, 'chmod', False, **BEHIND), USERS),
    'the user reads a public file': (check(2, 2, 'read', True), ends(ON)),
    'put keeps the owner': (GIVEN + put(2, 2, ON), USERS),
    'local: the former owner before an fsync': (TAKEN + user_chmod(2, 5), PRIVATE, LOCAL),
    'a write of the old bytes takes effect': (OLD_BYTES, ends(ON)),
    'overlapping writes, in one order': (write(1, 1, OFF) + write(2, 1, ON), ends(ON)),
    'overlapping writes, in the other': (write(1, 1, OFF) + write(2, 1, ON), ends(OFF)),
    'overlapping appends': (change(1, 1, 'append', ON) + change(2, 1, 'append', OFF),
                            ends(ON + OFF + ON)),
    'an overwrite keeps the end': (change(1, 1, 'overwrite', ON, 'b'), ends(ON, file(b'on\n\n'))),
    'EROFS did not happen': (write(1, 1, OFF, outcome=REFUSED), ends(ON)),
    'EIO did not happen': (UNSURE, ends(ON)),
    'EIO happened late': (UNSURE + write(2, 3, b'') + read(2, 4, b''), ends(OFF)),
    'a node that is behind reads old bytes': (write(1, 1, OFF) + read(3, 2, ON, **BEHIND),
                                              ends(OFF)),
    'a write to a file that was replaced since its open': (
        find(3, 1) + put(1, 2, OFF) + step(3, 3, 'rewrite', b''), ends(OFF)),
    'a slow rewrite shows the empty file': (slow_rewrite(2), ends(OFF)),
    'a read during a rewrite is short': (write(1, 1, OFF) + read(2, 1, b'off'), ends(OFF)),
    'a read is short while its node catches up': (
        write(1, 1, OFF) + write(1, 2, OFF) + read(3, 3, b'off', before=1, after=0), ends(OFF)),
    'hard links share their content': (LINKED, ends(OFF, c=file(OFF), links=(0, 1, 0))),
    'a rename moves the file': (step(1, 1, 'rename', 'b', 'a'),
                                ends(OFF, None, links=(0, 1, 1))),
    'a condition that holds': (put(1, 1, OFF, ON), ends(OFF)),
    'overlapping applies leave one source': (apply(1, 1, FIRST) + apply(2, 1, SECOND),
                                             ends(OFF, file(OFF))),
    'local: another node shows it later': (write(1, 1, OFF) + read(2, 2, ON), ends(OFF), LOCAL),
    'local: lost with a record': (write(1, 1, OFF) + read(1, 2, OFF), ends(ON), RECORDS),
    'local: lost with the power': (write(1, 1, OFF), ends(ON), POWER_CUT),
    'local: another fsync got the error': (
        write(1, 1, OFF) + fsync(1, 2, outcome=UNKNOWN) + fsync(1, 3), ends(ON), RECORDS),
    'local: the first winner is lost': (create(1, 1) + create(2, 2), ends(ON, c=file(b'')),
                                        RECORDS),
}
REJECTED = {
    'the former owner changes the mode': (TAKEN + user_chmod(2, 4), PRIVATE),
    'the same on a node that is behind': (TAKEN + user_chmod(3, 4, **BEHIND), PRIVATE),
    'local: the same after an fsync': (TAKEN + fsync(1, 4) + user_chmod(2, 5), PRIVATE, LOCAL),
    'the former owner opens for writing': (TAKEN + check(2, 4, 'write', True), ends(ON)),
    'the new owner is refused': (GIVEN + check(2, 2, 'chmod', False), USERS),
    'the user reads a private file': (
        change(1, 1, 'chmod', 0o600) + check(2, 2, 'read', True), PRIVATE),
    'a chown to the old owner is dropped': (GIVEN + change(3, 2, 'chown', ROOT, **BEHIND), USERS),
    'put takes the file from its owner': (GIVEN + put(2, 2, ON), ends(ON)),
    'a write of the old bytes is dropped': (OLD_BYTES, ends(OFF)),
    'local: the same': (OLD_BYTES, ends(OFF), RECORDS),
    'local: the same without fsync': (write(1, 1, OFF) + write(3, 2, ON), ends(OFF), LOCAL),
    'a truncation to the old size is dropped': (
        write(1, 1, OFF) + change(3, 2, 'truncate', 3, **BEHIND), ends(OFF)),
    'a chmod to the old mode is dropped': (
        change(1, 1, 'chmod', 0o600) + change(3, 2, 'chmod', 0o644, **BEHIND),
        ends(file(ON, 0o600))),
    'an xattr is dropped': (change(1, 1, 'xattr', ON), ends(ON)),
    'a dropped write that a later one hides': (
        OLD_BYTES + read(2, 3, OFF) + write(2, 4, b''), ends(b'')),
    'an append happens twice': (change(1, 1, 'append', ON), ends(ON * 3)),
    'EROFS happened': (write(1, 1, OFF, outcome=REFUSED), ends(OFF)),
    'EIO happened after a later operation of its node': (UNSURE + write(1, 3, b''), ends(OFF)),
    'EIO happened before its call': (read(2, 0, OFF) + UNSURE, ends(OFF)),
    'a member reads old bytes': (write(1, 1, OFF) + read(3, 2, ON), ends(OFF)),
    'a node that is behind goes back': (
        write(1, 1, OFF) + read(3, 2, OFF, **BEHIND) + read(3, 3, ON, **BEHIND), ends(OFF)),
    'a node that is behind reads what nobody wrote': (read(3, 2, OFF, **BEHIND), ends(ON)),
    'a write to a replaced file reaches the new one': (
        find(3, 1) + put(1, 2, OFF) + step(3, 3, 'rewrite', b''), ends(b'')),
    'a quick rewrite shows the empty file': (slow_rewrite(0.1), ends(OFF)),
    'a read after a rewrite is short': (write(1, 1, OFF) + read(2, 2, b'off'), ends(OFF)),
    'hard links differ': (LINKED, ends(OFF, c=file(ON))),
    'O_EXCL has two winners': (create(1, 1) + create(2, 1), ends(ON, c=file(b''))),
    'ENOENT for a name that exists': (step(1, 1, 'kind', 'a', (None,)), ends(ON)),
    'a removed directory stays': (
        step(1, 1, 'make', 'c', *FOLDER[:3]) + step(2, 2, 'remove', 'c', (DIRECTORY,)),
        ends(ON, c=FOLDER)),
    'an error that no call may give': (step(1, 1, 'unexpected'), ends(ON)),
    'a condition that does not hold': (put(1, 1, b'', OFF), ends(b'')),
    'overlapping applies leave a mixture': (apply(1, 1, FIRST) + apply(2, 1, SECOND), MIXTURE),
    'an apply changes nothing on a node that is behind': (
        write(1, 1, OFF) + apply(3, 2, START, **BEHIND), ends(OFF)),
    'an apply overlooks a new name': (create(1, 1) + apply(3, 2, START, **BEHIND),
                                      ends(ON, c=file(b''))),
    'local: old bytes after an fsync': (write(1, 1, OFF) + fsync(3, 2) + read(2, 3, ON),
                                        ends(OFF), LOCAL),
    'local: the writer reads old bytes': (write(1, 1, OFF) + read(1, 2, ON), ends(OFF), LOCAL),
    'local: lost without a record': (write(1, 1, OFF), ends(ON), LOCAL),
    'local: lost although fsync succeeded': (write(1, 1, OFF) + fsync(1, 2), ends(ON), RECORDS),
    'local: lost with the power after an fsync': (write(1, 1, OFF) + fsync(1, 2), ends(ON),
                                                  POWER_CUT),
    'local: a transaction is lost': (put(1, 1, OFF), ends(ON), RECORDS),
    'local: a lost write is read after rejoining': (
        write(1, 1, OFF) + read(1, 2, OFF, **LATER), ends(ON), RECORDS),
    'all: lost with a record': (write(1, 1, OFF), ends(ON), {'with_records': (1,)}),
}


def verdict(steps, final, promises=(), **options):
    steps = [Step(**vars(s)) for s in steps]  # cases share steps
    apply_promises(steps, **{'local': False, **dict(promises)})
    try:
        explain(START, steps, Step(0, 'final', final, 99, 99), **options)
    except (Unexplained, Undecided) as e:
        return type(e)
    return None


def main():
    wrong = [f'not accepted: {name}' for name, case in ACCEPTED.items() if verdict(*case)]
    wrong += [f'not rejected: {name}' for name, case in REJECTED.items()
              if verdict(*case) is not Unexplained]
    if verdict(OLD_BYTES, ends(ON), budget=2) is not Undecided:
        wrong.append('a search that ran out of budget has a verdict')
    print('\n'.join(wrong) or f'{len(ACCEPTED)} histories accepted, {len(REJECTED)} rejected')
    return bool(wrong)


if __name__ == '__main__':
    sys.exit(main())
