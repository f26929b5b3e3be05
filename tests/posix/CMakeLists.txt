# POSIX, compared with ext4: a table-driven suite, an exerciser of one file and one of a whole tree.
add_executable(posix_suite posix.c open.c paths.c perm.c create.c link.c rename.c unlink.c attr.c times.c xattr.c acl.c content.c suid.c dir.c
  limits.c handle.c lock.c map.c)
add_executable(posix_fsx fsx.c)
add_executable(posix_stress stress.c)
set(posix ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

add_test(NAME posix.suite COMMAND ${posix} suite)
add_test(NAME posix.exercise COMMAND ${posix} exercise)
add_test(NAME posix.concurrent COMMAND ${posix} concurrent)
set_tests_properties(posix.suite posix.exercise posix.concurrent PROPERTIES LABELS "full;asan" SKIP_RETURN_CODE 77 TIMEOUT 900)
set_tests_properties(posix.suite posix.exercise PROPERTIES LABELS "full;asan-nightly")
set_property(TEST posix.concurrent APPEND PROPERTY LABELS tsan)
set_property(TEST posix.concurrent APPEND PROPERTY ENVIRONMENT COTERIE_CONCURRENT_ROUNDS=150)

# That the exercisers ask for nothing that ext4 does not do; and longer at night.
add_test(NAME posix.exercise_on_ext4 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --on ext4 exercise concurrent)
set_tests_properties(posix.exercise_on_ext4 PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 900)
add_test(NAME posix.exercise_long COMMAND ${posix} exercise concurrent)
set_tests_properties(posix.exercise_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200
  ENVIRONMENT "COTERIE_EXERCISE_CALLS=200000;COTERIE_CONCURRENT_ROUNDS=10000;COTERIE_TIMEOUT_FACTOR=20")
add_test(NAME posix.temp_names COMMAND ${posix} temp_names)
set_tests_properties(posix.temp_names PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 900)
add_test(NAME posix.links COMMAND ${posix} links)
set_tests_properties(posix.links PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 900)
