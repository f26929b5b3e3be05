#!/usr/bin/env python3
"""No file imports a group of tests, unless imports.allow lists the pair."""
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
IMPORT = re.compile(r'^ *(?:from|import) +(test_\w+)', re.M)
PLANTED = 'import test_a\nfrom harness import test\ndef f():\n    from test_b import (x,\n y)\n'


def main():
    assert IMPORT.findall(PLANTED) == ['test_a', 'test_b']
    lines = (HERE / 'imports.allow').read_text().splitlines()
    allowed = {tuple(line.split()) for line in lines if not line.startswith('#')}
    found = {(str(path.relative_to(HERE.parent)), module) for path in HERE.parent.rglob('*.py')
             for module in IMPORT.findall(path.read_text('utf-8'))}
    for path, module in sorted(found - allowed):
        print(f'{path} imports {module}; move what they share to a module without "test_"')
    for path, module in sorted(allowed - found):
        print(f'{path} no longer imports {module}; remove that line from imports.allow')
    return 0 if found == allowed else 1


if __name__ == '__main__':
    sys.exit(main())
