"""The two shared checks of the history. Each compares a daemon with what was observed earlier."""
import collections
import os
import random
from pathlib import PurePosixPath

from observation import ABSENT, OTHER, Fact, File, position, position_text

WRONG_ANSWER = 'the history is wrong'
VANISHED = 'a version has vanished'
EARLIER_STATES = 2  # each costs a process
STARTS_ANEW = 'the history is damaged and starts anew'


def at(entry):
    return position(entry['position'])


# Check 1: `coterie show` gives what the file had then, or refuses.

def earlier_facts(probe, seen):
    """What the history says now about the contents that were replaced last."""
    replaced = [version for version in seen.history['versions']
                if 'content' in version['changed'] and 'path_hex' not in version]
    asked = [(position(v['before']), v['path']) for v in replaced[-EARLIER_STATES:]]
    if seen.tree is None:
        asked += [(at(v), v['path']) for v in seen.history['versions'][-1:] if 'path_hex' not in v]
    facts = [Fact(when, path, probe.show(path, when)) for when, path in asked]
    return [fact for fact in facts if fact.content]


def facts_of_tree(earlier, now):
    """Also that a path did not exist, if it does now."""
    if earlier.tree is None:
        return []
    facts = [Fact(earlier.at, path, earlier.tree.get(path, File(ABSENT)).content)
             for path in {*earlier.tree, *(now.tree or ())}]
    return [fact for fact in facts if fact.content != OTHER]


def choose_questions(facts, now):
    """Mostly contents that the tree no longer has, since only the history can know those. The
    choice depends on nothing but its input."""
    past, absent, present = [], [], []
    for fact in sorted(set(facts)):
        if now.tree and now.tree.get(fact.path, File(ABSENT)).content == fact.content:
            present.append(fact)
        else:
            (absent if fact.content == ABSENT else past).append(fact)
    random.Random(len(facts)).shuffle(older := past[:-2])
    return past[-2:] + older[:1] + (absent[-1:] or present[-1:])


def wrong_answers(probe, facts, counts):
    for fact in facts:
        answer = probe.show(fact.path, fact.at)
        counts['answers' if answer else 'refusals'] += 1
        if answer in (None, fact.content):
            continue
        yield (f'{WRONG_ANSWER}: show {fact.path!r} --at {position_text(fact.at)} gives '
               f'{answer}, but it had {fact.content}')


# Check 2: no version has vanished, except by a limit or with a recorded gap.

class Listing:
    """The result of `coterie history --json`."""

    def __init__(self, history):
        self.history = history
        self.versions, self.marks = collections.defaultdict(list), collections.defaultdict(list)
        for version in history['versions']:
            self.versions[version['path']].append(version)
        for mark in history['pruned'] + history.get('damaged', []):
            self.marks[mark['path']].append(at(mark))

    def has(self, version):
        """By itself, or as a step of a save that has gone on since."""
        return any(position(other['before']) < at(version) <= at(other)
                   or at(other) == at(version) for other in self.versions[version['path']])

    def records_loss_of(self, version):
        when, path = at(version), version['path']
        ends = self.marks[path] + [at(v) for v in self.versions[path] if v.get('after_pruned')]
        for directory in PurePosixPath(path).parents:  # a mark for many paths has the name "."
            ends += self.marks[os.path.join(directory, '.')]
        if 'damaged_until' in self.history:
            ends.append(at(self.history['damaged_until']))
        return any(when <= end for end in ends) or any(
            at(gap['from']) < when <= at(gap['to']) for gap in self.history['gaps']
            if 'from' in gap)

    def accounts_for(self, version):
        return self.has(version) or self.records_loss_of(version)

    def has_save_of(self, version, renames):
        """A checkpoint in the middle of a save keeps the temporary file's versions. If it has
        failed, a replay makes them one save of the file that the rename has replaced."""
        rename = next((v for v in renames if v['path'] == version['path'] and at(v) >= at(version)),
                      None)
        return rename is not None and not self.has(rename) and any(
            at(save) == at(rename) and save['change'] == 'replaced'
            for save in self.history['versions'])


def may_begin_later(probe, earlier, now):
    """Whether a limit, or damage that the daemon has reported, explains a later beginning."""
    return (any(earlier.limits.values()) or any(now.limits.values())
            or any(seen.status['counters']['history_pruned_by_size'] for seen in (earlier, now))
            or probe.ask('get', 'history_forget')[0]['value']
            or STARTS_ANEW in probe.log())


def is_in_tree(version, earlier, now):
    """True only if the tree certainly still has the change."""
    if earlier.tree is None or now.tree is None:
        return False
    file = earlier.tree.get(version['path'])
    wrote = version['change'] == 'created' or 'content' in version['changed']
    return wrote and file and file.content != OTHER and file == now.tree.get(version['path'])


def temporary_versions(listing, earlier, now):
    """When a new file is renamed over another, its versions become a save of that other one. So
    these are the last versions of a file that has gone, in a directory with later changes."""
    changed = collections.defaultdict(set)
    for version in now.history['versions']:
        if at(version) > at(earlier.history):
            changed[os.path.dirname(version['path'])].add(version['path'])
    found, settled = [], set()
    for version in reversed(earlier.history['versions']):
        path = version['path']
        if (path not in settled and changed[os.path.dirname(path)] - {path}
                and not listing.has(version) and not is_in_tree(version, earlier, now)):
            found.append(version)
            if version['change'] != 'created':
                continue
        settled.add(path)
    return found


def vanished_versions(probe, earlier, now):
    """A power cut may take the newest changes together with their versions. So versions at the
    end are missed only if the tree still has one of their changes, or a later one."""
    listing, begin = Listing(now.history), at(now.history['begin'])
    versions = earlier.history['versions']
    renames = [version for version in versions if version['change'] == 'renamed to']
    missing = [version for version in versions
               if not listing.accounts_for(version) and not listing.has_save_of(version, renames)]
    cut_off = [version for version in missing if at(version) <= begin]
    missing = [version for version in missing if at(version) > begin]
    if cut_off and may_begin_later(probe, earlier, now):
        cut_off = []
    kept = max([begin] + [at(version) for version in versions
                          if listing.has(version) or is_in_tree(version, earlier, now)])
    temporary = temporary_versions(listing, earlier, now)
    vanished = [version for version in missing if at(version) <= kept and version not in temporary]
    return cut_off + vanished


def versions_text(history, path):
    return ', '.join(f'{v["before"]}..{v["position"]} {v["change"]}'
                     for v in history['versions'] if v['path'] == path)[-400:] or 'none'


def vanished_text(vanished, earlier, now):
    last, begin = vanished[-1], now.history['begin']
    what = f'{last["path"]!r} at {last["position"]}, and {len(vanished) - 1} more'
    if at(last) <= at(begin):
        mode = now.status['mode']
        return f'{VANISHED} with the whole history, in {mode} mode, at {begin["position"]}: {what}'
    had, has = (versions_text(seen.history, last['path']) for seen in (earlier, now))
    return f'{VANISHED}: {what}; the path had {had}; now it has {has}'
