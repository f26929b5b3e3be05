# promtool test rules coterie-alerts-test.yml: a node with which all is well raises none of the alerts, one with which nothing is raises each.
rule_files: [coterie-alerts.yml]
evaluation_interval: 1m
tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'coterie_build_info{instance="a",version="1"}', values: '1x180'}
      - {series: 'coterie_build_info{instance="b",version="1"}', values: '1x180'}
      - {series: 'coterie_uptime_seconds{instance="a"}', values: '0+60x180'}
      - {series: 'coterie_store_failed{instance="a"}', values: '0x180'}
      - {series: 'coterie_cluster_links_down{instance="a"}', values: '0x180'}
      - {series: 'coterie_store_waiting{instance="a"}', values: '0x180'}
      - {series: 'coterie_store_errors_total{instance="a"}', values: '3x180'}
      - {series: 'coterie_repairs_total{instance="a"}', values: '2x180'}
      - {series: 'coterie_scrub_failed{instance="a"}', values: '0x180'}
      - {series: 'coterie_service_failed{instance="a",service="nginx"}', values: '0x180'}
      # a rollout, a restart of the runner and an edit that is published soon; b is on standby
      - {series: 'coterie_service_phase{instance="a",service="nginx",phase="current"}', values: '1x50 0x9 1x120'}
      - {series: 'coterie_service_phase{instance="a",service="nginx",phase="waiting"}', values: '0x50 1x9 0x120'}
      - {series: 'coterie_service_phase{instance="a",service="nginx",phase="standby"}', values: '0x180'}
      - {series: 'coterie_service_phase{instance="b",service="nginx",phase="standby"}', values: '1x180'}
      - {series: 'coterie_service_runner_stopped{instance="a",service="nginx"}', values: '0x12 1x3 0x164'}
      - {series: 'coterie_service_local_changes{instance="a",service="nginx"}', values: '0x30 2x40 0x109'}
      - {series: 'coterie_service_replaced_changes{instance="a",service="nginx"}', values: '0x180'}
      - {series: 'coterie_service_new_files{instance="a",service="nginx"}', values: '0x180'}
      - {series: 'coterie_service_access_differences{instance="a",service="nginx"}', values: '0x180'}
      - {series: 'coterie_scrub_damaged_versions{instance="a"}', values: '0x180'}
      - {series: 'coterie_scrub_age_seconds{instance="a"}', values: '600000+60x180'}
      - {series: 'coterie_scrub_interval_seconds{instance="a"}', values: '604800x180'}
      - {series: 'coterie_scrub_age_seconds{instance="b"}', values: '9000000+60x180'}
      - {series: 'coterie_scrub_interval_seconds{instance="b"}', values: '0x180'}
      - {series: 'coterie_database_free_bytes{instance="a"}', values: '1000000000x180'}
      - {series: 'coterie_writable{instance="a"}', values: '1x180'}
      - {series: 'coterie_stalled{instance="a"}', values: '0x180'}
      - {series: 'coterie_stalls_total{instance="a"}', values: '2x180'}
      - {series: 'coterie_cluster_connected{instance="a"}', values: '1x180'}
      - {series: 'coterie_cluster_quorate{instance="a"}', values: '1x180'}
      - {series: 'coterie_cluster_votes{instance="a"}', values: '3x180'}
      - {series: 'coterie_cluster_votes_expected{instance="a"}', values: '3x180'}
      - {series: 'coterie_cluster_quorum_weak{instance="a"}', values: '1x180'}
      - {series: 'coterie_cluster_quorum_lowered{instance="a"}', values: '0x180'}
      # a node that was upgraded is not gone
      - {series: 'coterie_build_info{instance="c",version="0"}', values: '1x8 stale'}
      - {series: 'coterie_build_info{instance="c",version="1"}', values: '_x9 1x171'}
      - {series: 'coterie_members{instance="a"}', values: '3x180'}
      - {series: 'coterie_members_synced{instance="a"}', values: '2x10 3x170'}
      - {series: 'coterie_members_expelled{instance="a"}', values: '0x180'}
      - {series: 'coterie_member_slow{instance="a",node="2"}', values: '0x180'}
      - {series: 'coterie_member_slow_disk{instance="a",node="2"}', values: '0x180'}
      - {series: 'coterie_member_slow{instance="a",node="3"}', values: '0x180'}
      - {series: 'coterie_member_slow_disk{instance="a",node="3"}', values: '0x180'}
      - {series: 'coterie_catching_up{instance="a"}', values: '1x20 0x160'}
      - {series: 'coterie_catching_up_received_bytes{instance="a"}', values: '0+1000x20 0x160'}
      - {series: 'coterie_sequence{instance="a"}', values: '1+10x180'}
      - {series: 'coterie_stable_sequence{instance="a"}', values: '0+10x180'}
      # a holder that soon closes its lost lock is no alarm
      - {series: 'coterie_fenced_processes{instance="a"}', values: '0x12 1x3 0x164'}
      - {series: 'coterie_conflict_records{instance="a"}', values: '0x180'}
      - {series: 'coterie_conflict_records_in_memory{instance="a"}', values: '0x180'}
      - {series: 'coterie_tree_bytes{instance="a"}', values: '800x180'}
      - {series: 'coterie_tree_bytes_limit{instance="a"}', values: '1000x180'}
      - {series: 'coterie_inodes{instance="a"}', values: '800x180'}
      - {series: 'coterie_inodes_limit{instance="a"}', values: '1000x180'}
      - {series: 'coterie_view_changes_total{instance="a"}', values: '1+0x60 4x120'}
      - {series: 'coterie_member_clock_behind_seconds{instance="a",node="2"}', values: '0.9x90 -0.2x90'}
      - {series: 'coterie_flush_seconds_bucket{instance="a",of="barrier",le="0.016384"}', values: '0+10x180'}
      - {series: 'coterie_flush_seconds_bucket{instance="a",of="barrier",le="+Inf"}', values: '0+10x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="create",le="0.016384"}', values: '0+10x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="create",le="4.194304"}', values: '0+10x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="create",le="+Inf"}', values: '0+10x180'}
      # a lock that is waited for is no slow write
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="lock_wait",le="0.016384"}', values: '0x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="lock_wait",le="+Inf"}', values: '0+10x180'}
      - {series: 'coterie_backup_last_good_timestamp_seconds{instance="a"}', values: '0+60x180'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 15m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 60m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 3h, exp_samples: []}
  - name: nothing is
    interval: 1m
    input_series:
      - {series: 'coterie_build_info{instance="a",version="1"}', values: '1x180'}
      - {series: 'coterie_build_info{instance="b",version="2"}', values: '1x180'}
      - {series: 'coterie_build_info{instance="c",version="1"}', values: '1x170 _x10'}
      - {series: 'coterie_uptime_seconds{instance="a"}', values: '0+60x150 0 60 0 60 0 60 0 60 0 60 0 60 0 60'}
      - {series: 'coterie_store_failed{instance="a"}', values: '0x170 1x10'}
      - {series: 'coterie_store_waiting{instance="a"}', values: '1x180'}
      - {series: 'coterie_store_errors_total{instance="a"}', values: '0x175 1x5'}
      - {series: 'coterie_repairs_total{instance="a"}', values: '0x170 1x10'}
      - {series: 'coterie_scrub_failed{instance="a"}', values: '1x180'}
      - {series: 'coterie_service_failed{instance="a",service="nginx"}', values: '1x180'}
      - {series: 'coterie_service_phase{instance="a",service="nginx",phase="failed"}', values: '1x180'}
      - {series: 'coterie_service_runner_stopped{instance="b",service="nginx"}', values: '1x180'}
      - {series: 'coterie_service_phase{instance="b",service="nginx",phase="unknown"}', values: '1x180'}
      - {series: 'coterie_service_phase{instance="a",service="bind9",phase="waiting"}', values: '1x170 0x9'}
      - {series: 'coterie_service_phase{instance="a",service="bind9",phase="running"}', values: '0x170 1x9'}
      - {series: 'coterie_service_phase{instance="a",service="haproxy",phase="standby"}', values: '1x180'}
      - {series: 'coterie_service_phase{instance="b",service="haproxy",phase="standby"}', values: '1x180'}
      - {series: 'coterie_service_local_changes{instance="a",service="nginx"}', values: '2x180'}
      - {series: 'coterie_service_replaced_changes{instance="a",service="nginx"}', values: '1x180'}
      - {series: 'coterie_scrub_damaged_versions{instance="a"}', values: '1x180'}
      - {series: 'coterie_scrub_age_seconds{instance="a"}', values: '700000+60x180'}
      - {series: 'coterie_scrub_interval_seconds{instance="a"}', values: '604800x180'}
      - {series: 'coterie_database_free_bytes{instance="a"}', values: '100000000x180'}
      - {series: 'coterie_writable{instance="a"}', values: '0x180'}
      - {series: 'coterie_stalled{instance="a"}', values: '1x180'}
      - {series: 'coterie_cluster_connected{instance="a"}', values: '1x180'}
      - {series: 'coterie_cluster_connected{instance="b"}', values: '0x180'}
      - {series: 'coterie_cluster_quorate{instance="a"}', values: '0x180'}
      - {series: 'coterie_cluster_votes{instance="a"}', values: '1x180'}
      - {series: 'coterie_cluster_votes_expected{instance="a"}', values: '3x180'}
      - {series: 'coterie_cluster_quorum_lowered{instance="a"}', values: '1x180'}
      - {series: 'coterie_members{instance="a"}', values: '3x180'}
      - {series: 'coterie_members_synced{instance="a"}', values: '1x180'}
      - {series: 'coterie_members_expelled{instance="a"}', values: '1x180'}
      - {series: 'coterie_member_slow{instance="a",node="2"}', values: '1x180'}
      - {series: 'coterie_member_slow_disk{instance="a",node="2"}', values: '0x180'}
      - {series: 'coterie_member_slow{instance="a",node="3"}', values: '1x180'}
      - {series: 'coterie_member_slow_disk{instance="a",node="3"}', values: '1x180'}
      - {series: 'coterie_catching_up{instance="a"}', values: '1x180'}
      - {series: 'coterie_catching_up_received_bytes{instance="a"}', values: '1000x180'}
      - {series: 'coterie_sequence{instance="a"}', values: '20x180'}
      - {series: 'coterie_stable_sequence{instance="a"}', values: '10x180'}
      - {series: 'coterie_fenced_processes{instance="a"}', values: '2x180'}
      - {series: 'coterie_conflict_records{instance="a"}', values: '5x180'}
      - {series: 'coterie_conflict_holder_records{instance="a",node="2"}', values: '5x180'}
      - {series: 'coterie_conflict_records_in_memory{instance="a"}', values: '1x180'}
      - {series: 'coterie_tree_bytes{instance="a"}', values: '950x180'}
      - {series: 'coterie_tree_bytes_limit{instance="a"}', values: '1000x180'}
      - {series: 'coterie_inodes{instance="a"}', values: '800x180'}
      - {series: 'coterie_inodes_limit{instance="a"}', values: '1000x180'}
      - {series: 'coterie_view_changes_total{instance="a"}', values: '0+1x180'}
      - {series: 'coterie_cluster_links_down{instance="a"}', values: '1x180'}
      - {series: 'coterie_member_clock_behind_seconds{instance="a",node="2"}', values: '-5x180'}
      - {series: 'coterie_flush_seconds_bucket{instance="a",of="barrier",le="0.016384"}', values: '0x180'}
      - {series: 'coterie_flush_seconds_bucket{instance="a",of="barrier",le="2.097152"}', values: '0+10x180'}
      - {series: 'coterie_flush_seconds_bucket{instance="a",of="barrier",le="+Inf"}', values: '0+10x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="create",le="0.016384"}', values: '0x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="create",le="4.194304"}', values: '0+10x180'}
      - {series: 'coterie_request_seconds_bucket{instance="a",kind="create",le="+Inf"}', values: '0+10x180'}
      - {series: 'coterie_backup_last_good_timestamp_seconds{instance="a"}', values: '-90000x180'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 179m
        exp_samples:
          - {labels: '{alertname="CoterieGone"}', value: 1}
          - {labels: '{alertname="CoterieRestarts"}', value: 1}
          - {labels: '{alertname="CoterieStoreFailed"}', value: 1}
          - {labels: '{alertname="CoterieStoreWaits"}', value: 1}
          - {labels: '{alertname="CoterieStoreErrors"}', value: 1}
          - {labels: '{alertname="CoterieRepaired"}', value: 1}
          - {labels: '{alertname="CoterieScrubFailed"}', value: 1}
          - {labels: '{alertname="CoterieServiceFailed"}', value: 1}
          - {labels: '{alertname="CoterieRunnerStopped"}', value: 1}
          - {labels: '{alertname="CoterieRolloutStuck"}', value: 1}
          - {labels: '{alertname="CoterieServiceRunsNowhere"}', value: 1}
          - {labels: '{alertname="CoterieLocalChanges"}', value: 1}
          - {labels: '{alertname="CoterieLocalChangeReplaced"}', value: 1}
          - {labels: '{alertname="CoterieScrubOverdue"}', value: 1}
          - {labels: '{alertname="CoterieHistoryDamaged"}', value: 1}
          - {labels: '{alertname="CoterieDiskFull"}', value: 1}
          - {labels: '{alertname="CoterieNotWritable"}', value: 1}
          - {labels: '{alertname="CoterieStalled"}', value: 1}
          - {labels: '{alertname="CoterieDisconnected"}', value: 1}
          - {labels: '{alertname="CoterieNoQuorum"}', value: 1}
          - {labels: '{alertname="CoterieNodesMissing"}', value: 1}
          - {labels: '{alertname="CoterieLinkDown"}', value: 1}
          - {labels: '{alertname="CoterieQuorumWeak"}', value: 1}
          - {labels: '{alertname="CoterieMemberExpelled"}', value: 1}
          - {labels: '{alertname="CoterieMemberSlow"}', value: 1}
          - {labels: '{alertname="CoterieMemberSlowDisk"}', value: 1}
          - {labels: '{alertname="CoterieMemberJoins"}', value: 1}
          - {labels: '{alertname="CoterieCatchingUpStuck"}', value: 1}
          - {labels: '{alertname="CoterieLags"}', value: 1}
          - {labels: '{alertname="CoterieProcessesFenced"}', value: 1}
          - {labels: '{alertname="CoterieConflicts"}', value: 1}
          - {labels: '{alertname="CoterieConflictsInCluster"}', value: 1}
          - {labels: '{alertname="CoterieConflictsInMemory"}', value: 1}
          - {labels: '{alertname="CoterieTreeFull"}', value: 1}
          - {labels: '{alertname="CoterieSlowFlush"}', value: 1}
          - {labels: '{alertname="CoterieSlowWrites"}', value: 1}
          - {labels: '{alertname="CoterieViewChanges"}', value: 1}
          - {labels: '{alertname="CoterieClocks"}', value: 1}
          - {labels: '{alertname="CoterieVersions"}', value: 1}
          - {labels: '{alertname="CoterieBackupOld"}', value: 1}
  - name: a daemon stays gone, one comes back, one machine is no longer scraped
    interval: 1m
    input_series:
      - {series: 'coterie_build_info{instance="a",version="1"}', values: '1x20 stale'}
      - {series: 'coterie_build_info{instance="b",version="1"}', values: '1x20 stale _x60 1x3000'}
      - {series: 'coterie_build_info{instance="c",version="1"}', values: '1x20 stale'}
      - {series: 'up{instance="a"}', values: '1x3000'}
      - {series: 'up{instance="b"}', values: '1x3000'}
      - {series: 'up{instance="c"}', values: '1x60 stale'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertstate="firing"})'
        eval_time: 26h
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
