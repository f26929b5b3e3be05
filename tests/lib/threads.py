"""The threads of a process. Those that end while they are listed are left out."""
import contextlib
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Thread:
    id: int
    name: str
    state: str  # R: runs, S: sleeps, D: waits for a disk, T: is stopped


def threads_of(pid):
    found = []
    for task in Path(f'/proc/{pid}/task').iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            head, _, rest = (task / 'stat').read_text().rpartition(')')
            name, state = head.partition('(')[2], rest.split()[0]
            found.append(Thread(int(task.name), name, state))
    return found
