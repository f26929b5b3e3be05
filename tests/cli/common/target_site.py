"""A service with a target, and the files in it."""
import json
import os
import shutil
import socket
from pathlib import Path

from daemon import wait_until
from service_stage import Stage

USER = 4321


def contents(root):
    return {str(p.relative_to(root)): '-> ' + os.readlink(p) if p.is_symlink() else p.read_text()
            for p in root.rglob('*') if p.is_symlink() or p.is_file()}


def write(root, files, mode=0o644, owner=0):
    for name, text in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if text.startswith('-> '):
            path.symlink_to(text[3:])
        else:
            path.write_text(text)
        os.lchown(path, owner, owner)
        if not path.is_symlink():
            path.chmod(mode)


def attributes(path):
    st = path.lstat()
    return st.st_uid, st.st_gid, st.st_mode & 0o7777


class Site(Stage):
    """`app` is installed at etc/app. Its check refuses BAD, and its reload SICK."""

    def __init__(self, t):
        super().__init__(t)
        self.etc = t.dir / 'etc'
        self.etc.mkdir()
        self.target = self.etc / 'app'
        self.records = self.services / '.state' / socket.gethostname() / 'app'
        self.configure()

    def configure(self, extra='', check='true'):
        self.define('app', f'path = {self.app}\ntarget = {self.target}\n{extra}\nsettle = 100ms\n'
                    f'check = {check} && ! grep -r BAD {self.target}/\n'
                    f'reload = ! grep -r SICK {self.target}/\n')

    def wait(self, status=0):
        said = self.run('service', 'wait', 'app', status=status)
        wait_until(lambda: self.status()['app']['nodes'][0]['phase'] != 'running', 100, 'the end')
        return said

    def change(self, files, to=None):
        """Gives the path exactly these files, in one transaction."""
        source = self.t.dir / 'source'
        shutil.rmtree(source, ignore_errors=True)
        source.mkdir()
        write(source, files)
        self.run('apply', source, '--to', to or self.app, '--delete', '--no-check', '--expose')

    def saved(self):
        return sorted(contents(self.records / 'saved').values())

    def local_changes(self):
        changes = json.loads(self.run('service', 'diff', 'app', '--json'))['changes']
        return {Path(c['path']).name: c['change'] for c in changes}
