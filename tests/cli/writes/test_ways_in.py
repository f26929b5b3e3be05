"""Symlinks that a rule gives to root, taking back, and directories with the mode 1700."""
from harness import eq, group_options, test
from relay import Relay
from shell_host import Host

group_options(__name__, labels=['asan-nightly'])

ROOTS_LINK = "a symlink of root's"
CHECKOUT = '''mkdir -p $T site/{enabled,available/sub}; echo text >site/available/x
    coterie rule add $N mode $P owner=root group=root
    ln -s /etc $T/roots; ln -s available site/alias; ln -s . site/self
    '''
INSIDE = ('../available/x', './../alias/x', '..', '../missing/x', '$T/available/x', 'x')
OUTSIDE = ('../../key', '../../../key', '/etc/hosts', '$M/key', '../roots/hosts', '../self/roots',
           '../self/../key', '../missing/../../key', '../available/sub/../../x')


@test
def a_users_link_is_deployed_unless_it_can_lead_outside(t):
    host = Host(t)
    for name, call in (('apply', 'apply site --to $T'),
                       ('keep', 'apply site --to $T --keep-rights'),
                       ('load', 'load a.tar --merge --into $T')):
        status, said = host.sh(name, f'''{CHECKOUT}
            link() {{ ln -sfn $1 site/enabled/x; chown -Rh deploy: site; tar -C site -cf a.tar .; }}
            for target in {' '.join(OUTSIDE)}; do
                link $target; refused "{ROOTS_LINK}" coterie {call}
            done
            for target in {' '.join(INSIDE)}; do
                link $target; coterie {call}; test $(readlink $T/enabled/x) = $target
            done''')
        eq(status, 0, said)


@test
def a_link_may_not_reach_what_was_never_its_users(t):
    status, said = Host(t).sh('parts', f'''{CHECKOUT}
        ln -s ../available/x site/enabled; chown -Rh deploy: site/enabled
        refused "{ROOTS_LINK}" coterie apply site --to $T
        chown -R deploy: site/available; coterie apply site --to $T
        chown -Rh deploy: site; ln -s ../../x site/available/sub/up; chown -h deploy: site/*/sub/up
        ln -P site/available/sub/up site/twin; tar -C site --sort=name -cf a.tar .
        refused $T/twin coterie load a.tar --merge --into $T''')
    eq(status, 0, said)


@test
def a_rule_does_not_give_a_planted_link_to_root(t):
    host = Host(t)
    for n, (owner, end) in enumerate((('deploy', 'coterie rule remove $N'), ('guest', ':'))):
        status, said = host.sh(f'fix{n}', f'''mkdir -p $T/{{a,b}}; echo old >$M/key
            coterie rule add $N mode $P owner={owner} group={owner} --fix
            as {owner} ln -s ../b $T/a/inside; as {owner} ln -s ../key $T/link; {end}
            to_root="coterie rule add $N mode $P owner=root group=root --replace --fix"
            refused "{ROOTS_LINK}" $to_root; grep -qe --take-back <<<$said
            [[ $said != */inside* ]]
            $to_root --take-back; test ! -L $T/link; is $T/a/inside 'root:root 777' ''')
        eq(status, 0, said)


@test
def a_repeated_take_back_keeps_roots_links(t):
    status, said = Host(t).sh('again', '''mkdir $T
        coterie rule add $N mode $P owner=deploy group=deploy --fix
        take() { coterie rule add $N mode $P "$@" --replace --fix --take-back 2>&1; }
        take owner=root; ln -s /etc/hosts $T; before=$(state)
        said=$(take owner=root); test "$(state)" = "$before"
        grep -q 'nothing was changed' <<<$said; grep -q "kept the symlink .$P/hosts" <<<$said
        take owner=root file=0644; test -L $T/hosts
        coterie rule remove $N; take owner=root; test ! -L $T/hosts
        take owner=root group=deploy dir=0775; as deploy ln -s /etc/hosts $T
        take owner=root group=deploy dir=0775; test -L $T/hosts
        take owner=root group=root; test ! -L $T/hosts
        take owner=alice --expose; take owner=alice --expose''')
    eq(status, 0, said)


