"""Everyday calls that write to the tree. None gives a wrong result, and one is refused only where
its source is ambiguous. Each is a script that checks its own result."""
from harness import eq, group_options, test
from shell_host import Host

group_options(__name__, labels=['asan-nightly'])

# `checkout UMASK TEXT [OWNER]` makes ./site with the modes that git would give it.
PRELUDE = r'''
checkout() (
        rm -rf site; umask "$1"; mkdir -p site/css site/.git
        echo "$2" | tee site/index.html >site/css/main.css
        echo true >site/run.sh; chmod +x site/run.sh
        chown -R "${3:-root}:" site
)
deploy() { coterie apply site --to "$T" --delete "$@"; }
as_deploy() { as deploy coterie apply site --to "$T" --delete "$@"; }
public() { checkout 022 old; deploy; }
closed() { public; chgrp -R www-data "$T"; chmod -R o= "$T"; }
handed_over() { public; coterie rule add $N mode $P owner=deploy group=deploy --fix; }
team() { public; setfacl -Rm g:team:rwX,d:g:team:rwX "$T"; }
serves() { reads www-data "$T/index.html" "$1"; reads www-data "$T/css/main.css" "$1"; }
settled() { test -z "$("$@")"; }
pack() { tar -C site --exclude .git -cf site.tar .; }
merge() { coterie load --merge site.tar --into "$T" "$@"; }
back_up() { coterie repo init repo; coterie repo backup repo; }
'''

CLONES = {
    'first deployment': 'checkout 022 new; deploy; serves new; is $T/run.sh "root:root 755"',
    'umask 022': 'public; checkout 022 new; deploy; serves new; settled deploy',
    'umask 002': 'public; checkout 002 new; deploy; serves new; is $T/index.html "root:root 644"; '
                 'settled deploy',
    'umask 007': 'public; checkout 007 new; refused --keep-rights deploy',
    'umask 027': 'public; checkout 027 new; refused --restrict deploy; '
                 'deploy --keep-rights; serves new; settled deploy --keep-rights',
    'umask 077': 'public; checkout 077 new; refused --keep-rights deploy; '
                 'deploy --restrict; is $T "root:root 700"; is $T/index.html "root:root 600"',
    'umask 077 with --chmod': 'public; checkout 077 new; cp -p site/index.html site/more.html; '
                              'deploy --chmod=go+rX; serves new; reads guest $T/more.html new; '
                              'is $T/run.sh "root:root 755"',
    'mktemp -d': 'public; checkout 022 new; chmod 700 site; refused --keep-rights deploy; '
                 'deploy --chmod=D755; serves new',
    'mktemp -d with a key': 'public; checkout 022 new; chmod 700 site; '
                            '(umask 077; echo key >site/site.key); deploy --keep-rights; '
                            'serves new; cannot_read guest $T/site.key',
    'mktemp -d with --expose': 'public; checkout 022 new; chmod 700 site; '
                               'refused --restrict deploy --expose',
    "a user's clone": 'public; checkout 002 new alice; deploy; serves new; '
                      'is $T/index.html "root:root 644"; settled deploy',
    "a user's clone with --owner": 'public; checkout 022 new alice; touch site/more; '
                                   'deploy --owner root:root; is $T/more "root:root 644"',
    'a script becomes executable': 'closed; checkout 022 new; chmod +x site/index.html; '
                                   'chmod -x site/run.sh; deploy; '
                                   'is $T/index.html "root:www-data 750"; '
                                   'is $T/run.sh "root:www-data 640"',
    'a person hears of kept rights': 'closed; checkout 022 new; script -qec '
                                     '"coterie apply site --to $T" /dev/null | grep "not copied"',
    'a dry run': 'public; checkout 077 new; deploy --dry-run 2>&1 | grep -F -e --restrict; '
                 'serves old',
}

