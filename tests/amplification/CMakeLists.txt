# Bytes to disk, at the block device of a loop-mounted image: samples of the cases with upper bounds by day, all of them and the matrix at night.
set(amplify ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/amplify.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# bounds(NAME TIER CASE...): these cases of the short set, or all of it.
function(bounds name tier)
  list(TRANSFORM ARGN PREPEND --only= OUTPUT_VARIABLE only)
  add_test(NAME amplification.${name} COMMAND ${amplify} --short ${only} --out ${CMAKE_BINARY_DIR}/amplification/${name})
  set_tests_properties(amplification.${name} PROPERTIES LABELS ${tier} SKIP_RETURN_CODE 77 TIMEOUT 1800)
endfunction()
# A replace at each size; one case of each other kind.
bounds(bounds standard "replace 128 B random" "replace 1024 B text" "replace 4096 B random" "replace 8192 B text"
  "replace 65536 B text" "replace 1048576 B text")
bounds(bounds_full full "replace 1048576 B random" "real PEM, 1024 B" "temp_names, random, 4097 B" "one hot file of 64 KiB"
  "synced replace, text, 32768 B" "level file, replace 128 B" "dd" "identical rewrites" "10,000 creates" "mv, 1 MiB file of random"
  "100 x edit 100 bytes, one file of text" "idle day, lazy_paths" "parts: write, in extents" "isolated update of 1024 B, ext4"
  "isolated update of 1024 B, xfs" "heartbeat, lazytime" "idle")
bounds(bounds_long nightly)

set(profile_sizes ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/profile_sizes.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_test(NAME amplification.profile COMMAND ${profile_sizes} --sizes 1024 65536)
add_test(NAME amplification.profile_long COMMAND ${profile_sizes})
set_tests_properties(amplification.profile PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 900)
set_tests_properties(amplification.profile_long PROPERTIES LABELS nightly SKIP_RETURN_CODE 77 TIMEOUT 1800)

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