@test
def a_take_back_says_whom_the_new_rule_lets_write(t):
    host = Host(t)
    for n, (rule, who) in enumerate((('group=deploy dir=0775', 'members of group 4242'),
                                     ('group=deploy file=0664', 'members of group 4242'),
                                     ('group=root dir=0777', 'all users'),
                                     ('group=root dir=0775', None), ('group=deploy', None))):
        status, said = host.sh(f'open{n}', f'''mkdir $T
            coterie rule add $N mode $P owner=deploy group=deploy --fix
            coterie rule add $N mode $P owner=root {rule} --replace --fix --take-back''')
        eq((status, 'took back' in said, f'{who} write' in said), (0, not who, bool(who)), said)


@test
def a_daemon_that_knows_no_hand_overs_still_changes_rules(t):
    d = Host(t).d
    older = Relay(d, unknown=(b'outsiders=', b'take-back'))
    for words in 'add app mode /app owner=1 group=1', 'add other plain /other', 'remove app':
        older.coterie('rule', *words.split()).check_returncode()
    done = older.coterie('rule', 'remove', 'other', '--take-back')
    eq((done.returncode, 'restart` first' in done.stderr), (1, True), done.stderr)
    eq(d.coterie('rule', 'list').stdout, 'other  plain /other\n')


@test
def a_private_sticky_directory_is_not_opened(t):
    host = Host(t)
    for name, call in (('load', 'load a.tar --merge --into $T'),
                       ('keep', 'load a.tar --merge --into $T --keep-rights'),
                       ('restore', 'repo restore repo latest $P/d/e/f --to $M --overwrite')):
        for n, other in enumerate(('d/key', 'd/e/key', 'd/e/f')):
            status, said = host.sh(f'{name}{n}', f'''mkdir -p $T/d/e; echo page >$T/d/e/f
                touch -d yesterday $T/d/e/f; tar -C $T -cf a.tar d
                coterie repo init repo; coterie repo backup repo
                chmod 1700 $T/d; echo secret >$T/{other}
                refused "chmod -t" coterie {call}; advised=${{said##*anyway: }}
                chmod -t $T/d; coterie {call}; cannot_read guest $T/{other}
                chmod +t $T/d; eval "$advised"; is $T/d 'root:root 755' ''')
            eq(status, 0, said)


@test
def what_an_interrupted_run_has_left_needs_no_consent(t):
    status, said = Host(t).sh('left', '''mkdir -p $T/{d/implied,empty}; cd $T; mkfifo d/fifo
        echo text | tee d/implied/f >d/half; ln d/implied/f d/twin; ln -s half d/link; cd
        tar -C $M -cf a.tar --no-recursion . $N{,/empty,/d{,/implied/f,/twin,/half,/link,/fifo}}
        coterie repo init repo; coterie repo backup repo; before=$(state)
        for call in 'load a.tar --merge' "repo restore repo latest --to $M --overwrite"; do
            chmod 1700 $M $T $T/{d,empty}; : >$T/d/half; chmod 1600 $T/d/half
            touch $T/d/.load-0123456789abcdef
            coterie $call; test "$(state)" = "$before"; is $M 'root:root 755'
        done''')
    eq(status, 0, said)


@test
def apply_and_load_put_no_secret_into_a_teammates_file(t):
    status, said = Host(t).sh('team', '''install -dg team -m 775 $T site; as alice touch $T/key
        chmod 600 $T/key; echo secret >site/key; chmod 600 site/key; tar -C site -cf a.tar key
        refused alice coterie apply site --to $T
        refused alice coterie load a.tar --merge --into $T''')
    eq(status, 0, said)
