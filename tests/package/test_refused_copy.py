"""The profile's unit after a copy of config.db that it refuses, and the guide's steps."""
import shutil

from hosts import run_tests
from pmxcfs import follow
from roots import test

UNIT = 'pve-cluster'
DATABASE = '/var/lib/pve-cluster/config.db'


@test(tier='full')
def the_next_copy_starts_at_once(host):
    shutil.copy(host.build / 'bin/coteried-pmxcfs', host.root / 'usr/sbin')
    (host.root / 'etc/corosync/corosync.conf').unlink(missing_ok=True)
    host.systemctl('disable', 'coterie')
    host.systemctl('mask', 'corosync', 'rrdcached')
    host.systemctl('enable', 'coterie-pmxcfs')
    with host.booted() as m:
        assert 'time-sync.target' in m.show(UNIT, 'After').split()
        m.sh(f'echo kept >/etc/pve/file; systemctl stop {UNIT}; cp {DATABASE} /run/good.db')
        for length in 0, 9000:
            m.sh(f'rm -r {DATABASE}*; head -c {length} /run/good.db >{DATABASE}')
            assert m.systemctl('start', UNIT, check=False).returncode != 0
            # A restart could read the next copy while it is being written.
            assert (m.show(UNIT, 'ActiveState'), m.show(UNIT, 'NRestarts')) == ('failed', '0')
        m.sh(f'cp /run/good.db {DATABASE}; systemctl start {UNIT}; grep kept /etc/pve/file')

        m.sh('echo later >/etc/pve/file; coterie sync --checkpoint')
        follow(m, 'Back up and restore')
        m.sh('grep later /etc/pve/file; ls /var/lib/pve-cluster/old-*/config.db-oplog')


main = run_tests
