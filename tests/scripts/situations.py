"""Finds the scripts in situations/, and runs them in the sandbox."""
import dataclasses
import hashlib
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROGRAMS = ('jq', 'git', 'rsync', 'sudo', 'setfacl', 'getfattr', 'ps', 'start-stop-daemon', 'zstd',
            'corosync', 'ip', 'sqlite3')
TIME_LIMIT = 240  # seconds; it only ends a script that hangs
OPTIONS = {'sleeps'}


@dataclasses.dataclass(frozen=True)
class Situation:
    script: Path

    @property
    def subject(self):
        return self.script.parent.name

    @property
    def name(self):
        return f'{self.subject}/{self.script.stem}'

    @property
    def options(self):
        found = set(' '.join(re.findall('^# options:(.*)', self.script.read_text(), re.M)).split())
        assert found <= OPTIONS, f'{self.script}: unknown options {sorted(found - OPTIONS)}'
        return found

    @property
    def digest(self):
        """Of the script without its opening comment."""
        return hashlib.sha256(re.sub(rb'\A(#.*\n)*', b'', self.script.read_bytes())).hexdigest()

    def play(self, programs):
        """Returns the finished process."""
        limit = int(TIME_LIMIT * float(os.environ.get('COTERIE_TIMEOUT_FACTOR', 1)))
        done = subprocess.run(
            ['unshare', '--mount', '--net', '--pid', '--uts', '--fork', '--kill-child',
             '--mount-proc', 'env', '--default-signal', 'setsid', HERE / 'sandbox/boot.sh',
             self.script, programs],
            env={'PATH': '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
                 'HOME': '/run/work', 'TMPDIR': '/var/tmp', 'LC_ALL': 'C.UTF-8', 'TZ': 'UTC',
                 'TERM': 'xterm', 'TIME_LIMIT': str(limit)},
            stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert done.returncode == 0 and done.stdout, \
            f'{self.name} has no result with {programs}:\n{done.stdout}{done.stderr}'
        return done


def find():
    return [Situation(script) for script in sorted(HERE.glob('situations/**/*.sh'))]


def side_by_side(function, situations):
    """Calls function(situation) for each, and then fails with all their failures."""
    with ThreadPoolExecutor(8) as pool:
        runs = [pool.submit(function, situation) for situation in situations]
    failures = [run.exception() for run in runs if run.exception()]
    for failure in failures:
        if not isinstance(failure, AssertionError):
            raise failure
    assert runs and not failures, '\n'.join(map(str, failures))
