"""`coterie wear` in the background, while a test writes."""
import json
import signal
import subprocess
from pathlib import Path

from daemon import wait_until

DAY = 24 * 3600


def sleeps_between_looks(pid: int) -> bool:
    """It then polls no descriptor."""
    if Path(f'/proc/{pid}/comm').read_text() != 'coterie\n':
        return False
    return Path(f'/proc/{pid}/syscall').read_text().split()[1:3] == ['0x0', '0x0']


class Wear:
    """Returns when the first look is taken. `argv` ends with the command and its arguments."""

    def __init__(self, *argv, **options) -> None:
        self.process = subprocess.Popen([*map(str, argv)], stdin=subprocess.DEVNULL, text=True,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)
        wait_until(self.is_watching, 100, 'the first look of wear')

    def is_watching(self) -> bool:
        assert self.process.poll() is None, self.process.communicate()
        return sleeps_between_looks(self.process.pid)

    def sleeps(self) -> int:
        return int(Path(f'/proc/{self.process.pid}/status').read_text()
                   .split('\nvoluntary_ctxt_switches:')[1].split()[0])

    def wait_for_look(self) -> None:
        """Until a look has begun after this call, and has ended."""
        for _ in range(2):
            before = self.sleeps()
            wait_until(lambda: self.sleeps() > before and self.is_watching(), 100, 'a look')

    def text(self) -> str:
        """Presses Ctrl-C."""
        self.process.send_signal(signal.SIGINT)
        out, err = self.process.communicate(timeout=100)
        assert (self.process.returncode, err) == (0, ''), (self.process.returncode, out, err)
        return out

    def report(self) -> dict:
        return json.loads(self.text())


def total(report: dict, per_day: int) -> float:
    """What was counted during the watch."""
    return per_day * report['seconds'] / DAY


def texts(items: list[dict]) -> dict[str, str]:
    return {item['name']: item['text'] for item in items}


def within_15_percent(got: float, wanted: float, what: object) -> None:
    assert wanted > 0 and abs(got - wanted) <= 0.15 * wanted, f'{got:.0f}, not {wanted:.0f}: {what}'
