"""Commands typed into interactive shells are undone whole, or `undo` says that they are not.

Each situation has a directory of its own, which is compared with its state from before. `pause N`
sets the daemons' clocks forward instead of sleeping. A stall of the machine is a pause too, so a
situation that ends otherwise than expected is typed again if its recorded times show one.
"""
import contextlib
import datetime
import itertools
import os
import re
import struct

from harness import eq, test
from logins import LOGIN, SHOWN
from terminals import Terminal
from versions import listing, position, state

PRELOAD = 'libclockjump.so'
TOKEN_MS = 10000  # a stall must not make the nodes read-only
OPTIONS = ['--ack-timeout=60s']
PROGRAMS = ('sudo', 'rsync', 'git', 'vim.tiny', 'perl', 'patch', 'ed')

SETUP = r'''
mkdir -p /run/t/bin /run/t/old/sub /run/t/new/more; cd /run/t
echo 'port 80' | tee old/a old/b old/c >old/sub/d; ln -sf a old/link
echo 'port 8081' | tee new/a new/b new/n >new/more/m; tar -C new -cf new.tar .
diff -u old/a new/a >patch || true
{ for n in $(seq 80); do printf 'Goserver %s\033:preserve\r' $n; done; printf ':wq\r'; } >long
printf 'Goone\033:preserve\r:!pause 400\r\rGotwo\033:wq\r' >slow
printf 'Goone\033:n\rGotwo\033:wqa\r' >two
printf '#!/bin/sh\necho "<pause $1>"; read -r line\n' >bin/pause
printf '#!/bin/sh\nexec vim.tiny -N -u NONE -i NONE --cmd "set hid nofs sws=" "$@"\n' >bin/vi
printf '#!/bin/sh\nrm -r ./*; cp -r /run/t/new/. .; chmod 640 a\n' >bin/deploy
printf '#!/bin/sh\necho 4242 >/proc/self/loginuid; exec setsid -w sh -c "$1"\n' >bin/bob
printf '[user]\nname=a\nemail=a@example.org\n[init]\ntemplateDir=\n' >.gitconfig
printf '#!/bin/sh\nexec setsid -w sh "$@"\n' >bin/session
printf '#!/bin/sh\nansible-playbook -i localhost, -c local -e d=$PWD "$@" $T/play.yml\n' >bin/play
cat >play.yml <<'END'
- hosts: all
  gather_facts: false
  vars: {ansible_python_interpreter: /usr/bin/python3}
  tasks:
    - copy: {content: new, dest: '{{ d }}/a'}
    - command: sleep {{ wait | default(0) }}
    - lineinfile: {line: more, path: '{{ d }}/b'}
    - file: {state: absent, path: '{{ d }}/sub'}
END
chmod +x bin/*
'''
GIT = 'git init -q; git add .; git commit -qm 1'

# The first process of a pipeline ignores these signals, like its shell, until it gets to run.
NOT_YET_RUNNING = "(trap '' TTOU TSTP; yes)"

