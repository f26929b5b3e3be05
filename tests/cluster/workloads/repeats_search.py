"""Searches for one order of the steps in a directory that explains their results.

Each node has one client there, so a state of the search is how far each client has come, and the
tree. The search is depth-first, and visits no state twice. The order must respect this:

- Each client's steps keep their order: a node never goes back in time.
- An operation comes after every step that had ended when it began.
- A read comes after the operations that its node had to show by then. It can come before others
  that had returned, so a node that is behind reads an old tree.
- A check of permissions is a read. If it admits a change, being behind is no excuse.
- A read may show an operation of another node that is still under way.
- An operation with an unknown outcome happens at any time before its client's next one, or never.
- Once a node has made a change that is lost or unknown, it may show a history that nobody keeps.
  Its reads prove nothing until it has joined a later epoch, or an operation of it has stayed.
"""
import collections

from repeats_model import (CHANGES, GIVE_HANDLE, IN_PLACE, LOST, REFUSED, UNKNOWN, USE_HANDLE,
                           Handle, effects, is_torn, links, listing, tree_of)

BUDGET = 1_000_000  # states

# at: the index of its next step. unknown: (step, handle) of operations that may still happen.
# doubt: the epoch in which it made a change that may be lost, or None.
Client = collections.namedtuple('Client', 'at handle unknown doubt', defaults=(0, None, (), None))


class Unexplained(AssertionError):
    """No order explains the steps."""


class Undecided(AssertionError):
    """The budget ran out. That is no pass."""


def must_show(read, operation):
    return read.begun > operation.shown_at and (read.admits or read.epoch >= operation.shown_epoch)


def is_disturbed(operation):
    """A node that was cut off may have applied it, at another place than the others."""
    return operation.outcome == UNKNOWN or operation.may_be_lost or not operation.epoch


def is_excused(read, client):
    in_doubt = client.doubt is not None and read.epoch <= client.doubt
    return read.what != 'unexpected' and (in_doubt or read.may_go_back)


def followed_by(line, users):
    """The steps after which a client passes its handle to one of `users`."""
    needed = False
    for step in reversed(line):
        if needed:
            yield step
        needed = step.what in users or (needed and step.what not in GIVE_HANDLE)


def renumbered(state):
    """Gives each inode the number of its first name, so that states which differ only in who made
    the inodes are equal."""
    tree, clients = state
    numbers = {e.inode: i for e, i in zip(tree, links(tree)) if e}

    def follow(handle):
        if handle and handle.inode in numbers:
            return Handle(numbers[handle.inode], handle.emptied)
        return LOST if handle == LOST else None

    return (tuple(e and e._replace(inode=numbers[e.inode]) for e in tree),
            tuple(Client(c.at, follow(c.handle), tuple((s, follow(h)) for s, h in c.unknown),
                         c.doubt) for c in clients))


