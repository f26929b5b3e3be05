# The packages: built once, of this version and, from the source tarball, of another; then each test has roots of its own, in namespaces.
set(packages ${CMAKE_BINARY_DIR}/package-test)

# coterie_package_test(NAME SECONDS COMMAND...)
function(coterie_package_test name seconds)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT ${seconds} FIXTURES_REQUIRED packages)
endfunction()

coterie_package_test(package.build 7500 build.py ${CMAKE_SOURCE_DIR} ${packages})
set_tests_properties(package.build PROPERTIES FIXTURES_SETUP packages FIXTURES_REQUIRED "")
coterie_package_test(package.install 600 package.py ${packages}/now)
coterie_package_test(package.units 600 units.py ${packages}/now)
coterie_package_test(package.pmxcfs 600 pmxcfs.py ${packages}/now)
coterie_package_test(package.rolling 1200 rolling.py ${packages})

add_test(NAME package.setup COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/setup_cluster.py ${CMAKE_BINARY_DIR})
set_tests_properties(package.setup PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800)

foreach(name boots guide shutdown)
  add_test(NAME package.${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${CMAKE_BINARY_DIR})
  set_tests_properties(package.${name} PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800)
endforeach()
add_test(NAME package.boot COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/boots.py ${CMAKE_BINARY_DIR} mount_units_wait_for_their_trees)
set_tests_properties(package.boot PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 300)

add_test(NAME package.exposure COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/exposure.sh ${CMAKE_BINARY_DIR}/systemd)
set_tests_properties(package.exposure PROPERTIES LABELS full SKIP_RETURN_CODE 77)

add_test(NAME package.operations COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/operations.py ${CMAKE_BINARY_DIR})
set_tests_properties(package.operations PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 5400)

add_test(NAME package.offline COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/offline.py)
set_tests_properties(package.offline PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 60)
