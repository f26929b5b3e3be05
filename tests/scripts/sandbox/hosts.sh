# shellcheck shell=bash
# Hosts for the scripts that need a cluster or the pmxcfs profile. They have the packages installed,
# but nothing running. They share the script's directory and its PID namespace.
. /run/sandbox/common.sh || exit

# on HOST COMMAND...
on() { noting_stderr nsenter -t "$(<"/run/hosts/$1")" -m -n -u -w -- "${@:2}"; }

# make_hosts NAME...: they replace the standalone daemon, and have the addresses from 192.0.2.1 on.
make_hosts() {
        local name number=0
        coterie stop >&2
        mkdir /run/hosts
        cp /run/sandbox/systemctl.sh /usr/local/sbin/systemctl
        program /usr/local/sbin/ssh <<'END'
exec nsenter -t "$(<"/run/hosts/${*: -2:1}")" -m -n -u -- sh -c "${*: -1}"
END
        ip link add switch up type bridge
        for name; do
                echo "192.0.2.$((++number)) $name" >>/etc/hosts
                unshare --mount --net --uts /run/sandbox/host.sh "$name" >&2 &
                await test -s "/run/hosts/$name"
                ln -s "$name" "/run/hosts/192.0.2.$number"
                ip link add "$name" up master switch type veth peer name eth0 netns $!
                on "$name" sh -c "ip address add 192.0.2.$number/24 dev eth0 && ip link set eth0 up"
        done
}

unplug() { ip link set "$1" nomaster; }
plug_in() { ip link set "$1" master switch; }

# corosync_conf NAME...: prints a configuration for these hosts.
corosync_conf() {
        local name number=0
        printf '%s\n' 'totem {' 'version: 2' 'cluster_name: example' 'config_version: 1' '}' \
                'quorum {' 'provider: corosync_votequorum' '}' 'nodelist {'
        for name; do
                printf '%s\n' 'node {' "name: $name" "nodeid: $((++number))" \
                        "ring0_addr: 192.0.2.$number" '}'
        done
        echo '}'
}

# status_is HOST CONDITION: whether jq finds that true of its status.
status_is() { on "$1" coterie status --json | jq -en "input | $2"; }

# await_synced HOST...: until they are writable, and are the only members.
await_synced() {
        local name
        for name; do
                await status_is "$name" ".writable and (.members | length == $# and all(.synced))"
        done
}