SERVICES = {
    'files for a group': 'closed; checkout 022 new; deploy; serves new; '
                         'cannot_read guest $T/index.html; settled deploy',
    'files for a group, with --owner': 'closed; checkout 022 new; '
                                       'refused --expose deploy --owner root:root',
    'all files of a service': 'public; chown -R www-data: $T; checkout 022 new; deploy; '
                              'is $T/index.html "www-data:www-data 644"',
    'one file of a service': 'public; chown www-data: $T/index.html; chmod 600 $T/index.html; '
                             'checkout 002 new; deploy; serves new; '
                             'is $T/index.html "www-data:www-data 600"',
    'giving files to a service': 'public; checkout 022 new; deploy --owner www-data:www-data; '
                                 'is $T/css "www-data:www-data 755"',
    "a service's new key": 'public; chown www-data: $T/index.html; chmod 600 $T/index.html; '
                           'checkout 022 new; chown www-data: site/index.html; '
                           'chmod 600 site/index.html; deploy; serves new',
    'a key beside the site': 'public; (umask 077; echo key >$T/site.key); checkout 022 new; '
                             'printf "# keys\\r\\n*.key\\r\\n" >list; deploy --exclude-from list; '
                             'serves new; is $T/site.key "root:root 600"',
    "a team's ACLs": 'team; checkout 022 new; touch site/more; deploy; serves new; '
                     'as alice touch $T/css/mine; as alice sh -c "echo >>$T/index.html"; '
                     'getfacl $T/more | grep group:team',
    "a team's rule": 'public; coterie rule add $N mode $P group=team file=0664 dir=2775 --fix; '
                     'checkout 022 new; echo more >site/more; deploy; is $T/more "root:team 664"',
    "a team's directory with umask 002":
        'public; chmod g+w $T; coterie rule add $N mode $P group=team --fix; checkout 002 new; '
        '(umask 002; echo more >site/more); deploy; is $T/more "root:team 664"',
    'a script with an ACL': 'closed; setfacl -m u:alice:rX $T $T/index.html; checkout 022 new; '
                            'chmod +x site/index.html; deploy; as alice test -x $T/index.html',
    'a rule for secrets': 'coterie rule add $N mode $P file=0600 dir=0700; checkout 022 new; '
                          'deploy; is $T/index.html "root:root 600"; settled deploy',
    'opening on purpose': 'closed; checkout 022 new; deploy --expose; '
                          'reads guest $T/index.html new',
    'taking the permission to write away':
        'public; chmod 777 $T/css; chmod 666 $T/index.html; chmod u+s $T/run.sh; '
        'setfacl -m u:alice:rw $T/css/main.css; checkout 022 new; deploy --restrict; serves new; '
        'is $T/css "root:root 755"; is $T/index.html "root:root 644"; '
        'is $T/run.sh "root:root 755"; as alice test ! -w $T/css/main.css; '
        'settled deploy --restrict',
    'making a directory sticky': 'public; chmod 777 $T/css; checkout 022 new; chmod 1777 site/css; '
                                 'deploy --restrict; is $T/css "root:root 1777"',
    'closing on purpose': 'public; checkout 022 new; deploy --chmod=o= --owner :www-data; '
                          'serves new; cannot_read guest $T/index.html',
}

USERS = {
    'the deploy user': 'handed_over; checkout 022 new deploy; as_deploy; serves new',
    'the deploy user with umask 002': 'handed_over; checkout 002 new deploy; as_deploy; serves new',
    "the deploy user's own group": 'handed_over; checkout 002 new deploy; as_deploy --dry-run; '
                                   'chmod -R g+w $T; as deploy coterie undo $T --dry-run',
    'the deploy user with umask 077': 'handed_over; checkout 077 new deploy; '
                                      'refused --keep-rights as_deploy; '
                                      'as_deploy --chmod=a+rX; serves new',
    "the server's group with umask 002":
        'public; coterie rule add $N mode $P owner=deploy group=www-data --fix; rm -r $T/css; '
        'checkout 002 new deploy; as_deploy; serves new; is $T/css "deploy:www-data 755"; '
        'is $T/css/main.css "deploy:www-data 644"; settled as_deploy',
    'labelled files': 'handed_over; checkout 022 new deploy; '
                      'setfattr -n security.selinux -v user_home_t site site/index.html; '
                      'setfattr -n security.selinux -v etc_t $T/css/main.css; '
                      'as_deploy; serves new; settled as_deploy',
    'root deploys for the user': 'handed_over; checkout 022 new; echo more >site/more; deploy; '
                                 'serves new; is $T/more "deploy:deploy 644"',
    'handing over an empty private directory':
        'mkdir -m 700 $T; coterie rule add $N mode $P owner=deploy group=deploy --fix',
}

