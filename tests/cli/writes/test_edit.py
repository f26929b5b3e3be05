"""`coterie edit`: new files and conflicts."""
import os

from harness import eq, test
from service_stage import Stage


@test
def mode_and_owner_apply_to_a_new_file(t):
    s = Stage(t)
    key, owner = s.app / 'key', (12, 34) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    s.run('edit', key, '--mode', '8', EDITOR='echo one >', status=2)
    s.run('edit', key, '--mode', '0640', '--owner', '%d:%d' % owner, EDITOR='echo one >')
    s.run('edit', key, '--mode', '0666', '--owner', '0:0', EDITOR='echo two >')
    st = key.stat()
    eq((key.read_text(), st.st_mode, st.st_uid, st.st_gid), ('two\n', 0o100640, *owner))


@test
def a_conflict_is_told_plainly(t):
    s = Stage(t)
    for path in (s.app / 'conf', s.app / 'new'):
        said = s.run('edit', path, EDITOR=f'echo theirs >{path}; echo mine >', status=5)
        eq(('somebody else changed it' in said, 'SHA' in said), (True, False), said)
        eq(path.read_text(), 'theirs\n')
