# The fences between layers: pure archives take nothing that acts or changes, no layer includes what it may not, and both checks can
# fail; and no cleanup meets a variable that was never set. Scripts, so that they run the same by hand.
add_test(NAME layers.includes
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/includes.sh ${CMAKE_CURRENT_SOURCE_DIR}/includes.rules ${CMAKE_SOURCE_DIR}/src)

set(pure $<TARGET_FILE:coterie_core> $<TARGET_FILE:coterie_repl>)
add_test(NAME layers.purity COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/purity.sh ${CMAKE_CURRENT_SOURCE_DIR}/purity.allow ${pure})

# The include path that each layer's own sources get.
set(lines)
set(compiled)
foreach(layer ${COTERIE_LAYERS})
  set(target coterie_${layer})
  if(layer STREQUAL cli)
    set(target coterie)
    list(APPEND compiled $<TARGET_OBJECTS:coterie>)
  else()
    list(APPEND compiled $<TARGET_FILE:${target}>)
  endif()
  string(APPEND lines "${layer}: $<TARGET_PROPERTY:${target},INCLUDE_DIRECTORIES>\n")
endforeach()
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/include_paths CONTENT "${lines}")
add_test(NAME layers.planted
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted.sh ${CMAKE_SOURCE_DIR} $<TARGET_FILE:coterie_core> ${CMAKE_CURRENT_BINARY_DIR}/include_paths)

add_test(NAME layers.symbols COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/symbols.sh ${compiled} COMMAND_EXPAND_LISTS)

add_test(NAME layers.structure COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/structure.py ${CMAKE_SOURCE_DIR}/src)

add_test(NAME layers.imports COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/imports.py)

# The code map says what there is.
add_test(NAME layers.map COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/map.py ${CMAKE_SOURCE_DIR})

add_test(NAME layers.cleanups COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/cleanups.sh ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests ${CMAKE_SOURCE_DIR}/bench)

set_tests_properties(layers.includes layers.purity layers.planted layers.symbols layers.structure layers.imports layers.map layers.cleanups PROPERTIES
  LABELS quick ENVIRONMENT "CC=${CMAKE_C_COMPILER};NM=${CMAKE_NM}")
set_tests_properties(layers.planted PROPERTIES LABELS nightly)
