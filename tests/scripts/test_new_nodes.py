"""The options that `cluster create` chooses and `cluster add` passes on. Nothing is recorded here,
because the last release chose none."""
import situations
from harness import eq, test
from unrecorded import play

OPTIONS = {'timeout': 2 * situations.TIME_LIMIT, 'programs': (*situations.PROGRAMS, 'nft', 'ss')}
PORTS = r'''
ports() {
        for host; do
                echo "$host:" $(on "$host" ss -Hulnp | awk -F'[: ]+' '/coteried/ { print $5 }')
        done
}
await_paths() { await status_is "$1" "[.members[] | select(.path == \"$2\")] | length == $3"; }
about_port() {
        on "$1" coterie doctor --json | jq -r '.[] | select(.check == "direct port").level' |
                sort -u | xargs echo doctor:
}
'''


@test(**OPTIONS)
def a_new_cluster_has_the_port_and_survives_a_firewall(t):
    *lines, messages, blocked, written, doctor = play(t, PORTS + r'''
        make_hosts alder birch cedar
        must alder coterie cluster create example
        must alder coterie cluster add birch
        must birch coterie cluster add cedar
        await_synced alder birch cedar
        ports alder birch cedar
        sent() {
                for host in alder birch cedar; do on $host coterie status --json; done |
                        jq -s 'map(.counters.messages_sent) | add'
        }
        replace() {
                must alder python3 -c 'if True:
                    import os, sys
                    for n in range(200):
                        with open(sys.argv[1] + ".new", "x") as file:
                            file.write(str(n))
                        os.rename(sys.argv[1] + ".new", sys.argv[1])' "$TREE/$1"
        }
        await_paths alder direct 2
        about_port alder
        before=$(sent)
        replace f
        echo $(($(sent) - before))

        must cedar nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }
                        add rule inet t c udp dport 5415 drop'
        replace g
        await_paths alder blocked 1
        about_port alder
        on cedar grep '' "$TREE/g"
        try doctor on alder coterie doctor''')
    eq(lines, ['alder: 5415', 'birch: 5415', 'cedar: 5415', 'doctor:'])
    assert int(messages) <= 7 * 200, messages  # on the ring alone, a replace takes 9
    eq((blocked, written, doctor), ('doctor: advice', '199', 'doctor: exit 0'))


@test(**OPTIONS)
def a_port_that_is_taken_is_passed_over(t):
    eq(play(t, PORTS + r'''
        make_hosts alder birch cedar
        append alder 'direct-port = 5415' /etc/coterie/stopped-tree.conf
        on birch python3 -c 'if True:
            import signal, socket
            s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            s.bind(("192.0.2.2", 5416))
            signal.pause()' >&2 &
        await on birch sh -c 'ss -Huln | grep :5416'
        append cedar 'direct_port = 0'
        on alder coterie cluster create example --dry-run | grep -o 'would set direct_port = [0-9]*'
        must alder coterie cluster create example
        on alder sh -c 'coterie cluster add birch 2>&1' | grep -o 'port 5416 is taken.* is 5417'
        must alder coterie cluster add cedar
        await_paths alder direct 1
        ports alder birch cedar
        about_port birch'''),
       ['would set direct_port = 5416', 'port 5416 is taken on birch, so its direct_port is 5417',
        'alder: 5416', 'birch: 5417', 'cedar:', 'doctor:'])


@test(**OPTIONS)
def no_port_is_opened_on_request_or_in_an_existing_cluster(t):
    eq(play(t, PORTS + r'''
        make_hosts alder birch cedar
        append alder 'direct_port = 5415'
        must alder coterie cluster create example --direct-port 0
        must alder coterie cluster create example --direct-port 0
        must alder systemctl stop coterie
        must alder coterie cluster create example
        must alder coterie cluster add birch
        append cedar 'direct_port = 0'
        must cedar coterie cluster create other
        ports alder birch cedar
        on birch grep -c -e direct_port -e control_group $CONF'''),
       ['alder:', 'birch:', 'cedar:', '0'])


@test(**OPTIONS)
def an_existing_ring_gets_a_port_only_with_a_key(t):
    eq(play(t, PORTS + r'''
        make_hosts alder birch
        append alder "$(corosync_conf alder)" /etc/corosync/corosync.conf
        append birch "$(corosync_conf birch | sed 's/192.0.2.1/192.0.2.2/; /^totem/a secauth: on
                /^totem/a interface {\nmcastport: 5415\nlinknumber: 0\n}')" \
                /etc/corosync/corosync.conf
        must birch corosync-keygen
        for host in alder birch; do
                must $host systemctl start corosync
                must $host coterie cluster create --existing-ring
                ports $host
                about_port $host
        done'''), ['alder:', 'doctor:', 'birch: 5416', 'doctor:'])


@test(**OPTIONS)
def the_control_group_is_passed_on_where_it_means_the_same(t):
    refused = 'warning: control_group = {} is not passed on to {}: {}'.format
    eq(play(t, PORTS + r'''
        make_hosts alder birch cedar dogwood elm
        give_group() {
                { cat /etc/group; echo "$2"; } >"group.$1"
                must "$1" mount --bind "group.$1" /etc/group
        }
        add() {
                on "$1" sh -c "coterie cluster add $2 2>&1" | grep -o -e 'warning[^;]*' -e '^set.*'
                on "$2" coterie status --json | jq .control_group
                must "$2" coteried --check-config --config $CONF
        }
        give_group alder deploy:x:4243:
        give_group birch deploy:x:4244:
        give_group elm guests:x:4243:
        append alder 'control_group = deploy'
        append dogwood 'control_group = 4243'
        must alder coterie cluster create example
        add alder birch
        try member on birch setpriv --reuid 4242 --regid 4242 --groups 4244 coterie status
        add alder cedar
        add alder dogwood
        add dogwood elm'''),
       ['set control_group = deploy on birch', '"deploy"', 'member: exit 0',
        refused('deploy', 'cedar', 'it has no such group'), '""', '"4243"',
        refused('4243', 'elm', 'that number is not the same group there'), '""'])
