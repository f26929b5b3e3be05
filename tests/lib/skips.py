"""Says in one line which tests were skipped, and what would let them run."""
import collections
import re

# The first pattern that matches a test's reason counts.
REMEDIES = (
    (r'needs root', 'for lack of root (use sudo)'),
    (r'FUSE|/dev/fuse',
     'for lack of FUSE (run "modprobe fuse", or start the container with --privileged)'),
    (r'namespaces|loop device',
     'for lack of mounts or loop devices (start the container with --privileged)'),
    (r'shallow clone', 'for lack of the last release (use a full git clone)'),
)


def summarize(skips):
    """`skips` has the CTest entry and the reason of each skipped test."""
    counts = collections.Counter(
        next((remedy for pattern, remedy in REMEDIES if re.search(pattern, why)), f'({why})')
        for _, why in skips)
    folders = ', '.join(sorted({entry.split('.')[0] for entry, _ in skips}))
    reasons = '; '.join(f'{count} {text}' for text, count in counts.most_common())
    return f'SKIPPED  in {folders}: {reasons}'
