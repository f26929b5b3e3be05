"""Both sides of a split change the same directories. Applying the conflict records restores the
loser's changes and undoes nothing that only the winner changed."""
from cluster import TWO_NODE, on
from damage import apply_contested
from harness import eq, test

TOKEN_MS = 1000
BEFORE = ('mkdir d next; for f in f h d/f; do echo old >$f; done; echo next >next/f; ln h h2; '
          'ln next/f link')
# The winner's commands, the loser's commands, and what must hold afterwards.
CASES = [
    ('mv d prev; mv next d', 'touch d/new', 'grep next d/f; test -e d/new -a -e prev/f'),
    ('mv d e; echo W >e/f', 'touch d/new x', 'grep W e/f; test -e d/new -a ! -e d/f'),
    ('chmod 700 d', 'touch d/new d', 'test $(stat -c %a d) = 700 -a -e d/new'),
    ('touch d/new', 'chmod 700 d; touch d/x', 'test $(stat -c %a d) = 700 -a -e d/new'),
    ('echo W >h', 'rm h2', 'grep W h; test ! -e h2'),
    ('ln f g', 'echo L >f; touch x', 'grep L f; test -e g'),
    ('sed -i s/old/W/ f', 'rm f', 'test ! -e f'),
    ('mv f d/moved', 'rm -r d; mkdir d', 'test -e d/moved -a ! -e d/f'),
    ('true', 'cp -p h t; mv t h', 'test ! h -ef h2'),
    ('true', 'ln d/f g; ln f d/g', 'test g -ef d/f -a d/g -ef f'),
    ('true', 'mv next moved', 'test moved/f -ef link'),
    ('rm f', 'sed -i s/old/L/ f', 'grep L f'),
    ('mv f g', 'echo L >f', 'grep L f; grep old g'),
]


def run(c, node, scripts):
    for i, script in enumerate(scripts):
        c.inside(node, 'sh', '-ec', 'mkdir -p /mnt/%d; cd /mnt/%d; %s' % (i, i, script))


@test(timeout=120)
@on(TWO_NODE)
def apply_keeps_what_only_the_winner_changed(c):
    winner, loser, wanted = zip(*CASES)
    c.wait_primary([1, 2], 60, 2)
    run(c, 1, [BEFORE] * len(CASES))
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 60, 1)
    run(c, 1, winner)
    run(c, 2, loser)
    while c.status(1)['sequence'] <= c.status(2)['sequence']:  # more operations win
        c.write(1, 'filler', str(c.status(1)['sequence']))
    c.script('heal')
    c.wait_primary([1, 2], 60, 2)
    # Inode numbers repeat on both sides, so a new file can look like the new name of a removed one.
    c.coterie(2, 'conflicts', 'apply', '/0', '/1', '/2')
    eq(apply_contested(c, 2), ['/11/f', '/12/f', '/3/d', '/4/h2', '/5/f', '/6/f'])
    c.coterie(2, 'conflicts', 'apply', '--all')
    run(c, 1, wanted)
