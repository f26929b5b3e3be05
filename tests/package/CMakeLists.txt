# The packages: built once, of this version and, from the source tarball, of another; then each test has roots of its own, in namespaces.
coterie_python_tests()

add_test(NAME package.exposure COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/exposure.sh ${CMAKE_BINARY_DIR}/systemd)
set_tests_properties(package.exposure PROPERTIES LABELS "full;release" SKIP_RETURN_CODE 77)

# Fortified calls need optimization, and the sanitizer builds are not hardened.
if(CMAKE_BUILD_TYPE MATCHES Rel AND NOT COTERIE_SANITIZE)
  list(TRANSFORM COTERIE_PROGRAMS REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE programs)
  add_test(NAME package.hardening COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/hardening.py
    ${CMAKE_C_COMPILER} ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR} ${programs})
  set_tests_properties(package.hardening PROPERTIES LABELS "quick;release")
endif()
