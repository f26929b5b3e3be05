#!/usr/bin/env python3
"""Runs the entries of `tools/test.sh nightly`, `soak` or `release`.

With a time limit, those that passed longest ago start first, and otherwise the longest.
Each pass is recorded in the cache at once, so an interruption loses only the running entries.
`release` leaves out what has passed on the same source, and counts its earlier report.
"""
import argparse
import dataclasses
import json
import math
import os
import random
import shutil
import subprocess
import sys
import time
from datetime import datetime, timezone

import entries
from entries import ROOT

sys.path.append(str(ROOT / 'tests/lib'))
import cache  # noqa: E402
import count_junit  # noqa: E402

BUILD = ROOT / 'build'
RESULTS = BUILD / 'results'
SOURCE = ('CMakeLists.txt', 'cmake', 'docs', 'src', 'systemd', 'tests', 'tools')
PROCESSORS = len(os.sched_getaffinity(0))
# Entries in the foreground often wait for daemons. Those in the background get the time they leave.
SLOTS = {'foreground': min(2 * PROCESSORS, 8), 'background': PROCESSORS}
GUESTS_MAX = 2  # each may take 4 GiB of memory
NICENESS = {'foreground': 0, 'background': 19}
# The labels with which an entry runs under a sanitizer at night.
SANITIZED = {'asan': {'quick', 'asan-nightly'}, 'tsan': {'tsan-nightly'}}


@dataclasses.dataclass
class Job:
    name: str  # the entry's, with its sanitizer
    entry: entries.Entry

    @property
    def lane(self):
        return 'background' if 'background' in self.entry.labels else 'foreground'

    @property
    def is_guest(self):
        """An emulated machine needs one whole processor. Beside a cluster, whose daemons each have
        a session of their own, it would get a fraction. So it runs beside another guest only."""
        return 'guest' in self.entry.labels

    @property
    def slots(self):
        if self.is_guest:
            return SLOTS[self.lane] // min(PROCESSORS, GUESTS_MAX)
        if self.entry.get('RUN_SERIAL'):
            return SLOTS[self.lane]
        return min(self.entry.get('PROCESSORS') or 1, SLOTS[self.lane])

    @property
    def seconds(self):
        return self.entry.get('COST') or 0

    @property
    def report(self):
        return RESULTS / f'{self.name}.xml'

    @property
    def record(self):
        return cache.directory('passed') / f'{self.name}.json'

    def last_pass(self):
        try:
            return json.loads(self.record.read_text())
        except (FileNotFoundError, ValueError):
            return {'date': '', 'commit': '', 'source': ''}


def jobs_of(label):
    jobs = [Job(e.name, e.with_environment(COTERIE_TIMEOUT_FACTOR=3, CK_TIMEOUT_MULTIPLIER=3))
            for e in entries.read(BUILD) if label in e.labels]
    for kind, labels in SANITIZED.items() if label == 'nightly' else ():
        build = BUILD / f'test-{kind}'
        for e in entries.read(build) if build.exists() else ():
            if e.labels & labels and kind not in e.labels:
                if kind == 'tsan':  # see tools/test.sh
                    e.command = [shutil.which('setarch'), '--addr-no-randomize', *e.command]
                jobs.append(Job(f'{e.name}-{kind}', e.with_environment(COTERIE_TIMEOUT_FACTOR=8)))
    # Those that never passed are mixed, so that a short run sees many subjects.
    return sorted(jobs, key=lambda job: (job.last_pass()['date'], cache.key(job.name)))


def identify_source():
    paths = sorted(path for name in SOURCE for path in (ROOT / name, *(ROOT / name).rglob('*')))
    source = cache.key([(str(path.relative_to(ROOT)), cache.digest(path)) for path in paths
                        if path.is_file() and path.suffix != '.pyc'])
    in_git = (ROOT / '.git').exists()
    commit = entries.git('describe', '--always', '--dirty', '--exclude=*') if in_git else b'unknown'
    return {'source': source, 'commit': commit.decode().strip()}


