"""The pipes of docs/guide/backup.md, there and back. A script stands in for ssh."""
import os
import re
import shutil
import subprocess

from daemon import BIN
from harness import eq, test
from metrics import ROOT
from repositories import Repository, contents, fill


@test(timeout=280)
def each_pipe_of_the_guide_brings_the_tree_back(t):
    d = t.daemon()
    fill(d.mnt, 8, 100_000)
    Repository(t.dir / 'coterie', d).backup()
    (t.dir / 'bin').mkdir()
    (t.dir / 'bin/ssh').write_text('#!/bin/sh\nshift\nexec sh -c "$*"\n')
    (t.dir / 'bin/ssh').chmod(0o755)
    env = dict(os.environ, PATH=f'{t.dir}/bin:{BIN.resolve()}:{os.environ["PATH"]}',
               COTERIE_RUN_DIR=str(d.run_dir), RESTIC_PASSWORD='test',
               RESTIC_REPOSITORY=str(t.dir / 'restic'), RESTIC_CACHE_DIR=str(t.dir / 'cache'))

    def run(script):
        done = subprocess.run(['bash', '-eo', 'pipefail', '-c', script], cwd=t.dir, env=env,
                              capture_output=True, text=True)
        eq(done.returncode, 0, script + done.stderr)
    run('age-keygen -o key.txt; age-keygen -y key.txt > recipients.txt; restic init')
    guide = (ROOT / 'docs/guide/backup.md').read_text()
    pairs = re.search(r'### Encrypted.*?```sh\n(.*?)```', guide, re.S).group(1).split('\n\n')
    eq(len(pairs), 3)
    for pair in pairs:
        copy = Repository(t.dir / 'copy')
        run(pair.replace('/var/backups', str(t.dir)))
        if 'repo import' in pair:
            copy.restored('latest', t.dir / 'restored')
        eq(contents(t.dir / 'restored'), contents(d.mnt), pair)
        for name in 'copy', 'restored':
            shutil.rmtree(t.dir / name)
