"""Messages that the daemon logs, or refuses to start with, as they stand in src; and what docs/reference/messages.md says of them."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Whose text is shown to people, and in which files. `fail` and `snprintf` have other uses elsewhere.
SPEAKERS = ((r'log_(?:error|warning|notice|info|debug)', '**/*.c'), (r'fault_set', 'daemon/**/*.c'), (r'fail', 'fuse/mount.c'),
            (r'repl_log|repl_fail|repl_move|repl_move_text|minority', 'repl/**/*.c'), (r'snprintf\((?:ret_reason|x->out->reason)', 'store/**/*.c'))
REMEDIES = ('check', 'chmod', 'choose', 'create', 'detach', 'finish', 'fix', 'free', 'install', 'load', 'name', 'raise', 'remove', 'replace',
            'restart', 'resume', 'run', 'start', 'stop', 'synchronize', 'try', 'upgrade', 'use', 'write')
LITERAL = re.compile(r'"((?:[^"\\]|\\.)*)"')
ANY = re.compile(r'%[-+ #0]*(?:\d+|\*)?(?:\.(?:\d+|\*))?(?:hh|h|ll|l|z|j|t)?[diouxXcsfgeEG]')


def arguments(text, at):
    """From behind an opening parenthesis to its end."""
    depth, i = 1, at
    while depth:
        if text[i] == '"':
            i = LITERAL.match(text, i).end()
            continue
        depth += {'(': 1, ')': -1}.get(text[i], 0)
        i += 1
    return text[at:i - 1]


def literals(text):
    """Strings, put together where they stand side by side, with ... where something is filled in."""
    text = re.sub(r'("(?:[^"\\]|\\.)*")|/\*.*?\*/', lambda m: m.group(1) or '', text, flags=re.S)  # comments out, strings kept
    text = re.sub(r'"\s*PRI([a-z])\w*', r'\1"', text)
    for match in re.finditer(r'(?:"(?:[^"\\]|\\.)*"\s*)+', text):
        whole = ''.join(LITERAL.findall(match.group()))
        yield re.sub(r'(\.\.\.)+', '...', ANY.sub('...', whole.replace('\\"', '"').replace('\\n', ' ').replace('%%', '%')))


def in_source():
    """{message: file} of what has words of its own; a message that is all filled in has its words elsewhere."""
    found = {}
    for speaker, files in SPEAKERS:
        opening = speaker if '\\(' in speaker else speaker + r')\('
        for path in sorted((ROOT / 'src').glob(files)):
            text = path.read_text()
            for match in re.finditer(r'(?<![\w.>])(?:' + opening + ('' if opening.endswith(r'\(') else ')'), text):
                for message in literals(arguments(text, match.end())):
                    if ' ' in message and re.search(r'[a-z]{3}', message):
                        found[message] = str(path.relative_to(ROOT))
    return found


def all_strings():
    """Whatever stands in src: what a document shows must be among them."""
    found = set()
    for path in (ROOT / 'src').rglob('*.[ch]'):
        found.update(literals(path.read_text()))
    return found


def documented():
    """What stands in the first column of the tables of docs/reference/messages.md."""
    found = []
    for line in (ROOT / 'docs/reference/messages.md').read_text().splitlines():
        if line.startswith('| `'):
            found += re.findall(r'`((?:[^`]|`[\w .-]+`(?! \|))+?)`(?=, `| \|)', line.split(' | ')[0][2:] + ' |')
    return found


def has_remedy(message):
    """It goes on to say what to do, so it needs no entry."""
    return bool(re.search(r'[;:(] ?(then )?(%s) ' % '|'.join(REMEDIES), message))


def appears(entry, strings):
    """Words of the system may be put together elsewhere: here ... is anything."""
    pattern = re.compile('.*'.join(re.escape(part) for part in entry.split('...')), re.S)
    return any(pattern.fullmatch(s) for s in strings)


if __name__ == '__main__':
    for message, file in sorted(in_source().items(), key=lambda x: (x[1], x[0])):
        print(file, '|', message)
