"""A single host that runs the pmxcfs profile or pmxcfs, for measurements that compare them."""
import os
import re
import subprocess
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from daemon import wait_until
from peer import PATIENCE, Pmxcfs
from threads import threads_of


class Host(Pmxcfs):
    """The profile has the options that its first start sets. pmxcfs has no counters and takes no
    commands, so the methods do nothing for it.

    With `hurry`, the profile refreshes config.db every 100 ms, in place of every 50 s."""

    def __init__(self, program: Path, directory: str, hurry: bool = False) -> None:
        failpoints = {'COTERIE_FAILPOINTS': 'profile.hurry=EIO@1+'} if hurry else {}
        super().__init__(program, directory, os.environ | failpoints)
        self.command = program.with_name('coterie')
        self.is_profile = (self.mount / '.coterie').exists()
        self.coterie('status', '--wait', '10min')

    def coterie(self, *words: str) -> str:
        if not self.is_profile:
            return ''
        return subprocess.check_output(
            ['nsenter', '-t', str(self.process.pid), '-m', self.command, *words], text=True)

    def counters(self) -> Counter[str]:
        if not self.is_profile:
            return Counter()
        metrics = (self.mount / '.coterie/metrics').read_text()
        return Counter({name: int(value) for name, value
                        in re.findall(r'^coterie_(\w+)_total (\d+)$', metrics, re.M)})

    def count(self, *names: str) -> int:
        """The sum of these counters."""
        counters = self.counters()
        return sum(counters[name] for name in names)

    def lazy_seconds(self) -> int:
        return int(self.coterie('get', 'lazy_interval').strip().removesuffix('s'))

    def wait_idle(self) -> None:
        """Looks twice, because a thread can pass its work to one that was already looked at."""
        def asleep() -> bool:
            return all(thread.state == 'S' for thread in threads_of(self.process.pid))

        if self.is_profile:
            wait_until(lambda: asleep() and asleep(), PATIENCE, 'an idle daemon')

    def flush(self) -> None:
        """Does what the daemon's timer would do, and waits for a checkpoint that has begun."""
        if self.is_profile:
            os.fsync(self.fd)
        self.wait_idle()

    def checkpoint(self) -> None:
        self.coterie('sync', '--checkpoint')
        self.wait_idle()

    def edit(self, change: Callable[[], None]) -> None:
        """Makes a change, and waits until config.db has it and the log is flushed."""
        before = self.count('refreshes', 'checkpoints')
        change()
        if self.is_profile:
            wait_until(lambda: self.count('refreshes', 'checkpoints') > before, PATIENCE,
                       'the refresh of config.db')
        self.flush()

    def close(self) -> None:
        """pmxcfs is killed, because it can hang after SIGTERM."""
        if self.is_profile:
            self.process.terminate()
            self.process.wait()
        super().close()
