# The pmxcfs profile, on hosts in namespaces of their own.
foreach(group local cluster habits)
  add_test(NAME profile.${group} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
  set_tests_properties(profile.${group} PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 1200)
endforeach()
set_property(TEST profile.local APPEND PROPERTY LABELS asan)
