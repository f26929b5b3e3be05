"""Backups that the nodes of one cluster make into one repository."""
import json

from harness import test

TOKEN_MS = 1000
REPO = '/run/repo'


@test(timeout=120)
def a_node_without_quorum_does_not_make_the_latest_backup(c):
    c.write(1, 'conf', 'old')
    c.wait_equal()
    c.script('partition', '1,2', 3)
    c.wait_not_primary(3, 30)
    c.wait_primary((1, 2), 60, synced=2)
    c.write(1, 'conf', 'new')
    for node in 1, 3:
        c.coterie(node, 'repo', 'init', REPO)
        done = c.coterie(node, 'repo', 'backup', REPO)
        assert ('marked stale' in done.stderr) == (node == 3), done.stderr
        for command in 'backup', 'dump':
            done = c.coterie(node, command, '/run/saved-by-' + command)
            assert ('may be out of date' in done.stderr) == (node == 3), done.stderr
    saved = c.mnt(3).parent / 'run/saved-by-backup'
    saved.write_text('a newer backup')
    for words in ('backup', '--replace'), ('dump',), ('export', 'pmxcfs'):
        done = c.coterie(3, *words, '/run/saved-by-backup', check=False)
        assert done.returncode != 0 and saved.read_text() == 'a newer backup', done
        assert ('was not replaced' in done.stderr) == ('backup' in words), done.stderr
    assert not list(saved.parent.glob('*partial'))
    c.coterie(3, 'backup', '/run/another-name', '--replace')
    c.coterie(1, 'backup', '/run/saved-by-backup', '--replace')
    c.coterie(3, 'repo', 'export', REPO, '/run/stream')
    stream = (c.mnt(3).parent / 'run/stream').read_bytes()
    (c.mnt(1).parent / 'run/stream').write_bytes(stream)
    c.coterie(1, 'repo', 'import', REPO, '/run/stream')
    c.coterie(1, 'repo', 'prune', REPO, '--keep-last', '1')

    good, stale = json.loads(c.coterie(1, 'repo', 'list', REPO, '--json').stdout)
    assert good['tree'] == stale['tree'] and 'marks' not in good, (good, stale)
    assert 'stale' in stale['marks'], stale
    c.coterie(1, 'repo', 'restore', REPO, 'latest', '--to', '/run/files')
    assert (c.mnt(1).parent / 'run/files/conf').read_text() == 'new'
    c.script('heal')
