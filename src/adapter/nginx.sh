# shellcheck shell=bash
# nginx keeps its old workers if it cannot use the files, as with a busy port.

nginx_unit() { echo nginx; }

# The absolute path that the directive `pid` names, if any.
nginx_pid_file() {
        nginx -T 2>/dev/null | sed 's/#.*//' | tr ';{}' '\n' | tr -d "\"'" |
                awk '!found && NF == 2 && $1 == "pid" && $2 ~ /^\// { print $2; found = 1 }'
}

# With another pid file than the unit's, nginx would reload, but fail at its next start.
nginx_check() {
        local own expected
        need pgrep procps
        nginx -t || exit
        own=$(nginx_pid_file)
        expected=$(systemctl show -P PIDFile "$UNIT" 2>/dev/null)
        [[ -z $own || $expected != /* || $(realpath -m "$own") = "$(realpath -m "$expected")" ]] ||
                fail "the pid file is $own, but systemd waits for $expected when it starts" \
                        "nginx; change \`pid\` back, or first set PIDFile= in the unit"
}

# The master blocks signals while it works, and unblocks them only to wait for the next one.
nginx_is_idle() {
        [ "$(grep -Ecs '^(State:\sS.*|(ShdPnd|SigBlk):\s0+)$' "/proc/$1/status")" = 3 ]
}

# `nginx -s reload` looks for the master in the pid file that the new files name. And if only the
# spelling of that path has changed, nginx deletes the file during the reload.
nginx_write_pid_files() {
        local file
        for file in "$(nginx_pid_file)" "$(systemctl show -P PIDFile "$UNIT")"; do
                [[ $file != /* || -s $file ]] || echo "$MASTER" >"$file"
        done
}

nginx_prepare() {
        MASTER=$(main_pid)
        is_alive "$MASTER" || fail "systemd knows no main process of nginx; restart it"
        BEFORE=$(pgrep -P "$MASTER")
        nginx_write_pid_files
}

nginx_confirm() {
        [ -z "$RESTARTED" ] || return 0
        until nginx_is_idle "$MASTER" && sleep 0.1 && nginx_is_idle "$MASTER"; do
                is_alive "$MASTER" || refused "its error log"
                sleep 0.1
        done
        nginx_write_pid_files
        [ "$(pgrep -P "$MASTER" | grep -cvxF "$BEFORE")" -gt 0 ] || refused "its error log"
}

# `return 444` closes the connection without an answer, or resets it.
nginx_health() { [ $# = 0 ] || answers_http "$1" 52 56; }
