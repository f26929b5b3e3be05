"""`coterie service adopt` on three nodes, with stand-ins for ssh, systemctl and the service."""
import contextlib
import os
import shutil
import socket
import subprocess

import releases
from harness import eq, group_options, test
from rollout import ALL, Rollout

group_options(__name__, seconds=40, labels=['asan-nightly'])

# ssh NODE COMMAND. Addresses end in the id. It keeps our PID namespace, so that it can be nested.
SSH = '''#!/bin/sh
while [ "$1" = -o ]; do shift 2; done
node=${{1##*.}}
export NODE=$node COTERIE_SERVICES_DIR={dir}/$node PATH={dir}/bin$node:{dir}:{bin}:$PATH
exec nsenter -t "$(cat {dir}/init$node)" -m -n -u -- unshare --mount-proc sh -c "$2"
'''
SYSTEMCTL = '''#!/bin/sh
[ ! -e {dir}/fail-$1-$NODE ] || exit 1
case $1 in restart | stop)
    [ ! -e {dir}/pid$NODE ] || kill "$(cat {dir}/pid$NODE)"
    rm -f {dir}/pid$NODE
    flock {dir}/lock$NODE true
esac
[ "$1" = restart ] || exit 0
exec 9>{dir}/lock$NODE
flock 9
coterie service run >>{dir}/runner$NODE.log 2>&1 &
echo $! >{dir}/pid$NODE
'''
LOCAL = '/run/app'  # each node has its own /run
MIRRORED = f'path = /mnt/app\ntarget = {LOCAL}\n'
MERGED = MIRRORED + 'install = merge\n'


class Machines(Rollout):
    def __init__(self, c):
        super().__init__(c)
        for name, text in (('ssh', SSH), ('systemctl', SYSTEMCTL), ('nginx', '#!/bin/sh\n')):
            (self.dir / name).write_text(text.format(dir=self.dir, bin=c.bin))
            (self.dir / name).chmod(0o755)
        self.shared = c.mnt(1) / 'app'
        shutil.rmtree(self.shared, ignore_errors=True)
        for n in ALL:
            (self.dir / f'init{n}').write_text(str(c.init_pid(n)))
            self.on(n, f'rm -rf {LOCAL}; mkdir {LOCAL}; echo same >{LOCAL}/conf')
        self.text = f'check = ! grep -r BAD {LOCAL}/\nreload = true\nsettle = 50ms\n'
        self.define(1, 'app', 'path = /mnt/app\n' + self.text)

    def __enter__(self):
        return self

    def __exit__(self, *failure):
        for n in ALL:
            self.on(n, 'systemctl stop')
        super().__exit__(*failure)

    def on(self, node, command, status=0, answer=''):
        done = subprocess.run([self.dir / 'ssh', str(node), command], input=answer, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=140)
        assert status in (None, done.returncode), f'{command}: {done.returncode}: {done.stdout}'
        return done.stdout

    def adopt(self, options='', status=0, answer=''):
        return self.on(1, f'coterie service adopt app {LOCAL} {options}', status, answer)

    def definitions(self):
        return [path.read_text() for path in sorted(self.dir.glob('[123]/*.conf'))]

    @contextlib.contextmanager
    def failing(self, verb, node):
        (self.dir / f'fail-{verb}-{node}').touch()
        yield
        (self.dir / f'fail-{verb}-{node}').unlink()


def says(said, *texts):
    eq([text for text in texts if text not in said], [], said)


@test
def it_asks_first_and_can_be_repeated(c):
    with Machines(c) as m:
        for n in ALL:
            m.on(n, f'cd {LOCAL}; echo {n} >id; umask 077; echo secret{n} >key')
        m.on(1, f'cd {LOCAL}; mkdir .git; ln -s ../elsewhere link')
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(f'/proc/{c.init_pid(1)}/root{LOCAL}/socket')
        m.on(2, f'cd {LOCAL}; echo other >conf; echo mine >extra')
        before, options = m.definitions(), '--all --exclude id'
        for form in ('id/', './id', f'{LOCAL}/id'):
            eq(m.adopt(f'--dry-run --exclude {form}'), m.adopt('--dry-run --exclude id'))
        says(m.adopt('--exclude /elsewhere/id', 2), "below the service's directory")
        for said in (m.adopt(options + ' --dry-run'), m.adopt(options, 1),
                     m.adopt(options, 1, 'n\n')):
            says(said, '-other\n+same', 'key differs', 'extra stays local', 'link will be added')
            eq('secret' in said, False, said)
        says(m.adopt(options + ' --json', 1, 'y\n'), 'files differ')
        eq((m.shared.exists(), m.definitions()), (False, before))
        for verb, node in (('enable', 1), ('restart', 2)):
            with m.failing(verb, node):
                says(m.adopt(options, 1, 'y\n'), 'run this again')
        m.adopt('--all --yes')
        eq(sorted(os.listdir(m.shared)), ['conf', 'key', 'link'])
        eq(m.on(2, f'cd {LOCAL}; cat conf key id extra; readlink link').split(),
           ['same', 'secret1', '2', 'mine', '/run/elsewhere'])
        m.on(2, 'grep -rqx other $COTERIE_SERVICES_DIR/.state')
        m.on(3, 'coterie service adopt app --all')
        eq(m.definitions(), [MERGED + m.text + '# adopt excludes: id\n'] * 3)

        says(m.on(2, 'coterie service diff app'), f'new {LOCAL}/id (excluded)')
        m.on(2, 'coterie service publish app --new && coterie service wait app')
        eq(sorted(os.listdir(m.shared)), ['conf', 'extra', 'key', 'link'])

        m.on(2, f'echo edited >{LOCAL}/conf')
        says(m.adopt('--all --dry-run'), 'service discard app')
        m.on(3, 'systemctl stop')
        says(m.on(2, 'coterie doctor', None), f'{LOCAL}/conf', 'service publish app', 'runner')


