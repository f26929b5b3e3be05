"""A node that cannot tell exactly what it loses raises the alarm, and overwrites nothing."""
import os

import damage
from cluster import TWO_NODE, on
from damage import conflicts, file_of, kill, start_ok, stop, wait_reason, wait_whole
from harness import eq, test
from test_conflict_records import BOTH, wait_alarm

OPTIONS = damage.OPTIONS
TOKEN_MS = 1000


def shell(c, node, script):
    c.inside(node, 'sh', '-ec', 'PATH=$0:$PATH; cd /mnt; ' + script, c.bin)


def decide_contested(c, node):
    """Of the paths that both sides have changed, drops and returns the estimates, and applies the
    others. Until then, `apply --all` refuses."""
    records = conflicts(c, node)
    eq(c.coterie(node, 'conflicts', 'apply', '--all', check=False).returncode, 1)
    eq(len(conflicts(c, node)), len(records))
    estimates = [r['path'] for r in records if r['contested'] and r['estimate']]
    c.coterie(node, 'conflicts', 'drop', *estimates)
    c.coterie(node, 'conflicts', 'apply',
              *(r['path'] for r in records if r['contested'] and not r['estimate']))
    return estimates


@test(timeout=180)
@on(TWO_NODE)
def too_many_touched_paths_overwrite_nothing(c):
    c.wait_primary(BOTH, 60, 2)
    shell(c, 1, 'mkdir app /run/bulk; echo old | tee both >app/conf; cd /run/bulk; '
          'seq 4500 | xargs touch; coterie apply . --to /mnt/bulk')
    c.script('partition', 1, 2)
    c.wait_primary(BOTH, 60, 1)
    empty_bulk = 'mkdir /run/empty; touch /run/empty/f; coterie apply /run/empty --to bulk --delete'
    shell(c, 2, 'echo loser | tee both note >app/note; ' + empty_bulk)
    shell(c, 1, 'mv app app.old; mkdir app; echo new | tee both >app/conf; ' + empty_bulk)
    for i in range(50):
        c.write(1, 'winner', str(i))
    c.script('heal')
    c.wait_primary(BOTH, 60, 2)
    eq({r['path']: r['estimate'] for r in conflicts(c, 2)}['/app/conf'], True)
    decide_contested(c, 2)
    c.coterie(2, 'conflicts', 'apply', '--all', check=False)  # other estimates may remain
    eq([c.read(1, p).strip() for p in ('app/conf', 'app.old/conf', 'both', 'note', 'app/note')],
       ['new', 'old', 'loser', 'loser', 'loser'])
    c.coterie(2, 'conflicts', 'drop', '--all')


@test(timeout=180)
@on(TWO_NODE)
def a_change_of_attributes_brings_no_old_content_back(c):
    c.wait_primary(BOTH, 60, 2)
    shell(c, 1, 'umask 022; echo old | tee touched mode moved private edited')
    c.script('partition', 1, 2)
    c.wait_primary(BOTH, 60, 1)
    shell(c, 2, 'touch touched; chmod 600 mode; mv moved away; mv away moved; '
          'echo loser | tee private edited')
    shell(c, 1, 'echo new | tee touched mode moved edited; chmod 600 private')
    for i in range(50):
        c.write(1, 'winner', str(i))
    c.script('heal')
    c.wait_primary(BOTH, 60, 2)
    eq(decide_contested(c, 2), ['/mode', '/moved', '/private', '/touched'])
    eq([c.read(1, p).strip() for p in ('touched', 'mode', 'moved', 'private', 'edited')],
       ['new', 'new', 'new', 'old', 'loser'])
    eq(conflicts(c, 2), [])


def spoil(c, content):
    path = file_of(c, 1)
    path.write_bytes(path.read_bytes().replace(content, b'?' + content[1:]))


def heal_from_stale_peer(c, harm):
    """Node 1 alone changes conf, is harmed, and heals. Returns that content and the records."""
    wait_whole(c, BOTH)
    c.coterie(1, 'conflicts', 'drop', '--all')
    old, new = os.urandom(8).hex(), os.urandom(8).hex()
    c.write(1, 'conf', old)
    stop(c, 2)
    c.wait_primary([1], 60, 1)
    c.coterie(1, 'sync', '--checkpoint')
    shell(c, 1, 'printf %s | coterie put conf; coterie sync' % new)
    harm(old.encode(), new.encode())
    for node in BOTH:
        start_ok(c, node, '--forgetful-wait=1ms')
    wait_reason(c, 1, 'lack writes that this node has acknowledged')
    c.coterie(1, 'cluster', 'force-quorum')
    wait_whole(c, BOTH)
    eq((c.coterie(1, 'conflicts', 'apply', '--all', check=False).returncode, c.read(2, 'conf')),
       (1, old))
    records = {r['path']: r['what'] for r in conflicts(c, 1)}
    wait_alarm(c, BOTH, len(records))
    return new, records


@test(timeout=180)
@on(TWO_NODE)
def a_healing_without_a_position_raises_the_alarm(c):
    def harm(*_):
        stop(c, 1)
        c.inside(1, 'python3', '-c', 'import sqlite3, sys; '
                 'sqlite3.connect(sys.argv[1]).executescript("DELETE FROM meta")', damage.DB)

    new, records = heal_from_stale_peer(c, harm)
    eq('estimate' in records['/conf'], True, records)
    c.coterie(1, 'conflicts', 'apply', '/conf')
    eq(c.read(2, 'conf'), new)


@test(timeout=180)
@on(TWO_NODE)
def so_does_a_change_whose_content_is_damaged(c):
    def harm(_, new):
        stop(c, 1)
        spoil(c, new)

    eq(heal_from_stale_peer(c, harm)[1], {'/conf': 'unreadable changes (incomplete)'})
    for command in ('show', '--content'), ('apply',):
        done = c.coterie(1, 'conflicts', *command, '/conf', check=False)
        eq((done.returncode, 'could not be read' in done.stderr), (1, True), done.stderr)


@test(timeout=180)
@on(TWO_NODE)
def so_does_a_change_that_cannot_be_replayed(c):
    def harm(old, _):
        kill(c, 1)
        spoil(c, old)

    eq(heal_from_stale_peer(c, harm)[1], {'/': 'unreadable changes (incomplete)'})
