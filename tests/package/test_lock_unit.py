"""The guide's unit for a server under `coterie lock`, with a real systemd."""
import re

from hosts import SOURCE, TREE, UNITS, run_tests
from roots import test
from units import wait

# The server runs behind a wrapper, and a second SIGTERM would keep it from saving its state.
SERVER = f'''#!/bin/sh
[ "$1" ] || {{ "$0" server; exit; }}
trap 'trap - TERM; sleep 1 && echo saved >>{TREE}/state; exit' TERM
sh -c 'echo >/run/ready; exec sleep 1000'
'''


def await_server(m):
    wait(m.path('/run/ready').exists, 60, 'the server')
    m.path('/run/ready').unlink()


def stop(m):
    m.systemctl('stop', 'scheduler')
    assert m.show('scheduler', 'ActiveState') == 'inactive'


@test(tier='full')
def the_unit_stops_cleanly(host):
    page = (SOURCE / 'docs/guide/scripting.md').read_text()
    host.write(UNITS + 'scheduler.service', re.search(r'```ini\n([^`]*KillMode[^`]*)', page)[1])
    host.write('usr/local/sbin/scheduler', SERVER)
    (host.root / 'usr/local/sbin/scheduler').chmod(0o755)
    host.systemctl('enable', 'scheduler')
    with host.booted() as m:
        await_server(m)
        stop(m)
        assert m.sh(f'coterie lock scheduler -- cat {TREE}/state') == 'saved\n'
        m.sh('coterie lock scheduler -- sh -ec "systemctl start scheduler; '
             'until coterie locks | grep -q wait; do sleep 0.1; done; systemctl stop scheduler"')
        assert m.show('scheduler', 'ActiveState') == 'inactive'
        m.systemctl('start', 'scheduler')
        await_server(m)
    with host.booted() as m:  # the shutdown has stopped the server before the daemon
        await_server(m)
        assert m.sh(f'cat {TREE}/state') == 'saved\n' * 2


main = run_tests