# What stands before " ## " is typed a minute earlier, and stays. So does the file `beside`.
WHOLE = rf'''
echo new >a
echo more >>a
: >a
cat $T/new/a >a
echo 1 >a; echo 2 >b
for f in a b c; do echo x >>$f; done
(echo 1 >a; echo 2 >>a; rm b)
sed s/80/81/ a >a.tmp && mv a.tmp a
sed -i s/80/81/ a b c
sed -i.bak s/80/81/ a
perl -pi -e s/80/81/ a b
printf '1d\nw\n' | ed -s a
patch a $T/patch
rm -r ./*
mv a z
mv a b
mv sub other
cp -a $T/new/. .
install -m 600 $T/new/a a
ln -sfn b link
chmod -R go-r .
tar -xf $T/new.tar
echo x | tee a | tee b >c
{NOT_YET_RUNNING} | (read; rm a; rm b; echo x >c)
{NOT_YET_RUNNING} | (read; sudo rm a; sudo rm b; :)
{NOT_YET_RUNNING} | (read; timeout 900 rm a; rm b; :)
find . -type f -exec sed -i s/80/81/ {{}} \;
find . -type f -exec mv {{}} {{}}.off \;
ls a b c | xargs -I@ cp $T/new/a @
ls a b c | xargs -P3 -n1 sed -i s/80/81/
rsync -a --delete $T/new/ .
rsync -ab --delete $T/new/ .
deploy
deploy & wait
timeout 900 deploy
sh -c 'cp $T/new/a a; chmod 640 a'
sh -c 'echo "# generated" >a; echo port >>a'
sh -c ': >a; for n in $(seq 100); do echo $n >>a; done; coterie sync --checkpoint'
sh -c 'sed -i s/80/81/ a; sed -i s/81/82/ a; sed -i s/82/83/ a'
sh -c 'mv a t; mv sub/d a; mv t sub/d; echo >>a'
sh -c 'cp -r $T/new next; mv sub last; mv next sub; rm -r last'
sh -c 'mkdir lock; sed -i s/80/81/ a; rmdir lock'
sh -c 'rm -r sub; echo file >sub; rm a; mkdir a'
sh -c 'echo 1 | coterie put a; echo 2 | coterie put b'
sh -c 'cp $T/new/a a; pause 10; sed -i s/80/90/ a b'
sh -c 'echo 1 >a; pause 10; echo 2 >b'
sh -c 'rm a; bob "date >beside"; rm b; bob "date >>beside"; rm c'
sh -c 'rm a; setsid -w touch beside; rm b'
bob 'date >beside'; rm a
coterie apply $T/new --to . --delete
sudo sed -i s/80/81/ a b
sudo $T/bin/deploy
echo x | sudo tee a | sudo tee -a b
sh -c 'sudo rm a; sudo cp $T/new/b b; chmod 600 c'
sudo find . -type f -exec chmod 600 {{}} \;
vi -s $T/long a
sudo $T/bin/vi -s $T/long a
vi -s $T/slow a
vi -s $T/two a b
echo 1 >a ## echo 2 >a
deploy ## sed -i s/80/90/ a
{GIT}; echo x | tee a >b ## git stash -q
{GIT}; echo x >a; echo y >z ## sh -c 'git checkout -q .; git clean -qf'
sh -c 'git init -q; git add a'
'''.strip().splitlines()
# Several jobs: another answer, or the command that `undo` prints, takes back the rest.
ADJOINING = r'''
for f in a b c; do sudo sed -i s/80/81/ $f; bob 'date >>beside'; done; rm link
echo 1 >a; echo 2 >>a; mv a z; mkdir a && mv z a
for f in a b c; do setsid -w cp $T/new/a $f; pause 2; done
'''.strip().splitlines()
PAUSED = "sh -c 'rm a; pause 60; chmod 600 b'"
# What stands before " #+ " is typed just before, and stays. `session` stands in for ssh.
FURTHER = rf'''
rm -r sub && cp -r $T/new sub
rm -r sub && pause 6 && cp -r $T/new sub
rm -r sub; pause 20; mkdir sub; pause 20; tar -C sub -xf $T/new.tar
sudo rm -r sub && sudo cp -r $T/new sub
mv sub sub.old && cp -r $T/new sub
cp -r $T/new next && mv sub last && mv next sub && rm -r last
cp a a.bak; pause 8; vi -s $T/long a
cp $T/new/a a && chmod 600 a && chown 7 a
mv a t; mv b a; mv t b; echo >>a
rm link && ln -s b link
mkdir off && mv a b off
for f in a b c; do sed -i s/80/81/ $f; pause 10; done
for n in $(seq 15); do cp a copy$n; done
for n in 1 2 3; do echo $n >>a; pause 3; done
echo 1 | coterie put a; echo 2 | coterie put b
{GIT}; echo x >a ## git add a && git commit -qm 2 && git rm -q b
sh -c 'echo 1 >a; pause 2; echo 2 >>a; pause 2; echo 3 >>a'
sh -c 'sed -i s/80/81/ a; pause 6; sed -i s/81/82/ a; rm b'
sh -c 'rm -r sub; pause 300; cp -r $T/new sub'
sh -c 'rm a; pause 45; bob "date >beside"; pause 45; rm b'
sh -c 'rsync -a $T/new/ .; pause 10; rsync -a $T/old/ .'
play
play -e wait=6
play -e ansible_shell_executable=$T/bin/session
play -e ansible_shell_executable=$T/bin/session -e wait=6
play -e ansible_shell_executable=$T/bin/session; bob 'date >beside'
rm a; bob 'date >beside'
sudo sed -i s/80/81/ a b; pause 600; bob 'date >beside'
deploy; bob 'date >beside'; bob 'date >>beside'
mv sub other; bob 'date >beside'
rm -r sub && cp -r $T/new sub; bob 'date >beside'
rm -r sub; bob 'date >beside'; pause 10; cp -r $T/new sub
bob 'echo theirs >>a' #+ sed -i s/80/81/ a
rm a; for n in 1 2 3 4; do bob "echo $n >beside"; pause 60; done
rm a; bob 'for n in 1 2 3 4; do echo $n >beside; pause 5; done'
deploy; bob 'for n in $(seq 1500); do echo $n >beside; done'; coterie sync --checkpoint
for f in a b c; do rm $f; bob "echo $f >beside"; pause 5; done
echo good >a; pause 10 #+ rm b
echo good >a; pause 10 #+ sed -i s/good/bad/ a
echo good >a; pause 15 #+ rm -r sub && cp -r $T/new sub
echo good >a; pause 25 #+ rm b; pause 5; rm c; bob 'date >beside'
rm -r sub && pause 40 && cp -r $T/new sub
rm a; setsid -w sh -c 'for n in 1 2 3; do pause 5; echo $n >beside; done'
'''.strip().splitlines()


