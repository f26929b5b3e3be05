# shellcheck shell=bash
# Apache exits if it cannot use the files, as with a busy port, after the reload has returned.

apache2_unit() { echo apache2; }
apache2_check() { apache2ctl configtest; }
apache2_health() { [ $# = 0 ] || answers_http "$1"; }

apache2_instance() { systemctl show -P InvocationID "$UNIT"; }
apache2_must_restart() { start_settings_differ; }

# A digest, because envvars may hold passwords.
apache2_start_settings() {
        local files
        files=$(apache2ctl -t -D DUMP_INCLUDES 2>/dev/null) || return
        {
                sed -En 's/^ *\([0-9*]+\) //p' <<<"$files" |
                        xargs -rd '\n' grep -Eih '^\s*((Server|Thread)Limit\s|LoadModule\s+mpm_)'
                sed -E '/^\s*(#|$)/d' /etc/apache2/envvars
        } | awk '{ $1 = $1; print }' | sha256sum
}

apache2_pid_file() {
        apache2ctl -t -D DUMP_RUN_CFG 2>/dev/null | sed -n 's/^PidFile: "\(.*\)"$/\1/p'
}

apache2_prepare() {
        PID_FILE=$(apache2_pid_file)
        BEFORE=$(stat -c '%i %y' "$PID_FILE") ||
                fail "apache2 does not have the pid file that its files name; restart it"
}

# Apache writes its pid file anew each time that it has read the files and opened its ports and logs.
apache2_confirm() {
        local now file=${PID_FILE:-$(apache2_pid_file)}
        until now=$(stat -c '%i %y' "$file" 2>/dev/null) && [ "$now" != "${BEFORE:-}" ]; do
                runs || apache2_exited
                sleep 0.1
        done
}

# While systemd cleans up, the unit would look like one that is being stopped on purpose.
apache2_exited() {
        while [[ $(systemctl is-active "$UNIT") = @(active|reloading|deactivating) ]]; do
                sleep 0.1
        done
        refused "its error log"
}
