# POSIX, compared with ext4: a table-driven suite, an exerciser of one file and one of a whole tree.
add_executable(posix_suite posix.c open.c paths.c perm.c create.c link.c rename.c unlink.c attr.c times.c xattr.c acl.c content.c suid.c dir.c
  limits.c handle.c lock.c map.c)
add_executable(posix_fsx fsx.c)
add_executable(posix_stress stress.c)
coterie_python_tests()

# That the exercisers ask for nothing that ext4 does not do.
add_test(NAME posix.exercise_on_ext4 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --on ext4 exercise concurrent)
set_tests_properties(posix.exercise_on_ext4 PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 900)
