"""`coterie service diff`, `publish` and `doctor` on local changes, and other users' links."""
import os

from harness import eq, group_options, test
from test_target import USER, Site, contents, write

group_options(__name__, tier='standard', labels=['asan-nightly'])


def says(said, *texts):
    eq([text for text in texts if text not in said], [], said)


@test
def a_revert_writes_only_through_the_links_of_root(t):
    s = Site(t)
    shared = s.d.mnt / 'shared'
    write(shared, {'list': '1', 'dir/a': '1', 'chain': '1', 'own': '1', 'release/a': '1'})
    write(s.d.mnt, {'app/notes': '-> ../shared/list', 'app/dir': '-> ../shared/dir',
                    'hop': '-> shared/chain', 'current': '-> shared/release'}, owner=USER)
    write(s.app, {'own': '-> ../shared/own', 'chain': '-> ../hop'})
    s.configure(f'on_failure = revert\npath = {s.d.mnt}/current')
    with s.runner():
        s.wait()
        before = s.status()['app']['nodes'][0]['position']
        s.change({**dict.fromkeys(contents(shared), '2'), 'own': 'BAD'}, shared)
        s.wait(1)
        eq(contents(shared), {**dict.fromkeys(contents(shared), '2'), 'own': '1'})
    for path in ('dir/', 'dir/a'):
        says(s.run('revert', f'{s.app}/{path}', '--to', before, status=1), 'another user',
             f'give {shared}/dir')
    eq((shared / 'dir/a').read_text(), '2')
    os.lchown(s.app / 'dir', 0, 0)
    s.run('revert', s.app / 'dir/a', '--to', before)
    eq((shared / 'dir/a').read_text(), '1')