class Rotation:
    def __init__(self, jobs, ctest):
        self.jobs, self.ctest = jobs, ctest
        self.identity = identify_source()
        self.running = {}  # (process, job) by pid
        self.waiting = []

    def stamp(self, job):
        """Exists while the build directory has what this job made from the present source."""
        return BUILD / 'rotation' / job.name / self.identity['source']

    def start(self, job):
        directory = self.stamp(job).parent
        shutil.rmtree(directory, ignore_errors=True)
        entries.write(directory, [job.entry])
        seed = {'COTERIE_SIM_FIRST': str(random.getrandbits(40))}
        command = ['nice', f'-n{NICENESS[job.lane]}', *self.ctest, '--output-junit', job.report]
        with open(directory / 'output', 'w') as output:
            process = subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output, env={**seed, **os.environ})
        self.running[process.pid] = process, job
        print(f'started  {job.name}', flush=True)

    def finish_one(self):
        process, job = self.running.pop(os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT).si_pid)
        if process.wait() != 0:
            print(self.stamp(job).with_name('output').read_text(errors='replace'))
        case, = count_junit.entries(job.report)
        allowed = count_junit.allowed_by(ROOT / 'tests/allowed-skips.toml')
        passed, failed, *_ = count_junit.count(case, allowed)
        if passed and not failed:
            outcome = 'passed'
            job.record.write_text(json.dumps({'date': datetime.now(timezone.utc).isoformat(),
                                              'report': job.report.read_text(), **self.identity}))
            self.stamp(job).touch()
        else:
            outcome = 'failed' if process.returncode else 'skipped'
            if process.returncode and self.has_passed(job):
                job.record.unlink()
        print(f'{outcome:8} {job.name} ({float(case.get("time")):.0f} s)', flush=True)

    def has_passed(self, job):
        return job.last_pass()['source'] == self.identity['source']

    def setups_of(self, job):
        return [setup for setup in self.jobs
                if set(setup.entry.get('FIXTURES_SETUP')) & set(job.entry.get('FIXTURES_REQUIRED'))]

    def with_setups(self, jobs):
        """Puts the setup of a fixture before its first user, unless its files are there. It is
        then left out, because a later run would take them from under that user."""
        ordered, seen = [], set()
        for job in jobs:
            for setup in self.setups_of(job):
                if setup.name not in seen and not self.stamp(setup).exists():
                    ordered.append(setup)
                seen.add(setup.name)
            if job.name not in seen:
                ordered.append(job)
            seen.add(job.name)
        return ordered

    def can_start(self, job):
        running = [other for _, other in self.running.values()]
        if any(setup in running or setup in self.waiting for setup in self.setups_of(job)):
            return False
        beside = [other for other in running if other.lane == job.lane]
        if any(other.is_guest != job.is_guest for other in beside):
            return False
        return sum(other.slots for other in beside) + job.slots <= SLOTS[job.lane]

    def run(self, jobs, until):
        """Starts the first job that has room, so one that must wait holds up no other."""
        self.waiting = self.with_setups(jobs)
        is_first = True
        while self.waiting and (is_first or time.monotonic() < until):
            if job := next(filter(self.can_start, self.waiting), None):
                self.waiting.remove(job)
                self.start(job)
                is_first = False
            else:
                self.finish_one()
        while self.running:
            self.finish_one()
        if self.waiting:
            print(f'the time is up; {len(self.waiting)} entries are left for the next run')


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--seconds', type=float, default=math.inf,
                        help='start no further entry after this time')
    parser.add_argument('--list', action='store_true', help='print when each entry last passed')
    parser.add_argument('label', choices=('nightly', 'soak', 'release'))
    parser.add_argument('options', nargs=argparse.REMAINDER, help='for CTest')
    options = parser.parse_args()
    until = time.monotonic() + options.seconds
    jobs = jobs_of(options.label)
    if options.list:
        for job in jobs:
            last = job.last_pass()
            print(f'{last["date"][:16] or "never":17}{last["commit"]:15}{job.name}')
        return
    if options.seconds == math.inf:
        jobs.sort(key=lambda job: -job.seconds)
    rotation = Rotation(jobs, ['ctest', *options.options])
    done = list(filter(rotation.has_passed, jobs)) if options.label == 'release' else []
    for job in done:
        job.report.write_text(job.last_pass()['report'])
        print(f'passed   {job.name} (earlier, on the same source)')
    rotation.run([job for job in jobs if job not in done], until)


if __name__ == '__main__':
    try:
        main()
    except KeyboardInterrupt:
        sys.exit('interrupted; the same command goes on with the entries that are left')
