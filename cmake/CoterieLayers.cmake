# coterie_library(NAME [USES layer...] [LIBS target...]): src/NAME becomes the static library coterie_NAME. Its public headers are
# included as <NAME/x.h>; only the layers that it USES are on its include path, so a forbidden include does not compile.
# Sources may be in subfolders, except bin/, which holds programs. A private header in another subfolder is included by its path from
# src/NAME.
function(coterie_library name)
  cmake_parse_arguments(ARG "" "" "USES;LIBS" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
  list(FILTER sources EXCLUDE REGEX "^bin/")
  add_library(coterie_${name} STATIC ${sources})
  target_include_directories(coterie_${name} PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  list(TRANSFORM ARG_USES PREPEND coterie_)
  target_link_libraries(coterie_${name} PUBLIC ${ARG_USES} ${ARG_LIBS})
  coterie_optimize(coterie_${name})
endfunction()
