# shellcheck shell=bash
# What the scripts share. They start in an empty local directory.
export TREE=/etc/cluster.d APP=/etc/cluster.d/app TARGET=/run/work/target

# The run has no result, so it can be neither recorded nor compared.
give_up() {
        echo "$*" | tee /run/given-up >&2
        exit 1
}

command_not_found_handle() { give_up "$1 is not installed"; }

# noting_stderr COMMAND...: if it succeeds and writes to standard error, which cron would mail,
# the current line of the script becomes part of the result.
noting_stderr() {
        local errors=/run/stderr/$SRANDOM status=0
        "$@" 2>"$errors" || status=$?
        [ -s "$errors" ] || return $status
        cat "$errors" >&2
        # What `await` repeats depends on timing.
        if [[ $status = 0 && " ${FUNCNAME[*]} " != *' await '* ]]; then
                sed -n "${BASH_LINENO[-2]}s/^ */STDERR /p" /run/script >>/run/stderr/lines
        fi
        return $status
}

# In the background, write `exec coterie ... &`, so that $! is the program and not a subshell.
coterie() { noting_stderr command coterie "$@"; }

# await COMMAND...: repeats it until it succeeds.
await() {
        local end=$((SECONDS + TIME_LIMIT / 2))
        until "$@" >/dev/null 2>&1; do
                ((SECONDS < end)) || give_up "never succeeded: $*"
                sleep 0.2
        done
}

# try LABEL COMMAND...: prints its exit status, and not its output.
try() {
        noting_stderr "${@:2}" >&2
        echo "$1: exit $?"
}

# files [DIRECTORY]: prints types, modes, owners and contents; by default those of the tree.
files() (
        cd "${1:-$TREE}" || exit
        find . -mindepth 1 -name .coterie -prune -o -printf '%p %y %m %U:%G\n' | sort
        grep -r '' --exclude-dir=.coterie . | sort
)

# keys LABEL: prints the keys and types of the JSON on standard input.
keys() {
        jq -r --arg name "$1" 'paths(type != "object" and type != "array") as $path
                | "KEY \($name) \($path | map(strings) | join(".")) \(getpath($path) | type)"' |
                sort -u
}

position() { coterie status --json | jq -r '"\(.epoch).\(.sequence)"'; }

# program FILE: makes a bash script of standard input.
program() {
        { echo '#!/bin/bash'; cat; } >"$1"
        chmod +x "$1"
}

# on_terminal COMMAND [KEYS]: runs it as `ssh -t` does, and types KEYS when it prints READY.
on_terminal() { python3 -IS /run/sandbox/terminal.py "$@"; }

count_questions() { echo "questions: $(grep -ci 'y/n]')"; }

gone() { ! kill -0 "$1"; }

# start_daemon [OPTION...]
start_daemon() {
        coteried --standalone --db /var/lib/coterie/tree.db --log-size 1M --run-dir /run/coterie \
                --log-file /run/coteried.log "$@" "$TREE"
}

# Hands $APP over to the user "deploy", as the guide says. That user also owns ./site.
hand_over() {
        echo deploy:x:4200:4200::/:/bin/sh >>/etc/passwd
        printf '%s\n' deploy:x:4200: operators:x:4201:deploy >>/etc/group
        coterie stop >&2
        start_daemon --control-group operators
        mkdir -p "$APP"
        install -d -o deploy -g deploy site
        coterie rule add app mode /app owner=deploy group=deploy --fix >&2 || give_up 'no hand-over'
}

as_deploy() { setpriv --reuid deploy --regid deploy --init-groups "$@"; }

# An earlier job has deployed the files a, b and c from ./src to $APP. Each says "old".
deploy_app() {
        mkdir "$APP" src
        echo old | tee src/a src/b >src/c
        setsid -w coterie apply src --to "$APP" >&2 || give_up 'cannot deploy'
}

# start_service [mirror]: the service web installs $APP in $TARGET. Its check refuses "BAD".
start_service() {
        deploy_app
        cat >/etc/coterie/services.d/web.conf <<END
path = $APP
target = $TARGET
install = ${1:-merge}
check = ! grep -r BAD $TARGET
reload = echo reloaded >>$PWD/reloads
settle = 200ms
END
        exec coterie service run >&2 &
        await coterie service wait web
        : >reloads
        sleep 0.2 # so that later changes have other times than the installation
}

# Prints the exit status of `service wait`, and the number of reloads since start_service.
wait_for_service() {
        coterie service wait web --timeout "$((TIME_LIMIT / 2))s" >&2
        echo "wait: exit $?, reloads: $(wc -l <reloads)"
}
