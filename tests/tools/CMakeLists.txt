# The linters, and tests of the scripts in tools/.
add_test(NAME tools.scripts COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_scripts.py)
add_test(NAME lint.sources COMMAND ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR})
foreach(what shell clang style)
  add_test(NAME lint.${what}
    COMMAND ${CMAKE_SOURCE_DIR}/cmake/lint.sh ${what} ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
endforeach()
set_tests_properties(tools.scripts lint.sources lint.shell PROPERTIES LABELS full TIMEOUT 1200)
set_tests_properties(lint.sources PROPERTIES COST 300 PROCESSORS 2) # clang-tidy takes minutes: start first
set_tests_properties(lint.clang lint.style PROPERTIES LABELS nightly TIMEOUT 1200)
