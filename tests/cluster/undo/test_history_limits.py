"""A limit of the history holds on all nodes, although each has versions of its own."""
from harness import eq, test


@test(timeout=120)
def a_node_asks_only_if_any_node_could_lose_versions(c):
    c.wait_primary((1, 2, 3), 30, synced=3)
    (c.mnt(1) / 'f').write_text('1')
    for node, days in (1, 9), (2, 8), (3, 7):
        eq(c.coterie(node, 'set', f'history_age_max={days}d').stderr, '')
    for text in '234':
        (c.mnt(1) / 'f').write_text(text)
    c.script('kill', 3, 'daemon')
    c.inside(3, 'sh', '-c', 'rm -r /var/lib/coterie/tree.db*')
    c.script('start', 3, 'daemon')
    c.wait_primary((1, 2, 3), 60, synced=3)
    for node in 1, 3:
        done = c.coterie(node, 'set', 'history_versions_max=2', check=False)
        eq((done.returncode, 'permanently drop' in done.stderr), (1, True), done)
