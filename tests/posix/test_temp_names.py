"""The POSIX suite on a tree in which every name is a temporary name.

The family `times` is left out: a temporary file does not change the times of its directory."""
import suite
from harness import group_options, test

group_options(__name__, tier='nightly')

FAMILIES = ('open', 'paths', 'perm', 'create', 'link', 'rename', 'unlink', 'attr', 'xattr', 'acl',
            'content', 'suid', 'dir', 'limits', 'handle', 'lock', 'map')


def add(family):
    def run(t):
        suite.compare(t, family, 1, ['temp_names=[!~]*', 'gather_time=60s'])
    run.__name__ = family
    test(run, timeout=280)


for name in FAMILIES:
    add(name)