ARCHIVES = {
    'git archive': 'public; checkout 002 new; pack; merge; serves new; '
                   'is $T/index.html "root:root 644"',
    'an archive into files for a group': 'closed; checkout 022 new alice; pack; merge; serves new; '
                                         'is $T/css/main.css "root:www-data 640"',
    'an archive with --owner': 'public; checkout 022 new alice; touch site/more; pack; '
                               'merge --owner www-data; is $T/more "www-data:root 644"; '
                               'is $T/index.html "www-data:root 644"',
    'a private archive': 'public; checkout 077 new; pack; refused --keep-rights merge; '
                         'merge --keep-rights; serves new',
    "a service's empty directory": 'install -do www-data $T; checkout 022 new; chmod 700 site; '
                                   'pack; refused --keep-rights merge; merge --keep-rights; '
                                   'serves new; is $T "www-data:root 755"',
    'a mirror': 'closed; chmod 644 $T/index.html; mkdir -m 700 mirror; for mode in 644 640; do '
                'chmod $mode $T/index.html; tar -C $M -c $N | '
                'coterie load --merge --into mirror --restrict; done; '
                'is mirror/$N/index.html "root:www-data 640"',
    'an archive into ACLs': 'team; checkout 022 new; pack; merge; serves new; '
                            'as alice sh -c "echo >>$T/index.html"',
    'an archive under a rule': 'handed_over; checkout 022 new; pack; merge; serves new',
}

RESTORES = {
    'undo of a chmod': 'public; setsid -w chmod -R go= $T; '
                       'coterie undo $T --yes --change $(position); serves old',
    'undo of a deployment': 'public; checkout 077 new; setsid -w coterie apply site --to $T '
                            '--restrict; coterie undo $T --yes --change $(position); serves old',
    'revert closes again': 'closed; then=$(position); chmod -R o+rX $T; '
                           'coterie revert $T --to $then; is $T "root:www-data 750"',
    'revert after a hand-over': 'public; then=$(position); mv $T/css $M/$N.css; rm $T/index.html; '
                                'coterie rule add $N mode $P owner=deploy group=deploy --fix; '
                                'coterie revert $T --to $then; serves old',
    'one file from a backup': 'closed; back_up; echo new >$T/index.html; chmod 644 $T/index.html; '
                              'coterie repo restore repo latest $P/index.html --to $M --overwrite; '
                              'serves old; is $T/index.html "root:www-data 640"',
    'a directory exactly': 'closed; back_up; chmod -R o+rX $T; chgrp -R root $T; touch $T/more; '
                           'copy=$(mktemp -d); coterie repo restore repo latest $P --to $copy; '
                           'coterie apply $copy$P --to $T --delete --times; '
                           'is $T/index.html "root:www-data 640"; test ! -e $T/more',
    'a copy comes back': 'closed; cp -a $T copy; rm -r $T; coterie apply copy --to $T; '
                         'is $T/css "root:www-data 750"',
}

# Ansible's modules copy their files through a private temporary directory.
TOOLS = {
    'put from a private temporary file': 'public; file=$(mktemp); echo new >$file; '
                                         'coterie put $T/index.html --json <$file; '
                                         'reads guest $T/index.html new',
    'put with a mode and an owner': 'public; echo key | coterie put $T/key --mode 0640 '
                                    '--owner root:www-data; reads www-data $T/key key',
    'put opens a file': 'closed; echo new | coterie put $T/index.html --mode 0644; '
                        'is $T/index.html "root:www-data 644"',
    'put under a rule': 'handed_over; (umask 077; echo new | coterie put $T/index.html); '
                        'echo new | coterie put $T/css/main.css --mode 0644; serves new',
    "a key for a rule's owner": 'handed_over; echo key >key; '
                                'refused --owner coterie put $T/key --mode 0600 <key; '
                                'coterie put $T/key --mode 0600 --owner deploy <key',
    'apply with --json': 'closed; checkout 022 old; deploy --json | jq -e ".changed == false"',
    'a source below a private directory': 'public; checkout 022 new; chmod 700 .; deploy; '
                                          'serves new',
}


def run_all(t, calls):
    host, failures = Host(t), {}
    for n, (name, script) in enumerate(calls.items()):
        status, said = host.sh(f'site{n}', PRELUDE + script)
        if status != 0:
            failures[name] = said[-600:]
    eq(failures, {})


PROGRAMS = ['setfacl', 'setfattr', 'jq']


@test(programs=PROGRAMS)
def clones_with_any_umask(t):
    run_all(t, CLONES)


@test(programs=PROGRAMS)
def trees_of_services_and_teams(t):
    run_all(t, SERVICES)


@test(programs=PROGRAMS)
def directories_that_are_handed_over(t):
    run_all(t, USERS)


@test(programs=PROGRAMS)
def archives(t):
    run_all(t, ARCHIVES)


@test(programs=PROGRAMS)
def restores(t):
    run_all(t, RESTORES)


@test(programs=PROGRAMS)
def calls_of_tools(t):
    run_all(t, TOOLS)
