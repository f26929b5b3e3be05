"""The checks that follow every fault; docs/internals/testing.md describes them.

Just before a fault, a node's tree and history are observed. The next observation of the same
database, before another fault or at the end of the test, is compared with that. Problems are only
collected, so that the test's own assertions all run.
"""
import collections
import time
from concurrent.futures import ThreadPoolExecutor

import copy_check
import history_checks
from faults import Report
from observation import (FACTOR, NoDaemon, Probe, Unanswered, Unavailable, is_profile, observe,
                         position_of)

# Before a fault, an earlier one may still block the daemon, and the test must not be held up.
PATIENCE_BEFORE, PATIENCE_AT_END = 2 * FACTOR, 30 * FACTOR
# A test with many faults is observed at each of its first ones, and then at every eighth.
EVERY_FAULT, THEN_EVERY = 7, 8
TREES_KEPT = 8
NEW_OPERATIONS_MAX = 20000  # between two observations; listing more takes seconds
HUNG_DISK_MS = 1000


class Record:
    """What is known about one database."""

    def __init__(self):
        self.observations, self.facts = [], []
        self.active = None  # the status of the last daemon that has had an epoch on it
        self.awaited = None  # the node whose last fault has not been checked yet

    def forget_all(self):
        self.observations, self.facts = [], []


def was_put_back(earlier, status):
    """Each start of a standalone daemon takes a new epoch, unless the test has replaced all its
    files with older ones. The recorded positions are then used a second time."""
    if status['mode'] == 'standalone' and status['pid'] != earlier['pid']:
        return status['adopted'] <= earlier['adopted']
    return status['promised'] < earlier['promised']


def on_each(nodes, function):
    """At the same time, because the test and its load are waiting."""
    with ThreadPoolExecutor() as pool:
        list(pool.map(function, dict.fromkeys(nodes)))


