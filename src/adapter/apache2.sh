# shellcheck shell=bash
# Apache exits if it cannot use the files, as with a busy port, after the reload has returned.

apache2_unit() { echo apache2; }
apache2_check() { apache2ctl configtest; }
apache2_health() { [ $# = 0 ] || answers_http "$1"; }

# Apache writes its pid file anew each time that it has read the files and opened its ports and logs.
apache2_reload() {
        local parent file old new
        parent=$(main_pid)
        file=$(apache2ctl -t -D DUMP_RUN_CFG 2>/dev/null | sed -n 's/^PidFile: "\(.*\)"$/\1/p')
        old=$(stat -c '%i %y' "$file") ||
                fail "apache2 does not have the pid file that its files name; restart it"
        is_alive "$parent" || parent=$(<"$file")
        systemctl reload "$UNIT" || refused "its error log"
        until new=$(stat -c '%i %y' "$file" 2>/dev/null) && [ "$new" != "$old" ]; do
                is_alive "$parent" || apache2_exited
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
