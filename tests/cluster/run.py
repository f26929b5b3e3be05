#!/usr/bin/env python3
"""Runs groups of tests on a real cluster on this machine: tests/cluster/run.py [--bin DIR] GROUP...

A group (test_GROUP.py, or SUBJECT/test_NAME.py for SUBJECT.NAME) shares one cluster of three nodes, whose daemons have its OPTIONS and PRELOAD and whose corosync has its TOKEN_MS; after a failed test it
is made anew. A test chooses other nodes, votes or a quorum device with @cluster.on(LAYOUT).
Everything is in namespaces of its own and ends with this process. Exit code: 0 all passed, 1 some failed, 77 none could run; each line says why.
"""
import os
import signal
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path[:0] = [str(HERE), *(str(path) for path in sorted(HERE.iterdir()) if path.is_dir()), str(HERE.parent / 'lib')]
os.environ['PYTHONPATH'] = str(HERE.parent / 'lib')

import failures  # noqa: E402
import faults  # noqa: E402
import harness  # noqa: E402
import logins  # noqa: E402
import registry  # noqa: E402
from cluster import Cluster, FACTOR  # noqa: E402
from fault_checks import FaultChecks  # noqa: E402
from known_failures import KnownFailures  # noqa: E402
from machine import Skip, need_fuse, need_loop, need_program  # noqa: E402


class TimeOut(Exception):
    pass


def on_alarm(_signal, _frame):
    raise TimeOut('time limit')


def run_one(test, cluster):
    """Why it failed, that in short, line by line, and the first line of each failure; all empty if it passed."""
    signal.alarm(int(test.timeout * FACTOR))
    try:
        need_program(*test.programs)
        if not cluster.is_up:
            cluster.up()
        faults.begin(FaultChecks())
        faults.watch(cluster.nodes)
        test.function(cluster)
        checked = faults.finish()
        if checked.summary:
            cluster.notes.append(checked.summary)
        if checked.problems:
            return '\n'.join([*checked.problems, cluster.logs()]), checked.problems.copy(), checked.problems
        return '', [], []
    except Skip:
        raise
    except BaseException as e:
        signal.alarm(0)
        why, short = failures.explain(e), [failures.headline(e), *failures.values(e), *failures.details(e, 15), *cluster.notes]
        try:
            return why + cluster.logs(), short + cluster.short_stacks(), short[:1]
        except BaseException as e:
            return why + 'no logs: %s' % e, short, short[:1]
    finally:
        signal.alarm(0)
        faults.end()


def run_group(name, module, tests, options, directory, counts, known):
    cluster = Cluster(directory, options.bin, getattr(module, 'NODES', 3), getattr(module, 'OPTIONS', ()), getattr(module, 'TOKEN_MS', 3000))
    default = cluster.layout
    if hasattr(module, 'PRELOAD'):
        cluster.group_preload = str(cluster.bin / module.PRELOAD)
    try:
        for test in tests:
            cluster.notes = []
            cluster.use(getattr(test.function, 'layout', default))
            began = time.monotonic()
            try:
                why, short, headlines = run_one(test, cluster)
            except Skip as e:
                counts['skipped'] += 1
                print('skipped  %s.%s  %s' % (name, test.name, e))
                continue
            result, remark = known.judge(name, test.name, headlines)
            if remark:
                why += '\n' + remark
                short.insert(1, remark)
            counts[result] += 1
            print('%-8s %s.%s (%.2f s)' % (result, name, test.name, time.monotonic() - began))
            for note in cluster.notes:
                print('         ' + note)
            if result == 'known':
                failures.remember_known(test.name, short[0])
            if result == 'failed':
                print(why)
                failures.remember(test.name, short[0], short[1:])
            if why:
                cluster.down()
            sys.stdout.flush()
    finally:
        cluster.down()


def main():
    logins.leave_login()
    options = registry.argument_parser(__doc__).parse_args()
    chosen = registry.select(options, registry.groups_in(HERE))
    known = KnownFailures(HERE, chosen)
    counts = {'passed': 0, 'failed': 0, 'skipped': 0, 'known': 0}
    try:
        need_fuse()
        need_loop()
        need_program('corosync', 'nsenter', 'ip', 'unshare')
        harness.enter_namespaces()
        work = harness.make_work()
        harness.leave_orphans_behind()
    except Skip as e:
        print('skipped  %s  %s' % (' '.join(options.groups), e))
        counts['skipped'] += 1
        return harness.finish(counts)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
    signal.signal(signal.SIGALRM, on_alarm)
    harness.set_sanitizer_options(work)
    try:
        for name, module, tests in chosen:
            run_group(name, module, tests, options, os.path.join(work, 'images', 'cluster'), counts, known)
        reports = harness.sanitizer_reports(os.path.join(work, 'images'))
        if reports:
            print(reports)
            counts['failed'] += 1
            failures.remember('sanitizer', 'a process reported an error', reports.splitlines()[:12])
    finally:
        harness.remove_work()
    return harness.finish(counts)


if __name__ == '__main__':
    sys.exit(main())
