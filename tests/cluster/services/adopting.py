"""Three nodes with stand-ins for ssh, systemctl and a service, ready for `service adopt`."""
import contextlib
import json
import os
import shutil
import subprocess

from rollout import ALL, Rollout
from terminals import Terminal

# ssh NODE COMMAND. Addresses end in the id. It keeps our PID namespace, so that it can be nested.
SSH = '''#!/bin/sh
while [ "$1" = -o ]; do shift 2; done
node=${{1##*.}}
export NODE=$node COTERIE_SERVICES_DIR={dir}/$node PATH={dir}:{bin}:$PATH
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

    def advice(self, node):
        """What `doctor` finds about services, with the remedies."""
        findings = json.loads(self.on(node, 'coterie doctor --json 2>/dev/null', None))
        return '\n'.join(f"{f['finding']}; {f['remedy']}" for f in findings
                         if f['check'] == 'service' and f['level'] != 'ok')

    def at_terminal(self, node, command, answer):
        with Terminal() as terminal:
            terminal.type(answer + '\n')
            said = subprocess.run([self.dir / 'ssh', str(node), command], stdin=terminal.device,
                                  text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  timeout=140, check=True).stdout
            os.write(terminal.device, b'\0')  # marks the end of the questions, which go there
            terminal.read_until(b'\0')
            return said + terminal.seen.decode()

    def definitions(self):
        return [path.read_text() for path in sorted(self.dir.glob('[123]/*.conf'))]

    @contextlib.contextmanager
    def failing(self, verb, node):
        (self.dir / f'fail-{verb}-{node}').touch()
        yield
        (self.dir / f'fail-{verb}-{node}').unlink()
