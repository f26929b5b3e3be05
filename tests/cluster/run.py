#!/usr/bin/env python3
"""Runs groups of tests on a real cluster on this machine: tests/cluster/run.py [--bin DIR] GROUP...

A group (test_GROUP.py) shares one cluster of three nodes, whose daemons have its OPTIONS and whose corosync has its TOKEN_MS; after a failed test it
is made anew. A test chooses other nodes, votes or a quorum device with @cluster.on(LAYOUT).
Everything is in namespaces of its own and ends with this process. Exit code: 0 all passed, 1 some failed, 77 none could run; each line says why.
"""
import argparse
import importlib
import os
import signal
import sys
import time
import traceback
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path[:0] = [str(HERE), str(HERE.parent / 'lib')]
os.environ['PYTHONPATH'] = str(HERE.parent / 'lib')

import failures  # noqa: E402
import harness  # noqa: E402
from cluster import Cluster, FACTOR  # noqa: E402
from machine import Skip, need_fuse, need_loop, need_program  # noqa: E402


class TimeOut(Exception):
    pass


def on_alarm(_signal, _frame):
    raise TimeOut('time limit')


def run_one(function, cluster, timeout):
    """Why it failed, and that in short, line by line; '' and nothing where it did not."""
    signal.alarm(int(timeout * FACTOR))
    try:
        if not cluster.is_up:
            cluster.up()
        function(cluster)
        return '', []
    except Skip:
        raise
    except BaseException as e:
        signal.alarm(0)
        why, short = traceback.format_exc(), [failures.headline(e), *failures.details(e, 15), *cluster.notes]
        try:
            return why + cluster.logs(), short + cluster.short_stacks()
        except BaseException as e:
            return why + 'no logs: %s' % e, short
    finally:
        signal.alarm(0)


def run_group(name, options, directory, counts):
    module = importlib.import_module('test_' + name)
    cluster = Cluster(directory, options.bin, getattr(module, 'NODES', 3), getattr(module, 'OPTIONS', ()), getattr(module, 'TOKEN_MS', 3000))
    default = cluster.layout
    try:
        for function, timeout in module.TESTS:
            if function.__name__ in options.without or (options.only and function.__name__ not in options.only):
                continue
            cluster.notes = []
            cluster.use(getattr(function, 'layout', default))
            began = time.monotonic()
            try:
                why, short = run_one(function, cluster, timeout)
            except Skip as e:
                counts['skipped'] += 1
                print('skipped  %s.%s  %s' % (name, function.__name__, e))
                continue
            result = 'failed' if why else 'passed'
            counts[result] += 1
            print('%-8s %s.%s (%.2f s)' % (result, name, function.__name__, time.monotonic() - began))
            for note in cluster.notes:
                print('         ' + note)
            if why:
                print(why)
                failures.remember(function.__name__, short[0], short[1:])
                cluster.down()
            sys.stdout.flush()
    finally:
        cluster.down()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('groups', nargs='+', metavar='GROUP')
    parser.add_argument('--bin', required=True, help='directory of coteried and coterie')
    parser.add_argument('--only', action='append', default=[], metavar='TEST')
    parser.add_argument('--without', action='append', default=[], metavar='TEST')
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    known = {f.__name__ for name in options.groups for f, _ in importlib.import_module('test_' + name).TESTS}
    unknown = {*options.only, *options.without} - known
    if unknown:
        sys.exit('no such test: %s' % ' '.join(sorted(unknown)))
    counts = {'passed': 0, 'failed': 0, 'skipped': 0}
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
        for name in options.groups:
            run_group(name, options, os.path.join(work, 'images', 'cluster'), counts)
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