class Login:
    """An interactive shell on a node."""

    def __init__(self, c, node):
        self.c, self.top, self.since = c, '/mnt', '0.0'
        self.terminal = Terminal(columns=500, rows=50)
        env = {'PATH': f'/run/t/bin:{c.bin}:{os.environ["PATH"]}', 'T': '/run/t', 'HOME': '/run/t',
               'TERM': 'dumb', 'LC_ALL': 'C.UTF-8'}
        self.shell = self.terminal.start(
            ['nsenter', '-t', str(c.init_pid(node)), '-m', '-n', '-p', 'setsid', '-cw', 'sh', '-ec',
             f"{LOGIN}; exec env --default-signal PS1='<ready $?>' bash --norc --noediting -i"],
            env=os.environ | env)
        self.read()

    def close(self):
        self.terminal.close()
        self.c.wait_ended(self.shell, 'the shell ends')

    def choose(self, said):
        """The numbers of this login's changes after `since`, except for those of `beside`."""
        if 'Recent changes' not in said or '\nTo undo change' in said:
            return 'y'
        rows = re.findall(r'^ +(\d+)(?:-(\d+))? +\d{4}-\S+ \S+  (.*?)  +(/.*)', said, re.M)
        new = listing(self.c.coterie(1, 'changes', self.top, '--json', '--since', self.since))
        mine = [str(number) for first, last, author, paths in rows
                for number in range(int(first), int(last or first) + 1)
                if number <= len(new['changes']) and SHOWN in author and '/beside' not in paths]
        return 'y' if mine in ([], ['1']) else ','.join(mine)

    def read(self):
        """Up to the next prompt. It answers every question."""
        start = end = len(self.terminal.seen)
        while True:
            found = self.terminal.read_until(rb'<(ready|pause) (\d+)>|\[y/N\]|, or n: ', end)
            end = found.end()
            said = self.terminal.seen[start:].decode(errors='replace').replace('\r', '')
            if found[1] == b'ready':
                return int(found[2]), said
            if found[1]:
                advance_clocks(self.c, int(found[2]))
            self.terminal.type('\n' if found[1] else self.choose(said) + '\n')

    def type(self, line, check=True):
        self.terminal.type(line + '\n')
        status, said = self.read()
        assert status == 0 or not check, said
        return said


def advance_clocks(c, seconds):
    for node in 1, 2, 3:
        with open(c.dir / f'node{node}/clock', 'r+b', buffering=0) as f:
            offset, = struct.unpack('=q', f.read(8))
            os.pwrite(f.fileno(), struct.pack('=q', offset + seconds), 0)


def has_stalled(c, name, since, command):
    rows = listing(c.coterie(1, 'history', f'/mnt/{name}', '--json', '--since', since))['versions']
    times = [datetime.datetime.fromisoformat(row['time']).timestamp() for row in rows]
    planned = sum(map(int, re.findall(r'pause (\d+)', command)))
    gaps = [b - a for a, b in itertools.pairwise(times)]
    was_temporary = not any(row['path'].endswith('.tmp') for row in rows)
    return not was_temporary or any(gap > 0.8 and abs(gap - planned) > 0.8 for gap in gaps)


def outcome(terminal, top, before, undo):
    wanted = before | {name: entry for name, entry in state(top).items() if name == 'beside'}
    terminal.top = f'/mnt/{top.name}'
    said = terminal.type(undo, check=False)
    if f'Made by {SHOWN}' not in said and '\nTo undo change' not in said:
        return 'wrong', said
    if state(top) == wanted:
        return 'adjoining' if '\nTo undo change' in said else 'whole', said
    if offer := re.search(r'^To undo all \d+: (.*)', said, re.M):
        said += terminal.type(offer[1], check=False)
        return 'adjoining' if state(top) == wanted else 'wrong', said
    return 'warned' if 'the end of a larger change' in said else 'wrong', said


