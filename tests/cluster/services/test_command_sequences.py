"""The commands for services in a seeded order, on three real nodes. After each, three rules hold:

1. A node runs the last good state of the tree, or says how it differs.
2. Nobody's work disappears quietly.
3. A failure names its real cause.

Each content is used once. The service refuses one with SICK at its reload, and otherwise copies
what it has loaded to LOADED. A broken variant is a line of shell before that. FATAL ends the
service, and no reload revives it. The seed decides whether it has `check` and `health`.
"""
import json
import os
import random
import shutil
from pathlib import Path

from adopting import LOCAL, Machines
from harness import eq, group_options, test, volume
from rollout import ALL

group_options(__name__, seconds=100, labels=['asan-nightly'],
              long=['the_rules_hold_in_any_order', 'the_blame_is_right_with_any_commands'])

LOADED, ENDED, KEY = '/run/loaded', '/run/ended', 'node.key'
NAMES = ('conf', 'a', 'sites/b')
DEFINITION = (f'path = /mnt/app\nexclude = {KEY}\nsettle = 50ms\nreload = %s; '
              f'! grep -rh FATAL {LOCAL} || touch {ENDED}; test ! -e {ENDED} && '
              f'! grep -rh SICK {LOCAL} && rm -rf {LOADED} && cp -a {LOCAL} {LOADED}\n')
ACTIONS = ('change', 'change', 'break_tree', 'overwrite', 'edit', 'publish', 'publish',
           'publish_and_correct', 'discard', 'undo', 'undo', 'adopt', 'purge', 'reinstall',
           'leave_or_return', 'leave_or_return', 'break_node', 'end_service')


class Violation(AssertionError):
    """Its arguments are the rule's number, and the evidence."""


def require(rule, holds, *evidence):
    if not holds:
        raise Violation(rule, *evidence)


def files_in(root):
    return {str(p.relative_to(root)): p.read_text() for p in root.rglob('*') if p.is_file()}


def differing(a, b):
    return {name for name in {*a, *b} - {KEY} if a.get(name) != b.get(name)}


def sick(files):
    return {name: text for name, text in files.items() if 'SICK' in text}


