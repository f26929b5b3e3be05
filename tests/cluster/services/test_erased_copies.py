"""`history forget` erases what the runners of all nodes have stored."""
import os

from erasure import found
from harness import eq, group_options, test
from rollout import ALL, Rollout

group_options(__name__, tier='full')


@test(timeout=300)
def runners_erase_or_the_command_names_them(c):
    app, secret = Rollout(c), os.urandom(600).hex()
    (c.mnt(1) / 'app').mkdir(0o755)
    c.write(1, 'app/key', secret)
    for n in ALL:
        app.define(n, 'app', f'path = /mnt/app\ntarget = {app.dir}/etc{n}\nsettle = 300ms\n'
                   'reload = true\n')

    def has_it(node):
        return found([secret.encode()], app.dir / str(node), app.dir / f'etc{node}') != []
    with app:
        app.wait('app')
        app.kill(3, 'TERM')
        c.write(1, 'app/key', 'changed')
        said = app.coterie(1, 'history', 'forget', '/mnt/app/key').stdout
        eq([has_it(n) for n in ALL], [False, False, True], said)
        eq('the copies of services on node 3' in said, True, said)
        app.start(3)
        c.wait(lambda: not has_it(3), 60, 'node 3 has erased')
