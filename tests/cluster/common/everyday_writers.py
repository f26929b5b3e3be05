"""Everyday programs that write on every node, and inotify watchers that must see each change."""
import concurrent.futures
import contextlib
import json
import sys
import threading
import time
from pathlib import Path

from harness import eq
from inotify_watch import IN_CLOSE_WRITE, IN_MOVED_TO
from open_files import Process

WATCHER = Path(__file__).resolve().parents[1] / 'watcher.py'
PERL = '''
my ($path, $text) = @ARGV;
my $temporary = "$path.tmp.$$";
sysopen(my $file, $temporary, O_WRONLY | O_CREAT | O_EXCL, 0644) or die "open: $!";
print $file "$text\\n" or die "write: $!";
close $file or die "close: $!";
rename $temporary, $path or die "rename: $!";
'''

# Each gets the file as $1, its new text as $2, a local directory as $3, and coterie as $4.
REPLACERS = {
    'sed': 'sed -i "s/.*/$2/" "$1"',
    'rsync': 'echo "$2" >"$3/file" && rsync --ignore-times "$3/file" "$1"',
    'perl': 'perl -MFcntl -e "$5" "$1" "$2"',
    'status': 'echo "$2" >"$1.tmp" && mv "$1.tmp" "$1"',
    'apply': '''echo "$2" >"$3/file"
                coterie=$(readlink -f "$4")
                "$coterie" apply --help | grep -q -e --message && message="-m step-$2"
                "$coterie" apply "$3" --to "${1%/*}" $message''',
}
APPEND = 'exec 9>>/mnt/journal && flock 9 && echo "$1" >&9'
LAZY_PATHS = '/status*'


class Watcher:
    """Like a service, it reads a file only after an event."""

    def __init__(self, c, node, names):
        self.tree, self.loaded = c.mnt(node), dict.fromkeys(names)
        self.program = Process(c, node, sys.executable, WATCHER,
                               f'--mask={IN_CLOSE_WRITE | IN_MOVED_TO}',
                               *(f'/mnt/{name}' for name in names))
        eq(self.program.hear(), '"ready"')
        self.thread = threading.Thread(target=self.follow)
        self.thread.start()

    def follow(self):
        for directory, _, name, _ in map(json.loads, self.program.process.stdout):
            if name == 'file':
                directory = Path(directory).name
                self.loaded[directory] = (self.tree / directory / name).read_text()

    def close(self):
        self.program.process.stdin.close()
        self.thread.join()
        self.program.process.wait()


class Writers:
    """`programs` has, by node, the directory in which its present release is installed."""

    def __init__(self, c, programs):
        self.c, self.programs = c, programs
        self.steps = {(kind, node): 0 for kind in (*REPLACERS, 'append') for node in programs}
        self.done, self.jobs, self.watchers = threading.Event(), [], []

    def seen(self, name):
        return [watcher.loaded[name] for watcher in self.watchers]

    def all_have_seen(self, name, step):
        return set(self.seen(name)) == {f'{step}\n'}

    def replace(self, kind, node):
        c, name = self.c, f'{kind}{node}'
        source = f'/run/source-{name}'

        def watchers_are_found():
            c.write(node, f'{name}/file', '0\n')
            time.sleep(0.1)
            return self.all_have_seen(name, 0)

        c.inside(node, 'mkdir', source)
        c.wait(watchers_are_found, 30, f'the heralds find the watchers of {name}')
        while not self.done.wait(0.1):
            step = self.steps[kind, node] + 1
            c.inside(node, 'sh', '-c', REPLACERS[kind], 'sh', f'/mnt/{name}/file', step, source,
                     self.programs[node] / 'coterie', PERL)
            c.wait(lambda: self.all_have_seen(name, step), 30,
                   lambda: f'all watchers see step {step} of {name}: {self.seen(name)}')
            self.steps[kind, node] = step

    def append(self, kind, node):
        while not self.done.wait(0.1):
            self.c.inside(node, 'sh', '-c', APPEND, 'sh', f'{node}:{self.steps[kind, node]}')
            self.steps[kind, node] += 1

    def wait_for_progress(self):
        before = dict(self.steps)

        def all_went_on():
            for job in filter(lambda job: job.done(), self.jobs):
                job.result()
            return all(self.steps[key] > before[key] + 1 for key in before)

        self.c.wait(all_went_on, 120, 'all writers go on')

    @contextlib.contextmanager
    def running(self):
        names = [f'{kind}{node}' for kind in REPLACERS for node in self.programs]
        for name in names:
            (self.c.mnt(1) / name).mkdir()
        with contextlib.ExitStack() as stack:
            self.watchers = [stack.enter_context(contextlib.closing(Watcher(self.c, node, names)))
                             for node in self.programs]
            pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(self.steps)))
            self.jobs = [pool.submit(self.replace if kind in REPLACERS else self.append, kind, node)
                         for kind, node in self.steps]
            try:
                self.wait_for_progress()
                yield
            finally:
                self.done.set()
        for job in self.jobs:
            job.result()

    def verify(self, reader):
        journal = self.c.read(reader, 'journal').split()
        for (kind, node), steps in self.steps.items():
            if kind in REPLACERS:
                found = {path.name: path.read_text()
                         for path in (self.c.mnt(reader) / f'{kind}{node}').iterdir()}
                eq(found, {'file': f'{steps}\n'}, (kind, node))
            else:
                eq([line for line in journal if line.startswith(f'{node}:')],
                   [f'{node}:{step}' for step in range(steps)])
