"""Makes versions of files on one node, and reads them back."""
import subprocess

from daemon import BIN
from harness import volume
from versions import position

SEEDS = volume(2, 10, soak=40)


def now(d):
    return position(d.status())


def history(d, *words):
    return d.coterie('history', '--json', *words)


def shown(d, path, at):
    return subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'show', path, '--at', at],
                          check=True, capture_output=True).stdout


def replace(path, data):
    temporary = path.with_name('tmp.' + path.name)
    temporary.write_bytes(data)
    temporary.rename(path)
