"""What `service wait`, `service status` and `doctor` tell a member of control_group."""
import situations
from harness import eq, test
from unrecorded import play

OPTIONS = {'timeout': 2 * situations.TIME_LIMIT, 'programs': situations.PROGRAMS}
SITE = r'''
WEB=$TREE/web
deploy() { on "$1" setpriv --reuid 4242 --regid 4242 --groups 4243 "${@:2}"; }
# Each reload waits while the file `hold` exists.
make_service() {
        must "$1" sh -ec "mkdir -p $WEB/sites $WEB/ssl; chown 4242 $WEB/sites; cd $WEB; $CLOSE"
        for host; do
                must "$host" mkdir /etc/coterie/services.d
                append "$host" "path = $WEB
                        target = /var/web
                        check = ! grep -r BAD /var/web
                        reload = while [ -e $PWD/hold ]; do sleep 0.1; done
                        on_failure = revert
                        settle = 200ms" /etc/coterie/services.d/web.conf
                on "$host" setsid sh -c 'echo $$ >>runners; exec coterie service run' >&2 &
        done
        for host; do await on "$host" coterie service status web; done
        must "$1" coterie service wait web
}
standalone() {
        make_hosts alder
        append alder $'control_group = 4243\nstandalone = yes'
        must alder systemctl start coterie
        make_service alder
}
cluster() {
        make_hosts alder birch
        append alder 'control_group = 4243'
        must alder coterie cluster create example
        must alder coterie cluster add birch
        make_service alder birch
}
'''
PRIVATE_FILE = "CLOSE='echo key >ssl/key; chmod 600 ssl/key'\n"
PRIVATE_DIRECTORY = "CLOSE='echo key >ssl/key; chmod 700 ssl'\n"
DEPLOYMENTS = r'''
edit() { deploy alder sh -c "echo $1 >$WEB/sites/shop"; }
try untouched deploy alder coterie service wait web
touch hold
edit new
try held deploy alder coterie service wait web --timeout 2s
rm hold
must alder touch "$TREE/unrelated"
try released deploy alder coterie service wait web
on $last cat /var/web/sites/shop
deploy alder coterie service status | awk 'NR > 1 { print $3, $4 }' | uniq
digest=$(on alder coterie service status --json | jq -er '.[0].nodes[0].loaded') || give_up digest
for question in 'node get' 'service status --json' log; do deploy $last coterie $question; done |
        grep -c "$digest"
edit BAD
try bad deploy alder coterie service wait web
on $last cat /var/web/sites/shop

edit good
must alder coterie service wait web
for pid in $(<runners); do kill -STOP $pid $(ps -o pid= --ppid $pid); done
edit unnoticed
try paused deploy alder coterie service wait web --timeout 2s
'''
TOLD = ['untouched: exit 0', 'held: exit 1', 'released: exit 0', 'new', 'current private', '0',
        'bad: exit 1', 'new', 'paused: exit 1']


@test(**OPTIONS)
def wait_with_a_private_file(t):
    eq(play(t, SITE + PRIVATE_FILE + 'standalone; last=alder' + DEPLOYMENTS), TOLD)


@test(**OPTIONS)
def wait_with_a_private_directory_in_a_cluster(t):
    eq(play(t, SITE + PRIVATE_DIRECTORY + 'cluster; last=birch' + DEPLOYMENTS), TOLD)


@test(**OPTIONS)
def wait_after_a_restart_with_a_hard_link_or_a_private_link_target(t):
    eq(play(t, SITE + PRIVATE_DIRECTORY + r'''
        standalone
        must alder systemctl restart coterie
        try restarted deploy alder coterie service wait web
        must alder sh -ec "cd $TREE; install -o 4242 /dev/null outside; ln outside web/linked
                           coterie service wait web"
        deploy alder sh -c "echo new >$TREE/outside"
        try linked deploy alder coterie service wait web
        on alder cat /var/web/linked
        must alder sh -ec "cd $TREE; mkdir -m 700 keys; echo key >keys/k; ln -s ../keys/k web/k
                           coterie service wait web"
        deploy alder sh -c "echo new >$WEB/sites/shop"
        try symlinked deploy alder coterie service wait web
        on alder cat /var/web/sites/shop'''),
       ['restarted: exit 0', 'linked: exit 0', 'new', 'symlinked: exit 0', 'new'])


@test(**OPTIONS)
def doctor_calls_nothing_a_fault_that_the_user_may_not_examine(t):
    eq(play(t, SITE + PRIVATE_DIRECTORY + r'''
        cluster
        examine() {
                "$@" coterie doctor --json >found
                echo "doctor: exit $?"
                jq -r '.[] | "\(.level) \(.check)"' found |
                        grep -E '^fault|(database|corosync|service|daemon|disk)$' |
                        grep -v ^ok | sort -u | paste -sd,
        }
        must alder chmod 700 /var/lib/coterie
        examine deploy alder
        must alder chmod 600 /etc/corosync/corosync.conf /etc/coterie/services.d/web.conf
        examine deploy alder
        must alder chmod 700 /etc/coterie /etc/corosync /var/lib
        examine deploy alder
        examine on birch setpriv --reuid 4244 --regid 4244 --clear-groups | cut -d, -f1'''),
       ['doctor: exit 0', 'unseen database',
        'doctor: exit 0', 'unseen corosync,unseen database,unseen service',
        'doctor: exit 0', 'unseen corosync,unseen database,unseen disk,unseen service',
        'doctor: exit 1', 'unseen daemon'])
