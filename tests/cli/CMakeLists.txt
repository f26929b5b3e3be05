# The commands of `coterie` against a standalone daemon: one CTest entry per group (test_GROUP.py), as in tests/mount.

# Loaded before the command, to make a slow disk.
add_library(slowread MODULE slowread.c)
target_link_libraries(slowread PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(slowread PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# Loaded before the command, to interrupt a revert between two steps.
add_library(dieatstep MODULE versions/dieatstep.c)
set_target_properties(dieatstep PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# Loaded before the daemon, to imitate a kernel with larger pages.
add_library(largepages MODULE processes/largepages.c)
target_link_libraries(largepages PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(largepages PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

coterie_python_tests()