class FaultChecks:
    def __init__(self):
        self.records = collections.defaultdict(Record)  # by the id of the database
        self.faults = collections.Counter()  # by node
        self.last_status = {}  # by node, if it has answered before its last fault
        self.problems, self.unchecked, self.counts = [], set(), collections.Counter()
        self.seconds = 0

    def before_fault(self, nodes, orderly):
        began = time.monotonic()
        on_each(nodes, lambda node: self.try_to_record(node, orderly))
        self.seconds += time.monotonic() - began

    def try_to_record(self, node, orderly):
        self.last_status.pop(node, None)
        self.faults[node] += 1
        try:
            self.record(Probe(node, PATIENCE_BEFORE), orderly)
        except NoDaemon:
            pass
        except (Unavailable, Unanswered) as why:
            if not any(record.awaited == node for record in list(self.records.values())):
                self.unchecked.add(f'before the fault, {why}')

    def record(self, probe, orderly):
        node, status = probe.node, probe.status
        self.last_status[node] = status
        if self.faults[node] > EVERY_FAULT and self.faults[node] % THEN_EVERY:
            return
        if 'history.' in probe.failpoints:
            raise Unavailable('the history has failpoints')
        record = self.records[probe.database_id()]
        last = record.observations[-1].status if record.observations else None
        if not last or (last['pid'], position_of(last)) != (status['pid'], position_of(status)):
            seen = self.compare(probe, record)
            seen.shorten()
            record.observations = [*record.observations[1 - TREES_KEPT:], seen]
            record.facts += history_checks.earlier_facts(probe, seen)
        if not orderly:
            record.awaited = node

    def compare(self, probe, record):
        """Observes the daemon, runs both checks of the history, and returns the observation."""
        if probe.status['stalled'] or probe.status['store']['disk_wait_ms'] > HUNG_DISK_MS:
            raise Unavailable('the daemon waits for its ring or its disk')
        if probe.status['store']['failed'] or probe.status['store']['damaged']:
            raise Unavailable('the database has failed or is damaged')
        if probe.status['primary']:
            if record.active and was_put_back(record.active, probe.status):
                self.unchecked.add('older files were put back')
                record.forget_all()
                record.awaited = None
            record.active = probe.status
        if not record.observations:
            return observe(probe)
        now = self.check_versions(probe, record)
        self.check_answers(probe, record, now)
        self.counts['comparisons'] += 1
        record.awaited = None
        return now

    def check_versions(self, probe, record):
        earlier = record.observations[-1]
        if probe.status['sequence'] - earlier.status['sequence'] > NEW_OPERATIONS_MAX:
            self.unchecked.add('too many operations have followed')
            record.forget_all()
            return observe(probe)
        now = observe(probe, earlier.since or (0, 0))
        vanished = history_checks.vanished_versions(probe, earlier, now)
        self.counts['versions'] += len(earlier.history['versions'])
        if vanished:
            self.add_problem(probe.node, history_checks.vanished_text(vanished, earlier, now))
        return now

    def check_answers(self, probe, record, now):
        facts = record.facts + [fact for seen in record.observations
                                for fact in history_checks.facts_of_tree(seen, now)]
        questions = history_checks.choose_questions(facts, now)
        for problem in history_checks.wrong_answers(probe, questions, self.counts):
            self.add_problem(probe.node, problem)

    def forget_versions(self, why):
        self.unchecked.add(why)
        for record in self.records.values():
            record.forget_all()

    def add_problem(self, node, problem):
        if problem and f'{node.name}: {problem}' not in self.problems:
            self.problems.append(f'{node.name}: {problem}')

    def after_stop(self, node):
        status = self.last_status.get(node)
        if status and is_profile(status) and status['has_tree'] and not self.probe_at_end(node):
            self.attempt(node, lambda: self.judge_copy(
                node, copy_check.problem_after_stop(node, status)))

    def after_copy(self, node, path):
        self.faults[node] += 1
        self.judge_copy(node, copy_check.problem_of_file(Probe(node, PATIENCE_AT_END), path))

    def during_fault(self, nodes):
        """Only where the timer makes a copy due, since a checkpoint would change the test."""
        for node in nodes:
            self.attempt(node, lambda: self.check_copy(node, only_if_hurried=True))

    def judge_copy(self, node, problem):
        self.counts['copies'] += 1
        self.add_problem(node, problem)

    def attempt(self, node, check):
        """A check that cannot run needs one of the known reasons."""
        began = time.monotonic()
        try:
            check()
        except Unavailable as why:
            self.unchecked.add(str(why))
        except Unanswered as why:
            self.add_problem(node, f'cannot be checked after the fault: {why}')
        self.seconds += time.monotonic() - began

    def check_history(self, node):
        probe = self.probe_at_end(node)
        record = probe and self.records.get(probe.database_id())
        if record and record.observations:
            self.compare(probe, record)

    def check_copy(self, node, only_if_hurried=False):
        probe = self.probe_at_end(node)
        if not probe or not is_profile(probe.status):
            return
        if not only_if_hurried or copy_check.HURRY in probe.failpoints:
            self.judge_copy(node, copy_check.problem_while_running(probe))

    @staticmethod
    def probe_at_end(node):
        """None if no daemon runs. finish() names the faults that this leaves unchecked."""
        try:
            return Probe(node, PATIENCE_AT_END)
        except Unavailable:
            return None

    def finish(self, nodes):
        if not self.faults:
            return Report()
        on_each(nodes, lambda node: self.attempt(node, lambda: self.check_history(node)))
        for node in dict.fromkeys(nodes):
            self.attempt(node, lambda: self.check_copy(node))
        if not self.records and not self.unchecked and not self.counts:
            self.unchecked.add('no daemon ran at the fault')
        if any(record.awaited for record in self.records.values()):
            self.unchecked.add('no daemon with that database answers after the last fault')
        figures = ', '.join(f'{self.counts[name]} {name}' for name in
                            ('comparisons', 'versions', 'answers', 'refusals', 'copies'))
        summary = f'shared checks: {figures} ({self.seconds:.2f} s)'
        if self.unchecked:
            summary += '; not checked: ' + '; '.join(sorted(self.unchecked))
        return Report(self.problems, summary)
