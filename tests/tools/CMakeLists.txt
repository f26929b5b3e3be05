# The linters, and tests of the scripts in tools/.
add_test(NAME lint.sources COMMAND ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR})
add_test(NAME lint.deep
  COMMAND ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR} --only clang-tidy --deep)
foreach(what shell clang cppcheck)
  add_test(NAME lint.${what}
    COMMAND ${CMAKE_SOURCE_DIR}/cmake/lint.sh ${what} ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
endforeach()
set_tests_properties(lint.sources lint.shell PROPERTIES LABELS full)
set_tests_properties(lint.deep lint.clang lint.cppcheck PROPERTIES LABELS nightly)

coterie_background()

add_test(NAME tools.scripts COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_scripts.py)
set_tests_properties(tools.scripts PROPERTIES LABELS full TIMEOUT 3600)
