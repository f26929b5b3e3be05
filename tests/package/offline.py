#!/usr/bin/env python3
"""What needs no booted machine: that the manual's procedures have tests, and that purging disables.

usage: offline.py      exit status 77: nothing to test with
"""
import os
import shutil
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
import manual  # noqa: E402
import operations  # noqa: E402
import roots  # noqa: E402
from hosts import SOURCE  # noqa: E402


def every_procedure_has_a_test():
    assert not manual.disagreements(), manual.disagreements()
    listed = {heading for test in operations.TESTS for heading in test.headings}
    assert set(manual.CLAIMS) - listed == set(operations.procedures_setup.ELSEWHERE)


def a_new_procedure_is_noticed():
    page, block = manual.read(), '\n```sh\ncoterie stop\n```\n'
    for text, wanted in ((page + '\n## New\n' + block, 'no test runs "New"'),
                         (page + '\n## New\n\n1. Run `coterie stop`.\n', 'no test runs "New"'),
                         (page.replace('## Quotas\n', '## Quotas\n' + block), 'has 2 blocks'),
                         (page.replace('## Quotas\n', ''), 'there is no section "Quotas"')):
        assert wanted in ' '.join(manual.disagreements(text)), wanted


def purging_leaves_no_enabled_unit():
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        root = Path(work)
        units = root / 'lib/systemd/system'
        shutil.copytree(SOURCE / 'systemd', units)
        (units / 'coterie-pmxcfs.service').unlink()  # its package disables it on removal
        (units / 'coterie-local.service').write_text('[Install]\nWantedBy=multi-user.target\n')
        names = [unit.name.replace('@', '@other') for unit in units.iterdir()
                 if '[Install]' in unit.read_text()]
        roots.run('systemctl', '--root', root, 'enable', *names)
        shutil.rmtree(units)

        def links_after(action):
            for script in ('postrm', 'coterie/postrm'):
                roots.run(SOURCE / 'cmake/package' / script, action,
                          env={**os.environ, 'DPKG_ROOT': work})
            return sorted(path.name for path in root.glob('etc/systemd/system/*/*'))

        assert len(names) > 3 and links_after('remove') == sorted(names)
        assert links_after('purge') == ['coterie-local.service']


def main():
    roots.need_programs('systemctl')
    tests = roots.Tests()
    for test in (every_procedure_has_a_test, a_new_procedure_is_noticed,
                 purging_leaves_no_enabled_unit):
        tests.run(test)
    return tests.finish()


if __name__ == '__main__':
    roots.exit_with(main)
