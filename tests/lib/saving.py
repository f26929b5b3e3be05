"""Saves a file with the programs that people use for it."""
import os
import subprocess

VIM = ('vim.tiny -u NONE -i NONE -N -n -es -c "set backupskip= backupcopy=%s writebackup" '
       '-c "\\$r $2" -c "1,$(grep -c "" "$1")d" -c wq "$1"')
OTHER_MODE = 'chmod $(($(stat -c %a "$1") == 600 ? 644 : 600)) "$2"; '

# $1 is the file, and $2 has its new content, on another filesystem.
WAYS = {
    'vim': VIM % 'no',
    'vim-copy': VIM % 'yes',
    'sed': 'sed -i.bak -n -e "1r $2" "$1"',
    'install': 'install -m 644 "$2" "$1"',
    'mv': 'chmod 640 "$2"; mv "$2" "$1"',
    'cp': OTHER_MODE + 'cp -p "$2" "$1"',
    'rsync-inplace': OTHER_MODE + 'touch -d yesterday "$2"; rsync -aI --inplace "$2" "$1"',
    'redirect': 'cat "$2" >"$1"; :',
    'loop': 'for i in $(seq 70); do sed -n "$i p" "$2"; done >"$1"',
}


def save(way, path, text, scratch):
    """`path` is a file with at least one line, and `text` has up to 70 whole lines."""
    source = scratch / 'saved'
    source.write_text(text)
    assert os.stat(source).st_dev != os.stat(path).st_dev
    subprocess.run(['sh', '-ec', WAYS[way], 'sh', path, source], check=True,
                   stdin=subprocess.DEVNULL)
    assert path.read_text() == text, (way, path.read_text())


def changed_lines(d, path):
    """Of `coterie diff`."""
    return [line for line in d.coterie('diff', path).stdout.splitlines()
            if line[0] in '+-' and line[:3] not in ('+++', '---')]
