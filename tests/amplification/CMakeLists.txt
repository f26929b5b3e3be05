# Bytes to disk, at the block device of a loop-mounted image: the short set with upper bounds in the standard tier, the matrix at night.
set(amplify ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/amplify.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

add_test(NAME amplification.bounds COMMAND ${amplify} --short --out ${CMAKE_BINARY_DIR}/amplification/short)
set_tests_properties(amplification.bounds PROPERTIES LABELS standard SKIP_RETURN_CODE 77 TIMEOUT 1800)

add_test(NAME amplification.profile
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/profile_sizes.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(amplification.profile PROPERTIES LABELS standard SKIP_RETURN_CODE 77 TIMEOUT 900)

# amplification.named has every cell of the matrix that has a bound. Of the others, two sizes run at night: one that stays in the
# log, and one that goes to the content file.
set(matrix ${amplify} --quick)
set(matrix_file ${amplify} --quick --level file --synced no)
foreach(name matrix matrix_file)
  add_test(NAME amplification.${name} COMMAND ${${name}} --sizes 1024,131072 --out ${CMAKE_BINARY_DIR}/amplification/${name})
  add_test(NAME amplification.${name}_soak COMMAND ${${name}} --out ${CMAKE_BINARY_DIR}/amplification/${name}_soak)
  set_tests_properties(amplification.${name}_soak PROPERTIES LABELS soak SKIP_RETURN_CODE 77 TIMEOUT 7200)
endforeach()
add_test(NAME amplification.named COMMAND ${amplify} --named --out ${CMAKE_BINARY_DIR}/amplification/named)
add_test(NAME amplification.named_xfs COMMAND ${amplify} --named --fs xfs --out ${CMAKE_BINARY_DIR}/amplification/named_xfs)
add_test(NAME amplification.real COMMAND ${amplify} --real --out ${CMAKE_BINARY_DIR}/amplification/real)
set_tests_properties(amplification.real amplification.matrix amplification.matrix_file amplification.named amplification.named_xfs
  PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 7200)
