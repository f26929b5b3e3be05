coterie_library(rollout USES base core mounted LIBS PkgConfig::JANSSON)

# The examples of services, as initializers for definitions.c.
file(GLOB examples CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/services.d/*.conf)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${examples})
set(initializers "")
foreach(example ${examples})
  get_filename_component(name ${example} NAME_WLE)
  file(READ ${example} text HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" text ${text})
  string(APPEND initializers "{\"${name}\", \"${text}\"},\n")
endforeach()
file(CONFIGURE OUTPUT generated/service_examples.h CONTENT "@initializers@" @ONLY)
target_include_directories(coterie_rollout PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
