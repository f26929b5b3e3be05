"""Each command that changes the tree, against each hazard.

The tree has an origin state at first, of which each command takes its own kind of copy. Then the
hazard arises, and the command brings the path back. A cell names the option that its refusal asks
for, or says what has become of the path."""
import stat
import time
from dataclasses import dataclass

from harness import eq, group_options, test
from path_records import item, save
from shell_host import Host

group_options(__name__, labels=['asan-nightly'])

SERVICE = '''mkdir -p services bin
printf '%s\\n' "path = $T" "target = $PWD/local" 'install = merge' 'reload = true' 'settle = 1ms' \\
        "check = ! grep -rq BAD $PWD/local" >services/app.conf
printf '#!/bin/sh\\nexit 1\\n' >bin/systemctl; chmod +x bin/systemctl; PATH=$PWD/bin:$PATH
'''
INSTALL = '''coterie service run >runner.log 2>&1 & runner=$!
for _ in {1..20}; do coterie service wait app --timeout 10s && break; sleep 0.1; done
kill $runner; wait $runner || true
'''
MODE = '--mode $(stat -c %a origin/$F)'

# The copy that it needs besides ./origin, what it does once the hazard is there, and the command.
COMMANDS = {
    'put': ('', '', f'coterie put $T/$F {MODE} <origin/$F'),
    'edit': ('', '', f'VISUAL="cp origin/$F" coterie edit $T/$F {MODE} </dev/null'),
    'apply': ('', '', 'coterie apply origin --to $T'),
    'exact': ('', '', 'coterie apply origin --to $T --delete --times'),
    'load': ('', '', 'tar -C origin -c . | coterie load --merge --into $T'),
    'restore': ('coterie repo init repo; coterie repo backup repo', '',
                'coterie repo restore repo latest $P/$F --to $M --overwrite'),
    'revert': ('then=$(position)', '', 'coterie revert $T/$F --to $then'),
    'undo': ('then=$(position)', '', 'coterie undo $T/$F --from $then --to $(position) --yes'),
    'conflict': ('', '', 'coterie conflicts apply $P/$F'),
    'publish': ('', INSTALL + 'cp -a origin/. local', 'coterie service publish app --new'),
    'adopt': ('', 'cp -a origin local; find $T -mindepth 1 -delete',
              'coterie service adopt app $PWD/local --yes'),
}


@dataclass
class Hazard:
    cells: str  # in the order of COMMANDS; "-" where the command cannot meet it
    later: str
    probe: str  # prints what has become of the path
    file: str = 'd/f'
    mode: int = 0o644
    directory_mode: int = 0o755
    content: str = 'text'


REMOVE = 'rm $T/$F; '
RULE = REMOVE + 'coterie rule add $N mode $P --fix '


def who_reads(user):
    return f'if reads {user} $T/$F text; then echo open; else grep -qx text $T/$F; echo closed; fi'


HAZARDS = {
    #   put       edit      apply      exact    load       restore  revert   undo     conflict
    #   publish   adopt
    # This one takes the whole tree, and so comes first.
    'it is the corosync.conf in force': Hazard(
        'text     text      text       text     now        follow   follow   follow   text '
        '-        -', 'echo now >$T/$F; mount -t tmpfs tmpfs /etc/corosync; cp $T/$F /etc/corosync',
        'cat $T/$F', file='corosync.conf'),
    'a rule gives a private file to a user': Hazard(
        '--expose --expose  --expose   --expose --expose   --expose --expose --expose --expose '
        '--expose --expose', RULE + 'owner=deploy group=deploy', who_reads('deploy'), mode=0o600),
    'a rule opens a private file': Hazard(
        '--expose --expose  --expose   --expose --expose   --expose --expose --expose --expose '
        '--expose --expose', RULE + 'file=0644', who_reads('guest'), mode=0o600),
    'a rule opens a private directory': Hazard(
        'open     open      --expose   --expose --expose   --expose --expose --expose --expose '
        '--expose --expose',
        REMOVE + 'rmdir $T/d; coterie rule add $N mode $P dir=0755; mkdir $T/d',
        who_reads('guest'), directory_mode=0o700),
    'a rule lets everybody write': Hazard(
        '--expose --expose  --expose   --expose --expose   --expose --expose --expose --expose '
        '--expose --expose', RULE + 'file=0666 --expose', who_reads('guest')),
    'a rule gives a public file to a user': Hazard(
        'open     open      open       open     open       open     open     open     open '
        'open     open', RULE + 'owner=deploy group=deploy', who_reads('deploy')),
    'a default ACL admits a group': Hazard(
        'open     open      --expose   closed   --expose   closed   closed   closed   closed '
        'closed   -', REMOVE + 'setfacl -dm g:team:rX $T/d', who_reads('alice'), mode=0o640),
    'its directory was private': Hazard(
        'open     open      --restrict closed   --restrict --expose --expose --expose --expose '
        '--expose closed', REMOVE + 'chmod 755 $T/d', who_reads('guest'), directory_mode=0o700),
    'it is private now': Hazard(
        'open     closed    closed     --expose closed     --expose open     open     --expose '
        'open     -', 'echo now >$T/$F; chmod 600 $T/$F', who_reads('guest')),
    'it is public now': Hazard(
        'closed   open      --restrict closed   --restrict closed   closed   closed   closed '
        'closed   -', 'echo now >$T/$F; chmod 644 $T/$F', who_reads('guest'), mode=0o600),
    'a user has planted it': Hazard(
        'sticky   sticky    root       root     root       root     root     root     root '
        '-        -', REMOVE + 'as guest touch $T/$F', 'stat -c %U $T/$F', directory_mode=0o1777),
    'its mount is read-only': Hazard(
        'Read-only ' * 11, 'echo now >$T/$F; after() { mount --bind -o ro $T $T; }', 'echo wrote'),
    'its directory is a lock': Hazard(
        'made     made      spared     spared   spared     lock     spared   spared   made '
        'spared   spared', REMOVE + 'coterie rule add $N lock $P/d after=1h',
        'if test -e $T/$F; then echo made; else echo spared; fi'),
    "a service's check fails": Hazard(
        'check    check     check      check    BAD        BAD      BAD      BAD      BAD '
        'check    check', 'echo now >$T/$F', 'cat $T/$F', content='BAD'),
}
REASONS = '--restrict', '--expose', 'Read-only', 'sticky', 'follow', 'lock', 'check'


