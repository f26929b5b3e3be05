"""Both sides of a split move or remove a file with a unique name, such as a guest's."""
import json

from cluster import TWO_NODE, on
from harness import eq, group_options, test

group_options(__name__, seconds=60)

TOKEN_MS = 1000
FLOOD = 4200  # more than the names that a lineage remembers
TOOLS = 'save() { echo $2 >$1.tmp; mv $1.tmp $1; }; '
# The winner's commands, the loser's commands, and the paths that then need a decision.
# Each guest begins on host a.
CASES = {
    1: ('rm a/1', 'mv a/1 b; save b/1 loser', ['b/1']),
    2: ('mv a/2 c; rm c/2', 'mv a/2 b; save b/2 loser', ['b/2']),
    3: ('mv a/3 b', 'rm a/3', ['b/3']),
    4: ('mkdir new; mv a/4 new; save new/4 winner', 'mv a/4 b; rm b/4', ['new/4']),
    5: ('rm a/5', 'rm a/5', []),
    6: ('mv a/6 b', 'true', []),
    7: ('true', 'mv a/7 b; save b/7 loser', []),
    8: ('mv a/8 b; save b/18 winner', 'save b/28 loser', []),
}


def run(c, node, top, scripts):
    c.inside(node, 'sh', '-ec', f'{TOOLS}mkdir -p /mnt/{top}; cd /mnt/{top}; ' + '; '.join(scripts))


def diverge(c, top, before, winner, loser):
    c.wait_primary([1, 2], 60, 2)
    c.coterie(1, 'rule', 'add', top, 'unique', f'/{top}/*/<number>')
    run(c, 1, top, ['mkdir a b c', *before, *(f'save a/{guest} old' for guest in CASES)])
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 60, 1)
    run(c, 1, top, winner)
    run(c, 2, top, loser)
    while c.status(1)['sequence'] <= c.status(2)['sequence']:  # more operations win
        c.write(1, 'filler', str(c.status(1)['sequence']))
    c.script('heal')
    c.wait_primary([1, 2], 60, 2)


def guests(c, top):
    return sorted(str(path.relative_to(c.mnt(1) / top)) for path in (c.mnt(1) / top).glob('?*/*'))


def decide_by_name(c, top, before=(), afterwards=()):
    winner, loser, undecided = zip(*CASES.values())
    diverge(c, top, before, [*winner, *afterwards], loser)
    undecided = sorted(f'/{top}/{path}' for paths in undecided for path in paths)
    records = json.loads(c.coterie(2, 'conflicts', '--json').stdout)
    surviving = guests(c, top)
    done = c.coterie(2, 'conflicts', 'apply', '--all', check=False)
    eq((sorted(r['path'] for r in records if r['contested']), done.returncode, guests(c, top)),
       (undecided, 1, surviving), done.stderr)
    c.coterie(2, 'conflicts', 'drop', f'/{top}/b/1', f'/{top}/b/3')
    c.coterie(2, 'conflicts', 'apply', f'/{top}/b/2', f'/{top}/new/4')
    c.coterie(2, 'conflicts', 'apply', '--all')
    eq(guests(c, top), ['b/18', 'b/2', 'b/28', 'b/3', 'b/6', 'b/7', 'b/8'])


@test(timeout=120)
@on(TWO_NODE)
def a_removal_and_a_move_need_a_decision(c):
    decide_by_name(c, 'few')


@test(timeout=240)
@on(TWO_NODE)
def they_do_so_after_many_other_changes(c):
    apply = f'{c.bin}/coterie apply /run/flood --to /mnt/flood --delete --yes'
    decide_by_name(c, 'many', [f'mkdir /run/flood; (cd /run/flood; touch $(seq {FLOOD}))', apply],
                   ['rm /run/flood/*; touch /run/flood/last', apply])


@test(timeout=120)
@on(TWO_NODE)
def a_move_does_not_bring_back_what_was_removed_since(c):
    diverge(c, 'since', [], ['true'], ['mv a/1 a/2 b', 'save b/1 loser', 'save b/2 loser'])
    run(c, 1, 'since', ['rm a/1'])
    listed = c.coterie(2, 'conflicts').stdout
    done = c.coterie(2, 'conflicts', 'apply', '--all', check=False)
    eq([path for path in guests(c, 'since') if path[0] == 'b'], ['b/2'])
    eq((done.returncode, listed.count('changed since')), (1, 1), listed + done.stderr)
    c.coterie(2, 'conflicts', 'apply', '/since/b/1')
    eq(c.read(1, 'since/b/1'), 'loser\n')
