# Alerts for Prometheus (rule_files:). Every alert is per node: by `instance`, or whatever labels the scrape adds. coterie-alerts-test.yml
# shows each of them fire.
groups:
  - name: coterie
    rules:
      - alert: CoterieGone
        # Once it fires, it sustains itself until the daemon is back or the machine is no longer scraped.
        expr: >-
          group without (version, alertname, alertstate, severity) (coterie_build_info offset 10m
          or (last_over_time(ALERTS{alertname="CoterieGone", alertstate="firing"}[1d]) and on (instance) up))
          unless ignoring (version) coterie_build_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: coteried has stopped reporting metrics"
          remedy: "systemctl status coterie; coterie doctor; coterie trace --crash shows the cause. Start it with systemctl start coterie"
      - alert: CoterieRestarts
        expr: resets(coterie_uptime_seconds[1h]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: coteried was started {{ $value }} times within an hour"
          remedy: "coterie trace --crash, and the journal of the unit"
      - alert: CoterieStoreFailed
        expr: coterie_store_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the database cannot be written, the node is read-only"
          remedy: "coterie status has the reason: free space or repair the disk, then run coterie scrub"
      - alert: CoterieStoreWaits
        expr: coterie_store_waiting == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: operations wait for the disk"
          remedy: "free space on the filesystem that holds the database; check that the disk responds"
      - alert: CoterieStoreErrors
        expr: increase(coterie_store_errors_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: I/O on the database failed"
          remedy: "check coteried's log, the kernel log and the disk"
      - alert: CoterieRepaired
        expr: increase(coterie_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the database was damaged, and was repaired from memory or peers"
          remedy: "coterie status says what was damaged; check the disk, and what else writes to that directory"
      - alert: CoterieScrubFailed
        expr: coterie_scrub_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the database could not be verified or repaired"
          remedy: "keep coteried running and take a backup; coterie status has the cause; fix it, then run coterie scrub"
      - alert: CoterieServiceFailed
        expr: coterie_service_failed == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the last change to {{ $labels.service }} was not rolled out"
          remedy: "coterie service status has the cause; the next change starts a new rollout"
      - alert: CoterieRunnerStopped
        expr: coterie_service_runner_stopped == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.service }} gets no changes, because the runner is stopped"
          remedy: "systemctl enable --now coterie-service; its journal has the cause"
      - alert: CoterieRolloutStuck
        # A stopped runner and a failure have their own alerts.
        expr: >-
          sum without (phase) (coterie_service_phase{phase!~"current|standby"}) == 1
          unless coterie_service_runner_stopped == 1 unless coterie_service_failed == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.service }} has not caught up with the tree for 15 minutes"
          remedy: "coterie service status shows which node has the turn; coterie status shows the quorum"
      - alert: CoterieServiceRunsNowhere
        expr: min by (service) (coterie_service_phase{phase="standby"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} is on standby on all nodes"
          remedy: "unless that is intended, start it on a node; until then, only its check tests a change"
      - alert: CoterieLocalChanges
        expr: >-
          coterie_service_local_changes > 0 or coterie_service_access_differences > 0
          or coterie_service_new_files > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} files of {{ $labels.service }} differ from the tree"
          remedy: "see coterie service diff on that node, which says what to do"
      - alert: CoterieLocalChangeReplaced
        expr: coterie_service_replaced_changes > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a rollout of {{ $labels.service }} has replaced {{ $value }} local changes"
          remedy: "coterie service status names the saved copies; take what you need from them, then delete them"
      - alert: CoterieScrubOverdue
        expr: coterie_scrub_age_seconds > (coterie_scrub_interval_seconds > 0) + 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: no scrub has ended for {{ $value | humanizeDuration }}"
          remedy: "run coterie scrub; check that the disk responds"
      - alert: CoterieHistoryDamaged
        expr: coterie_scrub_damaged_versions > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} old versions in the history are damaged"
          remedy: "check the disk; coterie history lists them, and coterie history forget removes them"
      - alert: CoterieDiskFull
        expr: coterie_database_free_bytes < 256 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize1024 }}B free for the database"
          remedy: "free space there: a checkpoint needs it"
      - alert: CoterieNotWritable
        expr: coterie_writable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: read-only"
          remedy: "coterie status has the reason, reference/messages.md a remedy for each"
      - alert: CoterieStalled
        expr: coterie_stalled == 1 or increase(coterie_stalls_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: calls fail, or just did, because corosync's ring makes no progress"
          remedy: "coterie doctor on that node names the likely link: check its MTU and packet loss"
      - alert: CoterieDisconnected
        expr: coterie_cluster_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: not connected to corosync"
          remedy: "start corosync; coteried connects by itself"
      - alert: CoterieNoQuorum
        expr: coterie_cluster_quorate == 0 and coterie_cluster_connected == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: no quorum"
          remedy: "start the other nodes, check the network; coterie status has the votes"
      - alert: CoterieNodesMissing
        expr: coterie_cluster_votes < coterie_cluster_votes_expected
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} votes only"
          remedy: "coterie members shows which nodes are online; one more failure may stop all writes"
      - alert: CoterieLinkDown
        expr: coterie_cluster_links_down > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} redundant links are down"
          remedy: "coterie doctor names the link; check its cable, switch and firewall"
      - alert: CoterieQuorumWeak
        # Not coterie_cluster_quorum_weak, which is always 1 with two_node or a quorum device.
        expr: coterie_cluster_quorum_lowered == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the quorum was lowered: the missing nodes may form another one"
          remedy: "bring the missing nodes back, or remove them with coterie cluster remove; coterie doctor names the cause"
      - alert: CoterieMemberExpelled
        expr: coterie_members_expelled > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} members that make no progress"
          remedy: "coterie members shows which; check its disk and load. It rejoins automatically"
      - alert: CoterieMemberSlow
        expr: coterie_member_slow == 1 unless coterie_member_slow_disk == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: node {{ $labels.node }} ({{ $labels.name }}) holds up writes"
          remedy: "run coterie doctor on that node, and check its load, swapping and network"
      - alert: CoterieMemberSlowDisk
        expr: coterie_member_slow_disk == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the disk of node {{ $labels.node }} ({{ $labels.name }}) is slow or hangs"
          remedy: "check the disk of that node's database; if the others have a quorum without it, stop coterie there meanwhile"
      - alert: CoterieMemberJoins
        expr: coterie_members_synced < coterie_members - coterie_members_expelled
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees a member that has not become synced for 15 minutes"
          remedy: "its log and coterie status there say what it waits for"
      - alert: CoterieCatchingUpStuck
        expr: coterie_catching_up == 1 and changes(coterie_catching_up_received_bytes[10m]) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: catching up has stalled"
          remedy: "check the source node that coterie status names, and the network between them"
      - alert: CoterieLags
        expr: coterie_stable_sequence < coterie_sequence and changes(coterie_stable_sequence[5m]) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: operations wait for a member that does not confirm them"
          remedy: "run coterie members to see whose confirmed position is not advancing"
      - alert: CoterieProcessesFenced
        expr: coterie_fenced_processes > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} processes have lost a lock, and their changes fail"
          remedy: "run coterie status there to see which, and restart those programs"
      - alert: CoterieConflicts
        expr: coterie_conflict_records > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} discarded changes are saved on this node"
          remedy: "coterie conflicts: apply or drop them"
      - alert: CoterieConflictsInCluster
        expr: max without (instance) (coterie_conflict_holder_records) > 0
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} holds {{ $value }} conflict records"
          remedy: "run coterie conflicts on that node; if it is gone for good, coterie conflicts forget {{ $labels.node }}"
      - alert: CoterieConflictsInMemory
        expr: coterie_conflict_records_in_memory > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} conflict records could not be written"
          remedy: "free space on the database's filesystem or drop records, then stop the daemon properly"
      - alert: CoterieTreeFull
        expr: coterie_tree_bytes > 0.9 * coterie_tree_bytes_limit or coterie_inodes > 0.9 * coterie_inodes_limit
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: more than 90 % of the tree's limit is used"
          remedy: "remove files, or coterie set tree_size_max=... or inodes_max=..."
      - alert: CoterieSlowFlush
        expr: histogram_quantile(0.99, sum without (of) (rate(coterie_flush_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a flush of the disk takes {{ $value | humanizeDuration }}"
          remedy: "every writer of the cluster waits for it at level file, every fsync at others: check the disk"
      - alert: CoterieSlowWrites
        expr: histogram_quantile(0.99, sum without (kind) (rate(coterie_request_seconds_bucket{kind=~"create|mkdir|unlink|rmdir|rename|link|symlink|setattr|flush"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: writers wait {{ $value | humanizeDuration }}"
          remedy: "coterie_replication_seconds says where the time goes: order (network, corosync), disk, invalidate, acknowledge (another member)"
      - alert: CoterieViewChanges
        expr: increase(coterie_view_changes_total[30m]) > 6
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the cluster's membership changed {{ $value }} times within half an hour"
          remedy: "a flapping network or a starved corosync: check its log; coterie doctor checks its timeouts"
      - alert: CoterieClocks
        expr: abs(coterie_member_clock_behind_seconds) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the clock of node {{ $labels.node }} is off by {{ $value }} s"
          remedy: "run chrony or another NTP client on every node: file times depend on the node that wrote them"
      - alert: CoterieVersions
        expr: count(count by (version) (coterie_build_info)) > 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "nodes have different versions of coteried"
          remedy: "finish the upgrade"
      - alert: CoterieBackupOld
        expr: time() - coterie_backup_last_good_timestamp_seconds > 26 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the last good backup is {{ $value | humanizeDuration }} old"
          remedy: "journalctl -u coterie-backup shows failures, and coterie repo list shows marked backups"