def outcome(host, name, hazard, command):
    copy, prepare, call = COMMANDS[command]
    at_root = '/' not in hazard.file
    path = '' if at_root else f'/{name}'
    if command == 'conflict':
        save(host.d, item(f'{path}/d', mode=stat.S_IFDIR | hazard.directory_mode),
             item(f'{path}/{hazard.file}', f'{hazard.content}\n'.encode(),
                  mode=stat.S_IFREG | hazard.mode))
    status, said = host.sh(name, f'''T=$M{path} P={path} F={hazard.file}; after() {{ :; }}
        mkdir -p $T/d origin; echo other >$T/other; echo {hazard.content} >$T/$F
        chmod {hazard.mode:o} $T/$F; chmod {hazard.directory_mode:o} $T/d; cp -a $T/* origin
        {copy}
        {hazard.later}
        {'' if at_root else SERVICE}
        {prepare}
        after; before=$(state)
        if {call}; then {hazard.probe}; else test "$(state)" = "$before"; echo refused; fi''')
    if status != 0:
        return said
    last = said.splitlines()[-1]
    return last if last != 'refused' else next((word for word in REASONS if word in said), said)


@test(programs=['setfacl', 'jq'])
def each_command_meets_each_hazard(t):
    host, wrong = Host(t), {}
    for n, (name, hazard) in enumerate(HAZARDS.items()):
        for command, cell in zip(COMMANDS, hazard.cells.split(), strict=True):
            if cell != '-' and (got := outcome(host, f'{command}{n}', hazard, command)) != cell:
                wrong[name, command] = got[-300:], cell
    eq(wrong, {})


@test
def deleting_many_paths_spares_locks_and_the_corosync_conf(t):
    status, said = Host(t).sh('all', '''mkdir -p empty $M/locks/held; touch $M/other
        coterie rule add locks lock '/locks/*' after=1h
        mount -t tmpfs tmpfs /etc/corosync
        echo ring | tee $M/corosync.conf >/etc/corosync/corosync.conf
        coterie apply empty --delete --yes
        test "$(cd $M; echo * locks/*)" = 'corosync.conf locks locks/held' ''')
    eq(status, 0, said)


@test
def all_conflicts_are_applied_but_that_of_the_corosync_conf(t):
    host = Host(t)
    (host.d.mnt / 'corosync.conf').write_text('now\n')
    save(host.d, item('/corosync.conf', b'then\n'), item('/other', b'then\n'),
         when=int(time.time()) + 9)
    status, said = host.sh('all', '''mount -t tmpfs tmpfs /etc/corosync
        cp $M/corosync.conf /etc/corosync
        if coterie conflicts apply --all; then exit 1; fi
        cat $M/corosync.conf $M/other; coterie conflicts list --json | jq -r '.[].path' ''')
    eq((status, 'would not follow' in said, said.split()[-3:]),
       (0, True, ['now', 'then', '/corosync.conf']), said)


@test(programs=['setfacl'])
def the_corrections_of_a_rule_pass_the_same_check(t):
    host = Host(t)
    for n, (tree, rule, harm) in enumerate((
            ('chmod 600 f', 'owner=deploy group=deploy', 'user deploy could read'),
            ('chmod 700 d', 'owner=deploy', 'user deploy could enter'),
            ('chmod 640 f', 'group=team', 'members of group team could read'),
            ('chmod 600 f', 'file=0644', 'other users could read'),
            ('setfacl -m u:guest:- f', 'file=0644', 'user guest could read'),
            (':', 'file=0666', 'other users could write'),
            (':', 'owner=deploy group=team file=0664 dir=2775', None),
            ('chmod 600 f', 'group=team', None),
            ('chmod 700 .; chmod 600 f', 'file=0644', None))):
        add = f'coterie rule add $N mode $P {rule} --fix'
        if harm:
            add = f'refused "{harm}" {add}; {add} --expose'
        status, said = host.sh(f'rule{n}', f'''mkdir -p $T/d; cd $T; echo | tee f >d/f
            {tree}; {add}''')
        eq(status, 0, f'{rule}: {said}')
    status, said = host.sh('both', '''coterie rule add all mode $P file=0644
        coterie rule add keys mode $P/key file=0600; mkdir $T; echo secret >$T/key
        refused "other users could read" coterie rule remove keys --fix''')
    eq(status, 0, said)


