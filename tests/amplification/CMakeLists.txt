# Bytes to disk, at the block device of a loop-mounted image: the short set with upper bounds in the standard tier, the matrix at night.
set(amplify ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/amplify.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

add_test(NAME amplification.bounds COMMAND ${amplify} --short --out ${CMAKE_BINARY_DIR}/amplification/short)
set_tests_properties(amplification.bounds PROPERTIES LABELS standard SKIP_RETURN_CODE 77 TIMEOUT 1800)

add_test(NAME amplification.matrix COMMAND ${amplify} --quick --out ${CMAKE_BINARY_DIR}/amplification/matrix)
add_test(NAME amplification.matrix_file COMMAND ${amplify} --quick --level file --synced no --out ${CMAKE_BINARY_DIR}/amplification/matrix_file)
add_test(NAME amplification.named COMMAND ${amplify} --named --out ${CMAKE_BINARY_DIR}/amplification/named)
add_test(NAME amplification.named_xfs COMMAND ${amplify} --named --fs xfs --out ${CMAKE_BINARY_DIR}/amplification/named_xfs)
add_test(NAME amplification.real COMMAND ${amplify} --real --out ${CMAKE_BINARY_DIR}/amplification/real)
set_tests_properties(amplification.real amplification.matrix amplification.matrix_file amplification.named amplification.named_xfs
  PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200)
