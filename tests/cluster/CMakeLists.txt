# A cluster of three nodes on this machine: namespaces, corosync, one coteried each. One CTest entry per group (test_GROUP.py).

# A member that talks nonsense, to libcpg itself.
pkg_check_modules(COROSYNC_CPG REQUIRED IMPORTED_TARGET libcpg)
add_executable(nonsense nonsense.c)
target_include_directories(nonsense PRIVATE ${CMAKE_SOURCE_DIR}/src/repl)
target_link_libraries(nonsense PRIVATE coterie_repl PkgConfig::COROSYNC_CPG)

add_test(NAME cluster.checker COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_history.py)
set_tests_properties(cluster.checker PROPERTIES LABELS quick TIMEOUT 30)
add_test(NAME cluster.kept_checker COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/kept.py)
set_tests_properties(cluster.kept_checker PROPERTIES LABELS quick TIMEOUT 30)

# A wall clock that jumps, for the daemons of one nemesis.
add_library(clockjump MODULE clockjump.c)
target_link_libraries(clockjump PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(clockjump PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# These tests run only nightly, as cluster.GROUP_slow.
set(slow_stale_nodes a_majority_restored_from_old_copies_loses an_empty_cluster_joins_the_one_with_data
  with_a_device_only_the_last_writer_starts_alone both_commands_override_wait_for_all)
set(slow_faults stopped_at_full_speed partition_of_all)
set(slow_temp_names a_discarded_replace_is_a_conflict_record the_quorum_is_lost_before_the_rename)
set(slow_open_files a_slow_generator_is_one_change)
set(slow_mounts quiet_paths_are_cached mounts_survive_a_swap_and_a_return)
set(slow_txn a_lost_transaction_has_a_conflict_record_per_path)
set(slow_rules a_discarded_rule_is_a_conflict_record)
set(slow_conf a_silent_refusal_is_undone a_lost_link_is_counted a_member_of_0_2_0_takes_part
  a_refused_edit_in_place_spares_the_old_file members_that_lost_each_other_go_back_by_hand
  a_forced_unknown_key_is_accepted_afterwards a_removal_that_cannot_finish_retires_nobody
  a_survivor_gets_advice_that_works the_ring_is_sound_after_50_days)
set(slow_full newcomer_in_a_busy_cluster)
set(slow_caches nothing_is_stale_on_old_kernels)
set(slow_service a_node_that_dies_in_its_turn_blocks_nobody a_failure_outlasts_its_node
  without_a_quorum_nothing_is_reloaded a_killed_runner_is_no_success
  a_node_without_a_report_is_no_success nginx_and_haproxy_answer_throughout)
set(slow_locks waiting_survives)

foreach(group stale_nodes upgrade conflicts both_sides rules
        net begin share feed inotify caches writers locks lock_torture faults guardian admin conf diagnosis observe badinput security messages matrix
        history away takeover service
        mounts rounds recover heal cut votes full scrub stall open_files temp_names txn fencing)
  set(run ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
  list(TRANSFORM slow_${group} PREPEND --without= OUTPUT_VARIABLE without)
  list(TRANSFORM slow_${group} PREPEND --only= OUTPUT_VARIABLE only)
  add_test(NAME cluster.${group} COMMAND ${run} ${without})
  set_tests_properties(cluster.${group} PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 1200)
  if(only)
    add_test(NAME cluster.${group}_slow COMMAND ${run} ${only})
    set_tests_properties(cluster.${group}_slow PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200)
  endif()
endforeach()
# The groups mostly wait, so they run side by side. COST starts the long ones first.
set_tests_properties(cluster.faults cluster.stale_nodes cluster.upgrade PROPERTIES COST 140)
set_tests_properties(cluster.lock_torture PROPERTIES LABELS nightly)
set_tests_properties(cluster.matrix cluster.badinput PROPERTIES COST 60 PROCESSORS 2)
set_property(TEST cluster.matrix APPEND PROPERTY ENVIRONMENT COTERIE_SECONDS=5)
set_property(TEST cluster.mounts APPEND PROPERTY ENVIRONMENT COTERIE_ROUNDS=30)
# Overloads every processor on purpose.
set_tests_properties(cluster.caches cluster.caches_slow PROPERTIES RUN_SERIAL ON)
set_property(TEST cluster.writers APPEND PROPERTY LABELS tsan)
set_property(TEST cluster.writers APPEND PROPERTY ENVIRONMENT COTERIE_APPENDS=150 COTERIE_READS=750)

# Waits for seconds between its writes.
add_test(NAME cluster.clocks
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} clocks)
set_tests_properties(cluster.clocks PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200)

# Also a quorum device under partitions, and corosync's rarer quorum modes.
add_test(NAME cluster.votes_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} votes)
set_tests_properties(cluster.votes_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200 ENVIRONMENT COTERIE_LONG=1)

# Restarts that keep the mount: a few, and nightly 100, under load from all nodes.
foreach(entry restart restart_long)
  add_test(NAME cluster.${entry}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} restart)
endforeach()
set_tests_properties(cluster.restart PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 1200)
set_tests_properties(cluster.restart_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 ENVIRONMENT COTERIE_LONG=1)