class Sequence:
    def __init__(self, m, seed, variant):
        self.m, self.c, self.rng, self.variant = m, m.c, random.Random(seed), variant
        self.health = f'health = test ! -e {ENDED}\n' if seed & 2 else ''
        self.check_line = f'check = test -d {LOCAL}\n' if seed & 1 else ''
        self.count, self.absent, self.can_undo, self.good = 0, None, False, {}
        self.by_hand = {n: {} for n in ALL}  # name -> what was last put there, or None
        self.work = {n: set() for n in ALL}  # the contents that must stay in place or be saved
        for n in ALL:
            self.install_package(n)
        m.adopt('--all --yes')
        self.check()

    def path(self, n, path=LOCAL):
        return Path(f'/proc/{self.c.init_pid(n)}/root{path}')

    def present(self):
        return [n for n in ALL if n != self.absent]

    def tree(self):
        self.c.wait_equal(self.present())
        return files_in(self.m.shared)

    def text(self, word):
        self.count += 1
        return f'{word}-{self.count}.'

    def coterie(self, n, words, status=0, answer=''):
        """As a job of its own, which is what `undo` takes back."""
        return self.m.on(n, f'setsid -w coterie {words}', status, answer)

    def wait(self, *options):
        done = self.m.coterie(1, 'service', 'wait', 'app', *options, check=False)
        return done.returncode, done.stdout + done.stderr

    def write(self, n, name, text):
        path = self.path(n) / name
        if path.exists():
            self.work[n].discard(path.read_text())
            path.unlink()
        if text:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            self.work[n].add(text)
        self.by_hand[n][name] = text

    def install_package(self, n):
        shutil.rmtree(self.path(n), ignore_errors=True)
        self.by_hand[n] = {}
        for name, text in ('conf', 'stock'), ('sites/b', 'welcome'), ('fixed', 'x'):
            self.write(n, name, text)
        self.work[n] = set()
        self.write(n, KEY, f'key {n}')
        self.m.define(n, 'app', DEFINITION % self.variant + self.health + self.check_line)

    def put(self, n, name, text):
        self.coterie(n, f'put /mnt/app/{name}', answer=text)
        self.can_undo = True

    def repair(self):
        for name in sorted(sick(self.tree())):
            self.put(1, name, self.text('repaired'))
            self.check()

    # --- The actions. Each gets a present node and a name. Node 1 keeps its history.

    def change(self, n, name):
        self.put(n, min(sick(self.tree()), default=name), self.text('tree'))

    def break_tree(self, n, name):
        self.put(n, name, self.text('SICK'))

    def edit(self, n, name):
        self.write(n, name, self.rng.choice((self.text('local'), None)))

    def overwrite(self, n, name):
        self.repair()
        text = self.text('local')
        self.write(n, name, text)
        self.put(1, name, self.text('tree'))
        self.check()
        replaced = json.loads(self.coterie(n, 'service diff app --json')).get('replaced', [])
        require(2, text in [Path(x['detail']).read_text() for x in replaced], n, name, replaced)

    def publish(self, n, name, word='local'):
        text, before = self.text(word), self.tree()
        self.write(n, name, text)
        said = self.coterie(n, 'service publish app --new', None)
        if self.tree().get(name) == text:
            self.can_undo = True
        else:
            require(2, sick(before) and 'tree too' in said and self.tree() == before, said)

    def publish_and_correct(self, n, name):
        self.repair()
        self.publish(n, name, 'SICK')
        self.check()
        self.publish(n, name)
        require(2, not sick(self.tree()), 'the correction was refused')

    def discard(self, n, _):
        self.repair()
        self.write(n, 'fixed', self.text('local'))
        self.m.on(n, f'cp {LOCAL}/fixed {LOADED}; DISCARDING=1 coterie service discard app')
        now = files_in(self.path(n))
        require(1, now == files_in(self.path(n, LOADED)) and self.good.items() <= now.items(), now)

    def undo(self, n, name):
        if not self.can_undo:
            self.publish(n, name)
            self.check()
        if self.can_undo:
            self.coterie(1, 'undo /mnt/app --yes --user root')
        self.can_undo = False

    def adopt(self, n, _):
        self.write(n, 'sites/extra', self.text('local'))
        held, option = sick(self.tree()), self.rng.choice(('', '--delete', '--delete'))
        said = self.coterie(n, f'service adopt app {LOCAL} --yes {option}', 1 if held else 0)
        require(1, 'sites/extra' in said or 'sites/extra' in self.tree(), said)
        require(1, held or not option or set(files_in(self.path(n))) <= {*self.good, KEY}, said)

    def adopt_anew(self, n, name):
        self.install_package(n)
        self.adopt(n, name)
        require(1, self.good.items() <= files_in(self.path(n)).items(), n, 'no first installation')

    def purge(self, n, name):
        self.repair()
        self.m.on(n, 'systemctl stop; rm $COTERIE_SERVICES_DIR/app.conf; coterie service run')
        self.adopt_anew(n, name)

    def reinstall(self, _, name):
        self.repair()
        if not self.absent:
            self.leave()
        n = self.absent
        self.m.on(n, 'rm -r $COTERIE_SERVICES_DIR/.state /var/lib/coterie/tree.db*')
        self.come_back()
        self.adopt_anew(n, name)

    def leave(self):
        self.absent = self.rng.choice((2, 3))
        self.m.on(self.absent, 'systemctl stop; coterie stop')
        self.c.wait_primary(self.present(), 60, synced=2)

    def come_back(self):
        self.c.script('start', self.absent, 'daemon')
        self.c.wait_primary(ALL, 60, synced=3)
        self.absent = None

    def leave_or_return(self, *_):
        n = self.absent
        if not n:
            self.leave()
            return
        self.come_back()
        self.m.on(n, 'systemctl restart')

    def break_node(self, n, name):
        self.repair()
        text = self.text('SICK')
        self.write(n, 'fixed', text)
        self.change(1, name)
        status, said = self.wait()
        require(3, status == 1 and text in said and f'{LOCAL}/fixed' in said, said)
        held = 'the rollout failed' in said  # without `health`, the service may have ended
        require(3, not (held and self.health), said)
        for other in set(self.present()) - {n}:
            has_it = files_in(self.path(other, LOADED)).get(name) == self.tree()[name]
            require(3, has_it != held, said)
        self.c.wait(lambda: 'in progress' not in self.coterie(n, 'service discard app', None), 120,
                    'a pause between the retries')
        if held:
            self.change(1, name)
        self.c.wait(lambda: self.wait()[0] == 0, 120, 'the repaired node')

    def end_service(self, n, name):
        self.repair()
        for each in self.present():
            self.write(each, 'conf.dpkg-dist', self.text('local'))
        self.put(n, name, self.text('FATAL'))
        status, said = self.wait()
        ended = [each for each in ALL if self.path(each, ENDED).exists()]
        require(3, status == 1 and 'FATAL' in said and len(ended) == 1, ended, said)
        self.path(ended[0], ENDED).unlink()
        self.change(n, name)
        self.can_undo = False  # that would rightly end the service again

    # --- The rules

    def is_at_rest(self):
        """`wait` reports a failure without waiting for a node that catches up."""
        try:
            for n in self.present():
                self.check_node(n, None)
        except (Violation, FileNotFoundError):
            return False
        app, = json.loads(self.m.coterie(1, 'service', 'status', '--json').stdout)
        resting = [x for x in app['nodes'] if x['phase'] in ('current', 'held', 'failed')]
        return len(resting) == len(self.present())

    def check(self):
        tree = self.tree()
        status, said = self.wait()
        if sick(tree):
            require(3, status == 1 and any(text in said for text in sick(tree).values()), said)
            self.c.wait(self.is_at_rest, 120, 'the last good state on all nodes')
        else:
            require(3, status == 0, said)
            self.good = tree
        require(2, KEY not in tree, tree)
        differences = [self.check_node(n, None if status else said) for n in self.present()]
        if status == 0 and (self.absent or any(differences)):
            require(1, self.wait('--exact')[0] == 1, differences)

    def check_node(self, n, said):
        now, loaded = files_in(self.path(n)), files_in(self.path(n, LOADED))
        names = differing(now, self.good)
        for name in names | differing(now, loaded):
            require(1, (name, now.get(name)) in self.by_hand[n].items(), n, name, now, loaded)
        shown = self.coterie(n, 'service diff app') if names else ''
        for name in names:
            require(1, all(f'{LOCAL}/{name}' in x for x in (shown, said or shown)), name, said)
        kept = set(now.values())
        for saved in self.m.dir.glob(f'{n}/.state/*/app/saved'):
            kept.update(files_in(saved).values())
        require(2, self.work[n] <= kept and now.get(KEY) == f'key {n}', n, self.work[n] - kept)
        return names


