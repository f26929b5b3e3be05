"""What needs no booted machine: that the manual's procedures have tests, and that purging disables.
"""
import os
import shutil
import tempfile
from pathlib import Path

import manual
import operations
import registry
import roots
from hosts import SOURCE
from roots import test


@test
def every_procedure_has_a_test():
    assert not manual.disagreements(), manual.disagreements()
    listed = {heading for t in registry.tests_of(operations) for heading in t.function.headings}
    assert set(manual.CLAIMS) - listed == set(operations.procedures_setup.ELSEWHERE)


@test
def a_new_procedure_is_noticed():
    page, block = manual.read(), '\n```sh\ncoterie stop\n```\n'
    for text, wanted in ((page + '\n## New\n' + block, 'no test runs "New"'),
                         (page + '\n## New\n\n1. Run `coterie stop`.\n', 'no test runs "New"'),
                         (page.replace('## Quotas\n', '## Quotas\n' + block), 'has 2 blocks'),
                         (page.replace('## Quotas\n', ''), 'there is no section "Quotas"')):
        assert wanted in ' '.join(manual.disagreements(text)), wanted


@test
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


def main(tests, functions, build):
    roots.need_programs('systemctl')
    for function in functions:
        tests.run(function)
