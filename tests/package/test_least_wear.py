"""The settings of docs/guide/settings.md with which the pmxcfs profile writes least."""
import shutil

import manual
from hosts import run_tests
from roots import test


@test(tier='full')
def the_settings_hold_at_once_and_after_a_restart(host):
    shutil.copy(host.build / 'bin/coteried-pmxcfs', host.root / 'usr/sbin')
    (host.root / 'etc/corosync/corosync.conf').unlink(missing_ok=True)
    host.systemctl('disable', 'coterie')
    host.systemctl('mask', 'corosync', 'rrdcached')
    host.systemctl('enable', 'coterie-pmxcfs')
    [commands] = manual.sections()['The least wear'].blocks
    with host.booted() as m:
        for script in '\n'.join(commands), 'systemctl restart pve-cluster':
            m.sh(script)
            interval = m.sh('coterie get lazy_interval')
            assert interval.strip() == '3600s', interval
            assert '/ha/manager_status' in m.sh('coterie get history_exclude')


main = run_tests
