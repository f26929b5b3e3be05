# Tests through a real mount: one CTest entry per group (test_GROUP.py). Each runs in namespaces of its own and leaves nothing behind.

coterie_python_tests()

# The same tests on ext4: that they ask for nothing that a local filesystem does not do.
add_test(NAME mount.tree_on_ext4 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --on ext4 names attributes content)
set_tests_properties(mount.tree_on_ext4 PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 900)
