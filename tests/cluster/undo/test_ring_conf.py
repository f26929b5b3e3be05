"""`undo` and `revert` do not make the tree show a corosync.conf that no node runs."""
import re

from harness import eq, test


def position(c):
    status = c.status(1)
    return f'{status["epoch"]}.{status["sequence"]}'


def apply(c, token):
    etc = c.dir / 'node1/etc'
    text = re.sub(r'token: \d+', f'token: {token}', (etc / 'corosync.conf').read_text())
    (etc / 'draft').write_text(text)
    c.coterie(1, '--timeout', 60, 'cluster', 'conf', 'apply', '/etc/corosync/draft')
    return c.read(1, 'corosync.conf')


@test(timeout=120)
def the_file_in_force_stays(c):
    c.wait_primary((1, 2, 3), 30, synced=3)
    apply(c, 4000)
    good = position(c)
    (c.mnt(1) / 'other').touch()
    in_force = apply(c, 5000)
    for words in (('undo', '/mnt/corosync.conf', '--yes', '--user', 'root'),
                  ('undo', '/mnt', '--from', good, '--to', position(c), '--yes'),
                  ('revert', '/mnt/corosync.conf', '--to', good, '--yes')):
        done = c.coterie(2, *words, check=False)
        eq((done.returncode, 'conf apply' in done.stderr), (1, True), done)
    assert 'corosync.conf stays' in c.coterie(2, 'revert', '/mnt', '--to', good).stderr
    eq(([p.name for p in c.mnt(2).iterdir()], c.read(2, 'corosync.conf')),
       (['corosync.conf'], in_force))

    for mistake in 'rm /mnt/corosync.conf', 'echo typo >>/mnt/corosync.conf':
        before = position(c)
        c.inside(1, 'sh', '-c', mistake)
        c.coterie(1, 'revert', '/mnt', '--to', before)
        eq(c.read(1, 'corosync.conf'), in_force)