@test
def it_offers_merge_where_nobody_has_chosen(c):
    with Machines(c) as m:
        chosen = MIRRORED + 'install = mirror\n' + m.text
        m.define(1, 'app', m.text + MIRRORED.rstrip())
        m.define(3, 'app', chosen)
        says(m.adopt('--all', answer='y\n'), 'to add `install = merge`, run this with --yes')
        m.on(2, f'echo edited >{LOCAL}/conf')
        says(m.on(2, 'coterie doctor', None), 'is a mirror', 'coterie service adopt app')
        says(m.adopt('--all --yes --dry-run'), 'would add')
        eq(m.definitions(), [m.text + MIRRORED.rstrip()] * 2 + [chosen])
        m.adopt('--all --yes')
        eq(m.definitions(), [m.text + MERGED] * 2 + [chosen])
        m.on(1, 'echo new >/mnt/app/other && coterie service wait app')
        eq(m.on(2, f'cd {LOCAL}; cat conf other'), 'edited\nnew\n')
        eq('is a mirror' in m.on(2, 'coterie doctor', None), False)


@test(timeout=400)
def a_node_of_0_4_0_gets_a_definition_that_it_understands(c):
    with Machines(c) as m:
        old = m.dir / 'bin2'
        old.symlink_to(releases.programs(c.bin.parent, '0.4.0'))
        try:
            says(m.adopt('--all --yes'), 'has an older Coterie')
            eq(m.definitions(), [text + m.text for text in (MERGED, MIRRORED, MERGED)])
            m.on(2, 'coterie service adopt app --all')
            eq(m.definitions(), [text + m.text for text in (MERGED, MIRRORED, MERGED)])
        finally:
            old.unlink()
        m.adopt('--all --yes')
        eq(m.definitions(), [MERGED + m.text] * 3)


@test
def it_refuses_a_directory_in_the_place_of_a_file(c):
    with Machines(c) as m:
        m.on(2, f'cd {LOCAL}; rm conf; mkdir conf; touch conf/mine')
        says(m.adopt('--all --yes', 1), f'{LOCAL}/conf is a directory')
        eq(m.shared.exists(), False)


@test
def it_converts_a_symlink(c):
    with Machines(c) as m:
        m.on(1, f'mv {LOCAL} /mnt/app; ln -s /mnt/app {LOCAL}; echo BAD >/mnt/app/typo')
        m.define(1, 'app', f'# mine\npath = /mnt/app/conf\npath = "{LOCAL}"\n' + m.text)
        says(m.adopt(status=1), 'its check')
        (m.shared / 'typo').unlink()
        with m.failing('restart', 1):
            m.adopt(status=1)
        says(m.adopt(), 'replace the symlink')
        eq(m.definitions(), ['# mine\npath = /mnt/app/conf\n' + MERGED + m.text])
        m.on(1, f'test ! -L {LOCAL} && rm {LOCAL}/conf')  # as a purge would
        eq((m.shared / 'conf').read_text(), 'same\n')


@test
def it_refuses_before_it_changes_anything(c):
    with Machines(c) as m:
        m.on(1, 'mkdir -p /run/empty')
        before = m.definitions()
        for arguments, status, text in (
                ('../app', 2, 'NAME'), ('other', 1, 'haproxy, nginx'),
                ('app /run/none', 1, 'missing or empty'), ('app /run/empty', 1, 'missing or empty'),
                ('app /mnt/app', 1, 'overlaps'), ('app /', 1, 'overlaps'),
                ('app "/run/a\nhealth = id"', 1, 'add the target'),
                (f'app {LOCAL} --all --ssh false', 1, 'session ended'),
                (f'''app {LOCAL} --all --ssh "sh -c 'ssh 1 \\"\\$1\\"'"''', 1, 'another machine')):
            says(m.on(1, 'coterie service adopt ' + arguments, status), text)
        m.define(3, 'app', 'path = /mnt/other\n' + m.text)
        says(m.adopt('--all', 1), 'another path')
        (m.dir / '3/app.conf').chmod(0o666)
        says(m.adopt('--all', 1), 'others can write it')
        eq((m.shared.exists(), m.definitions()[:-1]), (False, before))


@test
def it_shows_nobody_what_a_directory_above_hides(c):
    with Machines(c) as m:
        adopt, key = 'coterie service adopt app /run/private/app', '/run/private/app/key'
        m.on(1, f'mkdir -p /run/private/app; echo secret >{key}; chgrp 4321 /run/private/app')
        for above, own in (('700', '755'), ('700', '750'), ('750', '750')):
            m.on(1, f'chmod {above} /run/private; chmod {own} /run/private/app')
            says(m.on(1, adopt, 1), '/run/private keeps users out', 'chmod')
        says(m.on(1, adopt + '/key', 1), f'chmod o= {key}')
        eq(m.shared.exists(), False)
        m.on(1, 'chgrp 4321 /run/private; ' + adopt)
        eq(m.shared.stat().st_mode & 0o777, 0o750)


@test
def an_example_gets_a_target_also_without_systemd(c):
    with Machines(c) as m, m.failing('show', 2):
        says(m.on(2, f'coterie service adopt nginx {LOCAL}/conf'), '`coterie service run`')
        says(m.definitions()[1], f'path = /mnt/nginx\ntarget = {LOCAL}/conf\n', 'nginx -t')
        eq((c.mnt(1) / 'nginx').read_text(), 'same\n')