class Search:
    def __init__(self, steps, final):
        self.steps, self.final = steps, final
        kept = [s for s in steps if s.outcome != REFUSED and s.what != 'fsync']
        self.lines = [[s for s in kept if s.node == n] for n in sorted({s.node for s in kept})]
        self.windows = {s: self.window(s) for s in kept if s.what in CHANGES}
        self.required = {s: self.requires(s) for s in kept}
        self.needs_handle = {s for line in self.lines for s in followed_by(line, USE_HANDLE)}
        self.changes_follow = {s for line in self.lines
                               for s in followed_by(line, CHANGES.keys() & USE_HANDLE)}

    def window(self, operation):
        """For each client, the least and the most steps that it has taken before the operation."""
        return [(0, len(line)) if line[0].node == operation.node else
                (max((i + 1 for i, s in enumerate(line) if s.ended < operation.begun), default=0),
                 next((i for i, s in enumerate(line) if must_show(s, operation)), len(line)))
                for line in self.lines]

    def requires(self, read):
        """For each client, how many steps it takes to pass all that the read may have to show."""
        return [max((i + 1 for i, s in enumerate(line)
                     if s.node != read.node and must_show(read, s)), default=0)
                for line in self.lines]

    def is_due(self, operation, clients):
        return all(low <= c.at <= high for c, (low, high) in zip(clients, self.windows[operation]))

    def under_way(self, read, tree, clients):
        """The trees after one more operation of another node, whose place was not certain yet."""
        for line, client in zip(self.lines, clients):
            coming = [(s, client.handle) for s in line[client.at:client.at + 1]]
            for step, handle in (*client.unknown, *coming):
                if (step.node != read.node and step.what in CHANGES and step.begun < read.ended
                        and (step.ended > read.begun or is_disturbed(step))):
                    yield from (e.tree for e in effects(step, tree, handle) if e.ordered)

    def read(self, step, tree, clients, client):
        """The handles that the client can have after a read."""
        if is_excused(step, client):
            if step.what not in GIVE_HANDLE or step not in self.changes_follow:
                return [client.handle]
            return [*(Handle(e.inode) for e in tree if e), None if step.may_go_back else LOST]
        handles = [e.handle for e in effects(step, tree, client.handle) if not e.ordered]
        if handles or step.what in CHANGES or step.what == 'equals':
            return handles
        for later in self.under_way(step, tree, clients):
            if any(effects(step, later, client.handle)):
                return [LOST if step.what == 'find' else client.handle]
            if any(is_torn(step, client.handle, *pair) for pair in ((tree, later), (later, tree))):
                return [client.handle]
        if is_torn(step, client.handle, tree) and self.may_skip_versions(step):
            return [client.handle]
        return []

    def may_skip_versions(self, read):
        """Whether its node can have got a late change in place during the read, or several."""
        arriving = [s for s in self.windows if s.what in IN_PLACE and s.node != read.node
                    and not s.may_be_skipped and s.begun < read.ended and not must_show(read, s)]
        return len(arriving) > 1 or any(s.ended < read.begun for s in arriving)

    def take(self, step, tree, clients, client):
        """Yields the tree and the client after its next step, the likeliest first."""
        client = client._replace(at=client.at + 1)
        if client.doubt is not None and step.epoch > client.doubt:
            client = client._replace(doubt=None)
        if step.outcome == UNKNOWN:
            yield tree, client._replace(unknown=(*client.unknown, (step, client.handle)),
                                        doubt=step.after)
            return
        if step.may_be_skipped:
            yield tree, client
        if step.what in CHANGES and self.is_due(step, clients):
            for effect in effects(step, tree, client.handle):
                if effect.ordered:
                    yield effect.tree, Client(client.at, effect.handle)
        if step.what not in CHANGES or step.what == 'open':
            for handle in self.read(step, tree, clients, client):
                yield tree, client._replace(handle=handle)
        elif any(not e.ordered for e in effects(step, tree, client.handle)):
            yield tree, client
        if step.may_be_lost:
            handle = LOST if step.what in GIVE_HANDLE else client.handle
            yield tree, client._replace(handle=handle, doubt=step.after)

    def settle(self, tree, clients, client):
        """Yields the same after one of its unknown operations. Earlier ones then never happen."""
        for i, (step, handle) in enumerate(client.unknown):
            if self.is_due(step, clients):
                for effect in effects(step, tree, handle):
                    if effect.ordered:
                        yield effect.tree, client._replace(unknown=client.unknown[i + 1:])

    def moves(self, k, tree, clients):
        step = self.lines[k][clients[k].at]
        for new, client in self.take(step, tree, clients, clients[k]):
            if step not in self.needs_handle:
                client = client._replace(handle=None)
            yield new, (*clients[:k], client, *clients[k + 1:])

    def is_harmless(self, step, clients, client):
        """If this step is possible now, no order is lost by taking it first."""
        if step.what in CHANGES and step.outcome != UNKNOWN:
            return False
        matters = self.changes_follow if is_excused(step, client) else self.needs_handle
        if step.what == 'find' and step in matters:
            return False  # later, it may find another inode
        return self.misses_nothing(step, clients)

    def misses_nothing(self, step, clients):
        return all(c.at >= least for c, least in zip(clients, self.required[step]))

    def urgency(self, step, clients):
        """Reads are tried first: a node that is behind reads trees that the others have left."""
        return (step.what in CHANGES or not self.misses_nothing(step, clients), step.ended)

    def successors(self, state):
        tree, clients = state
        coming = {k: line[clients[k].at] for k, line in enumerate(self.lines)
                  if clients[k].at < len(line)}
        for k, step in coming.items():
            if (self.is_harmless(step, clients, clients[k])
                    and (move := next(self.moves(k, *state), None))):
                yield move
                return
        for k in sorted(coming, key=lambda k: self.urgency(coming[k], clients)):
            yield from self.moves(k, tree, clients)
        for k in range(len(clients)):
            for new, client in self.settle(tree, clients, clients[k]):
                yield new, (*clients[:k], client, *clients[k + 1:])

    def is_goal(self, state):
        tree, clients = state
        return (all(c.at == len(line) for c, line in zip(clients, self.lines))
                and any(effects(self.final, tree, None)))

    def is_dead(self, clients):
        """A client has read past an operation that another one cannot avoid."""
        for line, client in zip(self.lines, clients):
            step = line[client.at] if client.at < len(line) else None
            if (step and step.what in ('make', 'remove', 'link', 'put', 'apply')
                    and not step.may_be_lost and not step.may_be_skipped
                    and any(c.at > high for c, (_, high) in zip(clients, self.windows[step]))):
                return True
        return False

    def run(self, tree, budget):
        start = (tree, (Client(),) * len(self.lines))
        seen, stack, furthest, depth = set(), [iter([start])], start, 0
        while stack:
            state = next(stack[-1], None)
            if state is None:
                stack.pop()
                continue
            if state in seen or self.is_dead(state[1]):
                continue
            seen.add(state)
            if self.is_goal(state):
                return len(seen)
            if (taken := sum(c.at for c in state[1])) > depth:
                furthest, depth = state, taken
            if len(seen) >= budget:
                raise Undecided(f'no answer after {budget} states\n' + self.describe(furthest))
            stack.append(map(renumbered, self.successors(state)))
        raise Unexplained('no order explains the calls\n' + self.describe(furthest))

    def describe(self, state):
        """The steps around the furthest point that the search has reached."""
        tree, clients = state
        stuck = [line[c.at] for c, line in zip(clients, self.lines) if c.at < len(line)]
        steps = sorted([*self.steps, self.final], key=lambda s: s.begun)
        stuck = stuck or [self.final]
        first = min(map(steps.index, stuck))
        return '\n'.join([f'the longest order leads to {listing(tree)}, and not past the marks:',
                          *(('> ' if s in stuck else '  ') + str(s) for i, s in enumerate(steps)
                            if first - 40 <= i <= first + 25 or s in stuck)])


def explain(start, steps, final, budget=BUDGET):
    """`start` is a listing. Returns the number of states, or raises Unexplained or Undecided."""
    return Search(steps, final).run(tree_of(start), budget)
