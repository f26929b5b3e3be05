# The linters, and tests of the scripts in tools/.
add_test(NAME tools.scripts COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_scripts.py)
# It starts early, and runs in the processor time that waiting tests leave.
add_test(NAME lint.sources COMMAND nice -n 19 ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR})
add_test(NAME lint.deep
  COMMAND ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR} --only clang-tidy --deep)
foreach(what shell clang cppcheck)
  add_test(NAME lint.${what}
    COMMAND ${CMAKE_SOURCE_DIR}/cmake/lint.sh ${what} ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
endforeach()
set_tests_properties(tools.scripts lint.shell PROPERTIES LABELS full TIMEOUT 1200)
set_tests_properties(lint.sources PROPERTIES LABELS full TIMEOUT 3600 COST 900)
set_tests_properties(lint.deep lint.clang lint.cppcheck PROPERTIES LABELS nightly TIMEOUT 3600)
