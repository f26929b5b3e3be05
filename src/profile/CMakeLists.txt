# The pmxcfs profile: coteried-pmxcfs. Only this folder links librrd.
coterie_library(profile USES base core repl store net fs config engine admin daemon pmxcfs_rules
  LIBS PkgConfig::QB PkgConfig::RRD PkgConfig::NETTLE)

add_executable(coteried-pmxcfs bin/main.c)
target_link_libraries(coteried-pmxcfs PRIVATE coterie_profile)
coterie_optimize(coteried-pmxcfs)
install(TARGETS coteried-pmxcfs DESTINATION ${CMAKE_INSTALL_SBINDIR} COMPONENT pmxcfs)

set(unit systemd/coterie-pmxcfs.service)
file(READ ${CMAKE_SOURCE_DIR}/${unit} text)
string(REPLACE /usr/sbin/ ${CMAKE_INSTALL_FULL_SBINDIR}/ text "${text}")
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/${unit} CONTENT "${text}" @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${unit})
install(FILES ${CMAKE_BINARY_DIR}/${unit} DESTINATION lib/systemd/system COMPONENT pmxcfs)
