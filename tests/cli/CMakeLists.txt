# The commands of `coterie` against a standalone daemon: one CTest entry per group (test_GROUP.py), as in tests/mount.

# coterie_cli_group(GROUP SECONDS LABEL...)
function(coterie_cli_group group seconds)
  add_test(NAME cli.${group}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
  set_tests_properties(cli.${group} PROPERTIES LABELS "${ARGN}" SKIP_RETURN_CODE 77 TIMEOUT ${seconds})
endfunction()

coterie_cli_group(archive 900 full asan-nightly)
coterie_cli_group(load 900 quick asan-nightly)
coterie_cli_group(inode_writer 900 full)
coterie_cli_group(writing 900 full)
coterie_cli_group(repo 900 full asan-nightly)
coterie_cli_group(repo_disk 900 full)
coterie_cli_group(repo_restore 900 full)
coterie_cli_group(repo_pipes 900 nightly)
coterie_cli_group(repo_shared 900 full)
coterie_cli_group(repo_trees 900 full)
coterie_cli_group(released 900 quick asan-nightly)
coterie_cli_group(documents 900 full)
coterie_cli_group(conflicts 900 quick asan)
coterie_cli_group(conflict_paths 900 full asan-nightly)
coterie_cli_group(wrong 900 quick asan-nightly)
coterie_cli_group(options 900 quick asan-nightly)
coterie_cli_group(words 900 quick asan-nightly)
coterie_cli_group(daily 900 quick asan-nightly)
coterie_cli_group(history 900 full asan-nightly)
coterie_cli_group(history_damage 900 full asan-nightly)
coterie_cli_group(history_limits 900 nightly)
coterie_cli_group(revert 900 full asan-nightly)
coterie_cli_group(revert_large 1800 nightly)
coterie_cli_group(history_clocks 900 full)
coterie_cli_group(history_space 900 full)
coterie_cli_group(saves 900 full asan-nightly)
coterie_cli_group(watch 900 full asan-nightly)
coterie_cli_group(txn 900 full asan-nightly)
coterie_cli_group(service 900 full asan-nightly)
coterie_cli_group(service_faults 900 nightly)
coterie_cli_group(trust 900 full asan-nightly)
coterie_cli_group(rules 900 full asan-nightly)
coterie_cli_group(pmxcfs 900 full asan-nightly)
coterie_cli_group(lock 900 quick asan)
coterie_cli_group(restart 900 full asan)
coterie_cli_group(scrub 900 full asan-nightly)
coterie_cli_group(doctor 900 quick asan)
coterie_cli_group(inputs 900 quick asan)
coterie_cli_group(group 900 quick asan)
coterie_cli_group(readers 900 full asan-nightly)
coterie_cli_group(pages 900 full)
coterie_cli_group(rescue_dump 900 full asan-nightly)
coterie_cli_group(messages 900 quick asan)
coterie_cli_group(observe 900 quick asan-nightly)
coterie_cli_group(monitoring 900 full)
coterie_cli_group(progress 900 full asan-nightly)

add_test(NAME cli.conflict_paths_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} conflict_paths)
set_tests_properties(cli.conflict_paths_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800 ENVIRONMENT COTERIE_ROUNDS=100)

add_test(NAME cli.history_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} history)
set_tests_properties(cli.history_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 ENVIRONMENT COTERIE_ROUNDS=40)

add_test(NAME cli.history_clocks_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} history_clocks history_space)
set_tests_properties(cli.history_clocks_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600
  ENVIRONMENT "COTERIE_LONG=1;COTERIE_ROUNDS=20")

add_test(NAME cli.saves_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} saves)
set_tests_properties(cli.saves_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 ENVIRONMENT COTERIE_ROUNDS=40)

add_test(NAME cli.history_damage_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} history_damage)
set_tests_properties(cli.history_damage_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 ENVIRONMENT COTERIE_ROUNDS=500)

add_test(NAME cli.revert_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} revert)
set_tests_properties(cli.revert_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 ENVIRONMENT COTERIE_ROUNDS=60)

add_test(NAME cli.watch_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} watch)
set_tests_properties(cli.watch_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 900 ENVIRONMENT COTERIE_LONG=1)

add_test(NAME cli.scrub_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} scrub)
set_tests_properties(cli.scrub_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600 ENVIRONMENT COTERIE_ROUNDS=300)

add_test(NAME cli.repo_long
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} repo repo_disk repo_shared)
set_tests_properties(cli.repo_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 3600
  ENVIRONMENT "COTERIE_LONG=1;COTERIE_FILES=100000")

# Loaded before the command, to make a slow disk.
add_library(slowread MODULE slowread.c)
target_link_libraries(slowread PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(slowread PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# Loaded before the command, to interrupt a revert between two steps.
add_library(dieatstep MODULE dieatstep.c)
set_target_properties(dieatstep PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# Loaded before the daemon, to imitate a kernel with larger pages.
add_library(largepages MODULE largepages.c)
target_link_libraries(largepages PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(largepages PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
