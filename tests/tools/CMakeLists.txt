# The linters, and tests of the scripts in tools/.
add_test(NAME lint.sources COMMAND ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR})
add_test(NAME lint.deep
  COMMAND ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR} --only clang-tidy --deep)
add_test(NAME lint.shell COMMAND ${CMAKE_SOURCE_DIR}/cmake/lint.sh ${CMAKE_SOURCE_DIR})
# The programs compile without a warning by the other compiler, and by GCC with its analyzer.
foreach(preset clang analyzer)
  add_test(NAME lint.${preset} COMMAND ${CMAKE_COMMAND} --workflow --preset ${preset}
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(lint.${preset} PROPERTIES LABELS nightly PROCESSORS 2)
endforeach()
set_tests_properties(lint.sources lint.shell PROPERTIES LABELS full)
set_tests_properties(lint.deep PROPERTIES LABELS nightly)

coterie_background()

add_test(NAME tools.scripts COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_scripts.py)
set_tests_properties(tools.scripts PROPERTIES LABELS full TIMEOUT 3600)
