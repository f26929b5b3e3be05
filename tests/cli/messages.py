"""The strings in src, and the messages that docs/reference/messages.md quotes."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LITERAL = re.compile(r'"((?:[^"\\]|\\.)*)"')
ANY = re.compile(r'%[-+ #0]*(?:\d+|\*)?(?:\.(?:\d+|\*))?(?:hh|h|ll|l|z|j|t)?[diouxXcsfgeEG]')


def literals(text):
    """Strings, put together where they stand side by side, with ... where something is filled in."""
    text = re.sub(r'("(?:[^"\\]|\\.)*")|/\*.*?\*/', lambda m: m.group(1) or '', text, flags=re.S)  # comments out, strings kept
    text = re.sub(r'"\s*PRI([a-z])\w*', r'\1"', text)
    for match in re.finditer(r'(?:"(?:[^"\\]|\\.)*"\s*)+', text):
        whole = ''.join(LITERAL.findall(match.group()))
        yield re.sub(r'(\.\.\.)+', '...', ANY.sub('...', whole.replace('\\"', '"').replace('\\n', ' ').replace('%%', '%')))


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


def appears(entry, strings):
    """Words of the system may be put together elsewhere: here ... is anything."""
    pattern = re.compile('.*'.join(re.escape(part) for part in entry.split('...')), re.S)
    return any(pattern.fullmatch(s) for s in strings)
