# Tests through a real mount: one CTest entry per group (test_GROUP.py). Each runs in namespaces of its own and leaves nothing behind.

# coterie_mount_group(GROUP SECONDS LABEL...)
function(coterie_mount_group group seconds)
  add_test(NAME mount.${group}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
  set_tests_properties(mount.${group} PROPERTIES LABELS "${ARGN}" SKIP_RETURN_CODE 77 TIMEOUT ${seconds})
endfunction()

coterie_mount_group(names 900 quick asan)
coterie_mount_group(attributes 900 quick asan)
coterie_mount_group(content 900 quick asan tsan)
coterie_mount_group(writes 900 quick asan)
coterie_mount_group(events 900 quick asan tsan-nightly)
coterie_mount_group(name_cache 600 full)
coterie_mount_group(temp_names 900 full asan)
coterie_mount_group(locks 600 full asan)
coterie_mount_group(badinput 900 full asan-nightly)
coterie_mount_group(model 900 full asan)
coterie_mount_group(disk 600 full)
coterie_mount_group(full 600 full)
coterie_mount_group(memory 600 nightly)
coterie_mount_group(mapped_log 600 full)
coterie_mount_group(bounds 600 full)
coterie_mount_group(user 600 full)
coterie_mount_group(tools 900 full)
coterie_mount_group(editing 900 full)
coterie_mount_group(programs 900 nightly)
coterie_mount_group(crash 1200 full)
set_property(TEST mount.crash APPEND PROPERTY ENVIRONMENT COTERIE_KILLS=30)
coterie_mount_group(takeover 900 full asan-nightly)
coterie_mount_group(measuring 900 nightly)
coterie_mount_group(powercut 1200 full)
coterie_mount_group(powercut_txn 1200 full)

# Longer at night.
foreach(group "powercut;COTERIE_POWERCUTS=50" "powercut_txn;COTERIE_POWERCUTS=30" "model;COTERIE_MODEL_OPERATIONS=200000" "crash;COTERIE_KILLS=3000" "takeover;COTERIE_KILLS=200" "full;COTERIE_SWEEP=1")
  list(GET group 0 name)
  list(GET group 1 setting)
  add_test(NAME mount.${name}_long
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${name})
  set_tests_properties(mount.${name}_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200 ENVIRONMENT "${setting};COTERIE_TIMEOUT_FACTOR=10")
endforeach()

# The same tests on ext4: that they ask for nothing that a local filesystem does not do.
add_test(NAME mount.tree_on_ext4 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --on ext4 names attributes content)
set_tests_properties(mount.tree_on_ext4 PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 900)
