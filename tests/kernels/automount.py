"""systemd mounts the tree at its first use, and again after it has expired."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'package'))

import hosts  # noqa: E402
import roots  # noqa: E402
from hosts import TREE  # noqa: E402
from units import wait  # noqa: E402

PATIENCE = 600
UNIT = 'etc-cluster.d.mount'


def the_tree_is_mounted_on_demand(host):
    def wait_for_the_end():
        wait(lambda: m.inside('pgrep', 'coteried', check=False).returncode == 1, PATIENCE,
             lambda: m.sh('ps -ef'), pause=1)
        assert m.show(UNIT, 'ActiveState') == 'inactive'

    host.systemctl('disable', 'coterie')
    host.write('etc/fstab', f'/var/lib/coterie/tree.db {TREE} coterie '
                            'standalone,log_size=1M,x-systemd.automount,'
                            'x-systemd.mount-timeout=5min,x-systemd.idle-timeout=20s 0 0\n')
    with host.booted(PATIENCE) as m:
        assert m.sh(f'findmnt -no FSTYPE --mountpoint {TREE}') == 'autofs\n'
        m.sh(f'echo first >{TREE}/file')
        assert m.sh(f'cd {TREE}; coterie restart >&2; cat file') == 'first\n'
        wait_for_the_end()
        assert m.sh(f'cat {TREE}/file') == 'first\n'
        m.systemctl('stop', UNIT)
        wait_for_the_end()
        assert m.sh(f'cat {TREE}/file') == 'first\n'


def main():
    roots.enter_namespaces()
    tests = roots.Tests()
    hosts.run_tests(tests, [the_tree_is_mounted_on_demand], Path(sys.argv[1]).parent)
    return tests.finish()


roots.exit_with(main)