add_test(NAME cluster.takeover_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} takeover)
set_tests_properties(cluster.takeover_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200 ENVIRONMENT COTERIE_KILLS=200)

# A node catches up while the others write at full speed; nightly also a node of version 0.1.0.
foreach(entry busy busy_long)
  add_test(NAME cluster.${entry}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} busy)
endforeach()
set_tests_properties(cluster.busy PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200)
set_tests_properties(cluster.busy_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 2400 RUN_SERIAL ON ENVIRONMENT COTERIE_LONG=1)

# Every kind of damage, and healing on bad days; 500 flipped bits (COTERIE_SEED chooses others).
add_test(NAME cluster.heal_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} heal)
set_tests_properties(cluster.heal_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 5400 ENVIRONMENT "COTERIE_LONG=1;COTERIE_FLIPS=500")

# Also the faults that take long to show.
add_test(NAME cluster.diagnosis_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} diagnosis)
set_tests_properties(cluster.diagnosis_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800 ENVIRONMENT COTERIE_LONG=1)

# Also a wrong MTU and one-way loss, with the default stall_timeout.
add_test(NAME cluster.stall_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} stall)
set_tests_properties(cluster.stall_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800 ENVIRONMENT COTERIE_LONG=1)

# Also SQLite in WAL mode under a partition, and opened on all nodes at once.
add_test(NAME cluster.open_files_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} open_files)
set_tests_properties(cluster.open_files_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 2400 ENVIRONMENT COTERIE_LONG=1)

# Also a paused daemon, leases and a partition.
add_test(NAME cluster.fencing_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} fencing)
set_tests_properties(cluster.fencing_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200 ENVIRONMENT COTERIE_LONG=1)

# Also a transaction of 10,000 paths and 64 MiB.
add_test(NAME cluster.txn_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} txn)
set_tests_properties(cluster.txn_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200 ENVIRONMENT COTERIE_LONG=1)

# Also a restart from version 0.2.0.
add_test(NAME cluster.upgrade_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} upgrade)
set_tests_properties(cluster.upgrade_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 2400 ENVIRONMENT COTERIE_LONG=1)

# 10,000 contended replaces, 20,000 racing creates.
add_test(NAME cluster.mounts_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} mounts)
set_tests_properties(cluster.mounts_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 RUN_SERIAL ON ENVIRONMENT COTERIE_LONG=1)

# Debian's kernels under qemu.
foreach(series 6.1 6.12)
  add_test(NAME kernel.${series} COMMAND ${CMAKE_SOURCE_DIR}/tests/kernels/boot.sh ${series} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(kernel.${series} PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON)
endforeach()

# Random faults; the seed is printed, COTERIE_SEED repeats it.
add_test(NAME cluster.nemesis
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} nemesis)
set_tests_properties(cluster.nemesis PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1500 RUN_SERIAL ON ENVIRONMENT COTERIE_SECONDS=180)

# 20,000 observations by members, after a call elsewhere had returned.
add_test(NAME cluster.stale
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} share --only nothing_is_stale)
set_tests_properties(cluster.stale PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 RUN_SERIAL ON ENVIRONMENT COTERIE_ROUNDS=2500)

# 50,000 changes of files that another node has cached, open and mapped.
add_test(NAME cluster.caches_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} caches --only nothing_is_stale_under_hostile_load)
set_tests_properties(cluster.caches_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON ENVIRONMENT COTERIE_HOSTILE=50000)

# Two nodes append 10,000 lines each; 2,000 names for four that want them; 100,000 reads of files that are replaced.
add_test(NAME cluster.writers_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} writers)
set_tests_properties(cluster.writers_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON
  ENVIRONMENT "COTERIE_APPENDS=10000;COTERIE_CLAIMS=2000;COTERIE_READS=100000")

# Leases, while whatever holds them is killed or cut off, ten times each.
add_test(NAME cluster.lock_torture_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} lock_torture)
set_tests_properties(cluster.lock_torture_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1200 RUN_SERIAL ON ENVIRONMENT COTERIE_ROUNDS=10)

# What is told to who watches: under load, at the end of daemons, switched off.
add_test(NAME cluster.inotify_load
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} inotify_load)
set_tests_properties(cluster.inotify_load PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 900 RUN_SERIAL ON)

# Every workload under every nemesis for 60 s, with the histories checked; one entry per nemesis.
foreach(nemesis partition_of_one partition_of_two partition_of_all asymmetric killed_daemon killed_corosync stopped_daemon stopped_corosync full_disk
        slow_disk clock_jump all_at_once all_at_once_with_corosync restart_loop power_cut_of_one power_cuts_in_turn power_cut_of_all
        power_cut_of_all_unflushed)
  add_test(NAME cluster.pairs.${nemesis}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} matrix)
  set_tests_properties(cluster.pairs.${nemesis} PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 4000 RUN_SERIAL ON
    ENVIRONMENT COTERIE_PAIRS=grouped:${nemesis})
endforeach()

# Also a renamed node, and watchers and mounts after catching up, with lsyncd and 12,000 files.
add_test(NAME cluster.repo
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} repo)
set_tests_properties(cluster.repo PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 600)

add_test(NAME cluster.away_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} away)
set_tests_properties(cluster.away_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800 ENVIRONMENT COTERIE_LONG=1)