def play(c, seed, actions, variant=':'):
    with Machines(c) as m:
        m.on(1, 'rm -rf /mnt/app')
        s, done = Sequence(m, seed, variant), []
        try:
            for action in s.rng.sample(actions, len(actions)):
                done.append((action, s.rng.choice(s.present()), s.rng.choice(NAMES)))
                getattr(s, action)(*done[-1][1:])
                s.check()
        except AssertionError:
            c.notes.append(f'seed {seed}: {done}')
            raise
        finally:
            if s.absent:
                s.come_back()


@test(timeout=1800)
def the_rules_hold_in_any_order(c):
    first = int(os.environ.get('COTERIE_SEED', 1))
    for seed in range(first, first + volume(1, 3, soak=8)):
        play(c, seed, ACTIONS)


@test(timeout=600)
def the_blame_is_right_with_any_commands(c):
    for seed in (2, 3, 4)[:volume(1, 3)]:
        play(c, seed, ['end_service', 'break_node'])


@test(timeout=600)
def each_rule_catches_its_broken_variant(c):
    for rule, action, variant in (
            (1, 'discard', 'test -z "$DISCARDING" || exit 0'),  # does not load
            (2, 'undo', 'rm -rf $COTERIE_SERVICES_DIR/.state/*/app/saved'),  # saves nothing
            (3, 'break_node', 'exec >/dev/null')):  # hides the cause
        caught = None
        try:
            play(c, 1, [action], variant)
        except Violation as violation:
            caught = violation.args[0]
        eq(caught, rule, variant)
        c.notes.clear()
