"""tools/quickstart.sh ends with commands that work, and stops early where it cannot."""
import os
import re
import shutil
from pathlib import Path

from daemon import BIN
from harness import eq, test
from machine import own_mounts, run

ROOT = Path(__file__).resolve().parents[3]
PAGE = 'docs/guide/install.md'


def make_clone(t, name='clone'):
    """The scripts, with a PATH that has every program but apt's. Returns the quickstart."""
    clone, programs = t.dir / name, t.dir / 'bin'
    shutil.copytree(ROOT / 'tools', clone / 'tools')
    for entry in *ROOT.glob('CMake*'), *(ROOT / n for n in ('bench', 'cmake', 'docs', 'src',
                                                            'systemd', 'tests')):
        (clone / entry.name).symlink_to(entry)
    programs.mkdir()
    for name in 'cc', 'cmake':  # Debian's own are too old
        (programs / name).symlink_to(shutil.which(name))
    for directory in '/usr/bin', '/usr/sbin':
        for program in Path(directory).iterdir():
            link = programs / program.name
            if not program.name.startswith(('apt', 'dpkg')) and not link.is_symlink():
                link.symlink_to(program)
    os.environ['PATH'] = str(programs)
    return clone / 'tools/quickstart.sh'


def replace_program(t, name, script):
    path = t.dir / 'bin' / name
    path.unlink(missing_ok=True)
    path.write_text(f'#!/bin/sh\n{script}\n')
    path.chmod(0o755)


def refusal(*command):
    done = run(*command, check=False)
    eq(done.returncode, 1)
    return ' '.join(done.stderr.split())


@test(timeout=300)
def the_ending_can_be_pasted_from_anywhere(t):
    """CMake is real. In place of compiling, ninja links to the programs under test."""
    script = make_clone(t, "Ann's clone")
    ninja = shutil.which('ninja', path='/usr/bin')
    replace_program(t, 'ninja', f'[ "$1 $2" = "-C build" ] || exec {ninja} "$@"\n'
                    'ln -sf "$COTERIE_BIN/coteried" "$COTERIE_BIN/coterie" build/bin')
    replace_program(t, 'sudo', 'exec "$@"')
    os.environ['COTERIE_BIN'] = str(BIN)
    own_mounts()
    run('mount', '-n', '-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', '/run')
    said = run(script, timeout=280).stdout
    commands = re.findall(r'^  (.*)', said[said.index('It is mounted at'):], re.M)
    eq([command.split()[0] for command in commands], ['sudo'] * 4)
    [redo] = re.findall('To redo: (.*)', said)
    [undo] = re.findall('bringing it back: +(.* undo .*)', said)
    for command, exists in (redo, False), (undo, True):
        run('sh', '-c', command, cwd='/')
        eq((script.parents[1] / 'mnt/etc').exists(), exists)
    for command, text in zip(commands, ('passwd', 'writable', 'deleted', 'stopped')):
        output = run('sh', '-c', command, cwd='/').stdout
        assert text in output
    eq(os.listdir(script.parents[1] / 'mnt'), [])


@test
def without_apt_missing_programs_are_named(t):
    script = make_clone(t)
    for name in 'cmake', 'ninja':
        (t.dir / 'bin' / name).unlink()
    said = refusal(script)
    assert 'programs: cmake ninja ' in said and PAGE in said


@test
def without_apt_all_missing_libraries_are_named(t):
    script, visible = make_clone(t), t.dir / 'pkgconfig'
    visible.mkdir()
    search_path = run('pkg-config', '--variable=pc_path', 'pkg-config').stdout.strip()
    for directory in search_path.split(':'):
        for path in Path(directory).glob('*.pc'):
            if path.stem not in ('fuse3', 'libquorum', 'librrd'):
                shutil.copy(path, visible)
    os.environ.update(PKG_CONFIG_LIBDIR=str(visible), PKG_CONFIG_PATH='')
    said = refusal(script)
    assert ': fuse3>=3.14, libquorum>=3.1, librrd>=1.7. ' in said and PAGE in said


@test
def a_path_that_cmake_cannot_use_is_explained(t):
    said = refusal(make_clone(t, 'a "quoted" clone'))
    assert said.endswith('has a double quote; move this clone')


@test(programs=['setpriv'])
def it_notices_first_that_it_cannot_mount(t):
    script = make_clone(t)
    replace_program(t, 'modprobe', 'exit 1')

    def with_dev(options, setup):
        return ('unshare', '--mount', 'sh', '-ec', f'mount -n -t tmpfs -o {options} tmpfs /dev; '
                f'touch /dev/null; {setup}; "$0"')
    for message, prefix in (
            ('offers no /dev/fuse', with_dev('dev', 'true')),
            ('cannot open /dev/fuse', with_dev('size=1M', 'mknod /dev/fuse c 10 229; '
                                               'mount -n -o remount,bind,nodev /dev')),
            ('CAP_SYS_ADMIN', ('setpriv', '--bounding-set=-sys_admin', '--inh-caps=-sys_admin'))):
        said = refusal(*prefix, script)
        assert message in said
        eq((script.parents[1] / 'build').exists(), False)
