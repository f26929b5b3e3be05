"""Who may connect to the service of the profile, and who counts as root there."""
import errno

import client
from harness import eq, test
from hosts import WWW_DATA, Host


@test(tier='standard')
def each_user_and_group_gets_its_rights(t):
    host = Host(t.dir)
    host.start()
    host.write('priv/secret', 'text')
    served, denied, not_connected = (0, b'text'), (-errno.EPERM, b''), (errno.EPERM, b'')
    for uid, gid, expected in ((0, 0, served), (0, WWW_DATA, denied), (1000, WWW_DATA, denied),
                               (WWW_DATA, 0, not_connected), (0, 1000, not_connected)):
        answer = host.client(uid, gid).call(client.GET_FILE, client.strings('priv/secret'))
        eq(answer, expected, f'{uid}:{gid}')
    host.stop()