def prepare(c, names):
    """A jump of the clock causes a checkpoint, which must not divide a later save."""
    c.inside(1, 'sh', '-ec', 'd=$(mktemp -dp /run/t); for n; do cp -a /run/t/old $d/$n; done; '
             'chmod 755 $d; "$0" apply $d --to /mnt', c.bin / 'coterie', *names)
    advance_clocks(c, 60)
    c.write(1, 'prepared', names[0])
    c.coterie(1, 'sync', '--checkpoint')


def try_situation(c, terminal, number, line, expected):
    """Returns what went wrong, if anything did."""
    earlier, _, command = line.rpartition(' ## ')
    undo = ('coterie undo .', 'coterie undo . --yes', f'sudo -E {c.bin}/coterie undo .')[number % 3]
    if line == PAUSED:  # the change is in doubt, so it asks all the same
        undo = 'coterie undo . --yes'
    for attempt in range(8):
        name = f'{number}-{attempt}'
        if attempt > 0:
            prepare(c, [name])
        terminal.type(f'cd /mnt/{name}')
        if earlier:
            terminal.type(f'{earlier}; pause 60')
        before, since = state(c.mnt(1) / name), position(c.status(1))
        terminal.since = since
        terminal.type(command)
        assert state(c.mnt(1) / name) != before, line
        found, said = outcome(terminal, c.mnt(1) / name, before, undo)
        if found == expected:
            assert 'steps were pruned' in said or '--checkpoint' not in command, said
            return None
        if not has_stalled(c, name, since, command):
            break
    return f'{line}: {found}\n{said}'


@test(timeout=900, programs=PROGRAMS)
def typed_commands_are_undone(c):
    situations = [*((line, 'whole') for line in WHOLE),
                  *((line, 'adjoining') for line in ADJOINING), (PAUSED, 'adjoining')]
    c.inside(1, 'sh', '-ec', SETUP)
    prepare(c, [f'{n}-0' for n in range(len(situations))])
    with contextlib.closing(Login(c, 1)) as terminal, contextlib.closing(Login(c, 2)) as far:
        far.type('while sleep 0.5; do date >/mnt/heartbeat; done &')
        faults = [try_situation(c, terminal, n, *each) for n, each in enumerate(situations)]
        far.type('kill %1; wait')
    assert not any(faults), '\n'.join(filter(None, faults))
    c.notes.append(f'{len(WHOLE)} of {len(situations)} were undone at once')
    c.wait_equal()


@test(tier='nightly', timeout=1800, programs=(*PROGRAMS, 'ansible-playbook'))
def one_answer_gives_the_right_result(c):
    lines, misses = [*WHOLE, *ADJOINING, PAUSED, *FURTHER], {}
    c.inside(1, 'sh', '-ec', SETUP)
    prepare(c, [f'list{n}' for n in range(len(lines))])
    with contextlib.closing(Login(c, 1)) as terminal:
        for n, line in enumerate(lines):
            earlier, _, command = line.replace(' ## ', '; pause 60 #+ ').rpartition(' #+ ')
            top = c.mnt(1) / f'list{n}'
            terminal.type(f'cd /mnt/{top.name}; {earlier}')
            before, terminal.since = state(top), position(c.status(1))
            terminal.type(command)
            assert state(top) != before, line
            found, said = outcome(terminal, top, before, 'coterie undo .')
            if found not in ('whole', 'adjoining') or said.count('Recent changes') != 1:
                misses[line] = said
    print(f'right in {len(lines) - len(misses)} of {len(lines)}; missed:', *misses, sep='\n')
    assert len(misses) <= 0.02 * len(lines), '\n'.join(itertools.chain(*misses.items()))


@test(timeout=240, programs=PROGRAMS)
def a_script_that_calls_undo_gets_its_own_job(c):
    with contextlib.closing(Login(c, 1)) as terminal:
        for n, (wrapper, left) in enumerate((('setsid -w', '3'), ('', '1'), ('sudo -E', '1'),
                                             ('timeout 900', '1'))):
            terminal.type(f"mkdir /mnt/own{n}; cd /mnt/own{n}; echo 1 | tee a >b; sh -c 'rm b; "
                          f"sudo sed -i s/1/3/ a; {wrapper} {c.bin}/coterie undo . --yes; :'")
            eq((c.read(2, f'own{n}/a'), (c.mnt(2) / f'own{n}/b').exists()),
               (f'{left}\n', left == '1'), wrapper)
        terminal.type('sed -i s/1/2/ a')
        terminal.since = position(c.status(1))
        said = terminal.type('coterie undo .')
        assert said.index('\n-1\n+2\n') < said.index('[y/N]'), said
