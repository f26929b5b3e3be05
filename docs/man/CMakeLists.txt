# Manual pages: sources with the programs' own descriptions of commands and options filled in.
find_package(Python3 COMPONENTS Interpreter)
if(NOT Python3_FOUND)
  message(WARNING "no python3: no manual pages")
  return()
endif()
set(pages)
foreach(page coteried.8 coterie.1 coterie-adapter.1 coterie.conf.5 mount.coterie.8 coteried-pmxcfs.8)
  string(REGEX REPLACE ".*\\." "" section ${page})
  add_custom_command(OUTPUT ${CMAKE_BINARY_DIR}/man/${page}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/fill.py ${CMAKE_CURRENT_SOURCE_DIR}/${page}.in ${CMAKE_BINARY_DIR}/man/${page}
      ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${PROJECT_VERSION}
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${page}.in ${CMAKE_CURRENT_SOURCE_DIR}/fill.py coterie coteried VERBATIM)
  list(APPEND pages ${CMAKE_BINARY_DIR}/man/${page})
  if(section STREQUAL 1)
    set(component cli)
  elseif(page STREQUAL coteried-pmxcfs.8)
    set(component pmxcfs)
  else()
    set(component daemon)
  endif()
  add_custom_command(OUTPUT ${CMAKE_BINARY_DIR}/man/${page}.gz COMMAND gzip -9nfk ${CMAKE_BINARY_DIR}/man/${page}
    DEPENDS ${CMAKE_BINARY_DIR}/man/${page} VERBATIM)
  list(APPEND pages ${CMAKE_BINARY_DIR}/man/${page}.gz)
  install(FILES ${CMAKE_BINARY_DIR}/man/${page}.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} COMPONENT ${component})
endforeach()
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/man)
add_custom_target(man ALL DEPENDS ${pages})
