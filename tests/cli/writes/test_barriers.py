"""Commands whose effect a power cut must not take back ask all members for a barrier."""
import subprocess
from pathlib import Path

from daemon import Meter
from harness import eq, group_options, test

group_options(__name__, tier='quick')

OLD_TREE = Path(__file__).resolve().parents[2] / 'data/released/0.1.0/clean.tar.zst'


@test
def an_upgrade_is_on_disk_when_it_returns(t):
    d = t.daemon(start=False, options=['--commit-interval=1h'])
    subprocess.run(['tar', '-C', d.db.parent, '-xf', OLD_TREE], check=True)
    before = d.start().status()['sequence']
    d.coterie('cluster', 'upgrade')
    eq(d.status()['store']['flushed_sequence'] > before, True)


@test
def forget_does_not_rely_on_its_own_checkpoint(t):
    """That checkpoint would flush no other member."""
    d = t.daemon(options=['--commit-interval=1h'])
    for text in 'secret', 'harmless':
        (d.mnt / 'file').write_text(text)
    d.sync()
    with Meter(d) as m:
        d.coterie('history', 'forget', d.mnt / 'file')
    eq(m['barriers'], 1)
