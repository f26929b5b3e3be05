"""A host on which shell scripts deploy into the tree, as root or as the user `deploy`."""
import os
import shutil
import subprocess

from daemon import BIN
from machine import run

ACCOUNTS = {'root': 0, 'www-data': 33, 'deploy': 4242, 'alice': 4300, 'guest': 4400}
CONTROL, TEAM = 4243, 3000

FUNCTIONS = r'''
umask 022
as() { setpriv --reuid "$1" --regid "$1" --init-groups "${@:2}"; }
reads() { as "$1" grep -qx "$3" "$2"; }
cannot_read() { test -e "$2"; if as "$1" cat "$2" 2>/dev/null; then return 1; fi; }
is() { test "$(stat -c '%U:%G %a' "$1")" = "$2" || { stat -c '%n %U:%G %a' "$1"; return 1; }; }
state() { find "$T" -printf '%p %m %u:%g %l\n' -type f -exec cksum {} + | sort; }
position() { coterie status --json | jq -r '"\(.epoch).\(.sequence)"'; }
# refused WORD COMMAND...: it exits with 1, says that word, and changes nothing.
refused() {
        local before status=0
        before=$(state)
        said=$("${@:2}" 2>&1) || status=$?
        echo "$said"
        test $status = 1
        grep -qF -e "$1" <<<"$said"
        test "$(state)" = "$before"
}
'''


class Host:
    """Each script has a directory of its own outside the tree, and one in it: $T, or $P from the
    tree's root. `alice` is in the group `team`."""

    def __init__(self, t):
        for directory in (t.dir, *t.dir.parents):
            directory.chmod(directory.stat().st_mode | 0o111)
        self.t, self.d = t, t.daemon(options=[f'--control-group={CONTROL}'])
        (t.dir / 'bin').mkdir()
        shutil.copy(BIN / 'coterie', t.dir / 'bin')  # where other users can run it
        (t.dir / 'passwd').write_text(''.join(
            f'{name}:x:{uid}:{uid}::/:/bin/sh\n' for name, uid in ACCOUNTS.items()))
        (t.dir / 'group').write_text(
            ''.join(f'{name}:x:{gid}:\n' for name, gid in ACCOUNTS.items())
            + f'control:x:{CONTROL}:deploy\nteam:x:{TEAM}:alice\n')

    def sh(self, name, script):
        """Returns the exit status and the output."""
        work = self.t.dir / 'work' / name
        run('install', '-dm', '755', work)
        env = {**os.environ, 'PATH': f'{self.t.dir}/bin:{os.environ["PATH"]}', 'HOME': str(work),
               'COTERIE_RUN_DIR': str(self.d.run_dir), 'M': str(self.d.mnt), 'N': name,
               'COTERIE_SERVICES_DIR': str(work / 'services'), 'TMPDIR': str(work),
               'T': str(self.d.mnt / name), 'P': f'/{name}'}
        accounts = ''.join(f'mount --bind {self.t.dir}/{file} /etc/{file}\n'
                           for file in ('passwd', 'group'))
        done = subprocess.run(
            ['unshare', '--mount', 'setsid', '-w', 'bash', '-eEc',
             f'{accounts}{FUNCTIONS}\ntrap \'echo "failed: $BASH_COMMAND"\' ERR\n{script}'],
            cwd=work, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, timeout=100)
        return done.returncode, done.stdout
