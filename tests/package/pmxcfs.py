"""The unit of the pmxcfs profile under a real systemd, with the commands of
docs/guide/pmxcfs.md. A unit that only sleeps stands in for pmxcfs."""
import os
import re
import tempfile
from pathlib import Path

import roots
from roots import group_options, test
from units import Machine, strip_services, wait

group_options(__name__, tier='nightly', steps=True, properties={'FIXTURES_REQUIRED': 'packages'})

ROOT = Path(__file__).resolve().parents[2]
STAND_IN = '[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n'
ALIAS = 'pve-cluster.service'


def follow(m, heading):
    text = (ROOT / 'docs/guide/pmxcfs.md').read_text()
    text = text.split('\n## %s\n' % heading)[1].split('\n## ')[0]
    m.sh(''.join(re.findall(r'```sh\n(.*?) *```', text, re.S)), timeout=300)


@test
def is_off_until_chosen(m):
    assert m.show(ALIAS, 'Id') == ALIAS and m.show(ALIAS, 'ActiveState') == 'active'
    assert m.show('coterie-pmxcfs.service', 'ActiveState') == 'inactive'


@test
def switches(m):
    follow(m, 'Switch')
    assert m.show(ALIAS, 'Id') == 'coterie-pmxcfs.service'
    assert m.sh('cat /run/pve-cluster.pid').strip() == m.show(ALIAS, 'MainPID')
    m.sh('grep -q keyboard /etc/pve/datacenter.cfg; echo new >/etc/pve/new')


@test
def restarts(m):
    m.sh('exec 3</etc/pve/new; coterie restart; grep -q new <&3')
    wait(lambda: m.show(ALIAS, 'MainPID') == m.sh('cat /run/pve-cluster.pid').strip(), 60,
         'the daemon is the main process again')
    m.sh('systemctl restart pve-cluster; grep -q new /etc/pve/new')
    m.systemctl('kill', '--kill-whom=main', '--signal=KILL', ALIAS)
    wait(lambda: m.show(ALIAS, 'NRestarts') == '1', 60, 'systemd restarts it')
    m.wait_active(ALIAS)
    m.sh('grep -q new /etc/pve/new')


@test
def goes_back(m):
    follow(m, 'Go back')
    is_off_until_chosen(m)
    query = '''sqlite3 /var/lib/pve-cluster/config.db "select data from tree where name = 'new'"'''
    assert m.sh(query).strip() == 'new'


def prepare(root, packages):
    strip_services(root)
    (root / 'lib/systemd/system' / ALIAS).write_text(STAND_IN)
    roots.run('systemctl', '--root', root, 'enable', ALIAS)
    roots.run('systemctl', '--root', root, 'mask', 'corosync')
    roots.install(root, packages)
    state = root / 'var/lib/pve-cluster'
    state.mkdir()
    roots.run('tar', '-xf', ROOT / 'tests/data/pmxcfs/databases.tar.xz', '-C', state, 'config.db')
    roots.run('sqlite3', state / 'config.db', "delete from tree where name = 'corosync.conf'")


def main(tests, functions, build):
    roots.need_programs('dpkg', 'systemctl', 'unshare', 'nsenter', 'pivot_root', 'sqlite3', 'ip')
    if not os.path.exists('/lib/systemd/systemd') or not os.path.exists('/dev/fuse'):
        raise roots.Skip('needs systemd and /dev/fuse')
    packages = roots.packages_of(build / 'package-test/now', ('coterie', 'coterie-pmxcfs'))
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    try:
        root = roots.make_root(work)
        prepare(root, packages)
        m = Machine(root)
        try:
            if not all(tests.run(step, m) for step in functions):
                print(m.inside('journalctl', '--no-pager', '-n', '60', check=False).stdout)
        finally:
            m.end()
    finally:
        roots.run('umount', '-l', work, check=False)
        work.rmdir()
