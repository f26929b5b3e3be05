# The packages: built once, of this version and, from the source tarball, of another; then each test has roots of its own, in namespaces.
coterie_python_tests()

add_test(NAME package.exposure COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/exposure.sh ${CMAKE_BINARY_DIR}/systemd)
set_tests_properties(package.exposure PROPERTIES LABELS "full;release" SKIP_RETURN_CODE 77)