@test
def a_group_exposes_nothing_while_the_caller_is_alone_in_it(t):
    status, said = Host(t).sh('group', '''mkdir $T site; echo old | tee $T/f >site/f
        coterie rule add $N mode $P owner=deploy group=deploy --fix; chown -R deploy: site
        exact() { as deploy coterie apply site --to $T --delete --times; }
        chmod -R g+w site; exact; chmod -R g-w $T
        sed '/^deploy/s/$/guest/' /etc/group >group; mount --bind group /etc/group
        refused 'members of group deploy could write' exact
        umount /etc/group; sed 's/4400:4400/4400:4242/' /etc/passwd >passwd
        mount --bind passwd /etc/passwd; refused 'members of group deploy could write' exact''')
    eq(status, 0, said)


@test
def the_advised_command_opens_only_what_was_named(t):
    status, said = Host(t).sh('advice', '''mkdir $T site; echo old >$T/key; chmod 600 $T/key
        coterie rule add $N mode $P/page file=0644; echo new | tee site/key >site/page
        chmod 600 site/page; refused page coterie apply site --to $T
        eval "${said##*anyway: }"; reads guest $T/page new; cannot_read guest $T/key''')
    eq(status, 0, said)


@test
def no_command_is_advised_that_opens_other_paths(t):
    status, said = Host(t).sh('advice', '''mkdir $T site; echo new | tee $T/{key,f} site/{key,f}
        chmod 600 $T/key; chgrp team $T/f; chmod 640 $T/f
        refused $T/key coterie apply site --to $T --owner root:root''')
    eq((status, 'anyway' in said), (0, False), said)


@test
def an_archive_that_leads_into_the_tree_meets_its_rules(t):
    status, said = Host(t).sh('above', '''mkdir -p $T/held; inner=${M##*/}$P
        coterie rule add $N mode $P file=0644; coterie rule add lock lock $P/held after=1h
        mkdir -p $inner/held; echo secret | tee $inner/key >$inner/held/f; chmod 600 $inner/key
        tar -cf a.tar $inner; refused $T/key coterie load a.tar --merge --into ${M%/*}
        coterie load a.tar --merge --into ${M%/*} --expose; test ! -e $T/held/f''')
    eq(status, 0, said)


@test
def a_hard_link_neither_opens_nor_closes_a_path(t):
    status, said = Host(t).sh('links', '''mkdir -p $T/priv priv; echo new >priv/a; ln priv/a b
        echo secret | tee $T/priv/a >$T/b; chmod 600 $T/priv/a; tar -cf a.tar priv/a b
        refused --hard-dereference coterie load a.tar --merge --into $T --keep-rights
        rm $T/b; chmod 644 $T/priv/a; chmod 700 $T/priv; tar --delete -f a.tar priv/a
        refused --expose coterie load a.tar --merge --into $T''')
    eq(status, 0, said)


@test
def a_name_that_is_too_long_matches_no_rule(t):
    status, said = Host(t).sh('long', '''coterie rule add $N mode '*.key' file=0600; mkdir $T
        touch f; tar -cf a.tar --transform s/f/$(printf %0300d 0)/ f
        refused 'too long' coterie load a.tar --into $T''')
    eq(status, 0, said)


@test
def a_secret_is_not_put_into_a_teammates_file(t):
    status, said = Host(t).sh('team', '''install -dg team -m 775 $T; as alice touch $T/key
        echo secret >key; refused --owner coterie put $T/key --mode 0600 <key
        coterie put $T/key --mode 0600 --owner root <key; cannot_read alice $T/key''')
    eq(status, 0, said)


@test(programs=['setfacl', 'jq'])
def no_restore_brings_back_a_way_into_a_directory_that_was_taken_back(t):
    host = Host(t)
    for n, way_in in enumerate(('ln -s ../key link', 'setfacl -dm u:deploy:rwx d', 'chmod 777 d')):
        for name, call in (('revert', 'revert $T --to $then'),
                           ('restore', 'repo restore repo latest $P --to $M --overwrite'),
                           ('load', 'load a.tar --merge')):
            status, said = host.sh(f'{name}{n}', f'''mkdir -p $T/d; ln -s d $T/inside
                coterie rule add $N mode $P owner=deploy group=deploy --fix
                (cd $T; as deploy {way_in}); then=$(position); tar --acls -C $M -cf a.tar $N
                coterie repo init repo; coterie repo backup repo
                coterie rule add $N mode $P owner=root group=root --replace --fix --take-back
                rm -r $T/*; refused 'from user deploy' coterie {call}''')
            eq((status, 'inside' in said), (0, False), said)
