# A cluster of three nodes on this machine: namespaces, corosync, one coteried each. One CTest entry per group (test_GROUP.py).

# A member that talks nonsense, to libcpg itself.
pkg_check_modules(COROSYNC_CPG REQUIRED IMPORTED_TARGET libcpg)
add_executable(nonsense nonsense.c)
target_include_directories(nonsense PRIVATE ${CMAKE_SOURCE_DIR}/src/repl)
target_link_libraries(nonsense PRIVATE coterie_repl PkgConfig::COROSYNC_CPG)

add_test(NAME cluster.checker COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_history.py)
set_tests_properties(cluster.checker PROPERTIES LABELS quick TIMEOUT 30)
add_test(NAME cluster.kept_checker COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/workloads/kept.py)
set_tests_properties(cluster.kept_checker PROPERTIES LABELS quick TIMEOUT 30)
add_test(NAME cluster.repeats_checker COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/workloads/check_repeats.py)
set_tests_properties(cluster.repeats_checker PROPERTIES LABELS quick TIMEOUT 60)

# A wall clock that jumps, for the daemons of one nemesis.
add_library(clockjump MODULE clockjump.c)
target_link_libraries(clockjump PRIVATE ${CMAKE_DL_LIBS})
add_library(slowflush MODULE membership/slowflush.c)
add_library(slowstat MODULE caching/slowstat.c)
add_library(heapfigures MODULE workloads/heapfigures.c)
target_link_libraries(heapfigures PRIVATE PkgConfig::ZSTD)
set_target_properties(clockjump slowflush slowstat heapfigures PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

coterie_python_tests()

# Debian's kernels under qemu. Beside other clusters, a guest would get a fraction of a processor.
foreach(series 6.1 6.12)
  add_test(NAME kernel.${series} COMMAND ${CMAKE_SOURCE_DIR}/tests/kernels/boot.sh ${series} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
    ${CMAKE_SOURCE_DIR}/tests/kernels/guest.sh brief)
  add_test(NAME kernel.${series}_permissions COMMAND ${CMAKE_SOURCE_DIR}/tests/kernels/boot.sh ${series} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
    ${CMAKE_SOURCE_DIR}/tests/kernels/permissions.sh)
  set_tests_properties(kernel.${series} kernel.${series}_permissions PROPERTIES LABELS "nightly;guest" SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON)
  add_test(NAME kernel.${series}_soak COMMAND ${CMAKE_SOURCE_DIR}/tests/kernels/boot.sh ${series} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(kernel.${series}_soak PROPERTIES LABELS "soak;guest" ENVIRONMENT COTERIE_KILLS=200 SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON)
endforeach()
set_tests_properties(kernel.6.1_permissions PROPERTIES LABELS "nightly;release;guest")
add_test(NAME kernel.automount COMMAND ${CMAKE_SOURCE_DIR}/tests/kernels/boot.sh 6.1 ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
  ${CMAKE_SOURCE_DIR}/tests/kernels/automount.sh)
set_tests_properties(kernel.automount PROPERTIES LABELS "nightly;guest" SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON)
add_test(NAME kernel.zfs COMMAND ${CMAKE_SOURCE_DIR}/tests/kernels/boot.sh --zfs 6.1 ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
  ${CMAKE_SOURCE_DIR}/tests/kernels/zfs.sh test)
set_tests_properties(kernel.zfs PROPERTIES LABELS "nightly;guest" SKIP_RETURN_CODE 77 TIMEOUT 7200 RUN_SERIAL ON)
