coterie_library(daemon USES base core repl store net fs fuse ctl config engine inotify guardian admin LIBS PkgConfig::SYSTEMD)
target_compile_definitions(coterie_daemon PUBLIC COTERIE_VERSION="${PROJECT_VERSION}")

# main() in a folder of its own, so that tests can link all the rest.
add_executable(coteried bin/main.c)
target_link_libraries(coteried PRIVATE coterie_daemon)
coterie_optimize(coteried)
add_executable(mount.coterie bin/mount_coterie.c)
target_link_libraries(mount.coterie PRIVATE coterie_base coterie_config PkgConfig::JANSSON)
# For the type that findmnt shows.
file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK mount.coterie ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/mount.fuse.coterie SYMBOLIC)
install(FILES ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/mount.fuse.coterie DESTINATION ${CMAKE_INSTALL_SBINDIR} COMPONENT daemon)
install(TARGETS coteried mount.coterie DESTINATION ${CMAKE_INSTALL_SBINDIR} COMPONENT daemon)
foreach(unit coterie.service coterie@.service coterie-herald.service coterie-herald@.service) # where this installation has its programs and its configuration
  file(READ ${CMAKE_SOURCE_DIR}/systemd/${unit} text)
  string(REPLACE /usr/sbin/ ${CMAKE_INSTALL_FULL_SBINDIR}/ text "${text}")
  string(REPLACE /etc/coterie/ ${CMAKE_INSTALL_FULL_SYSCONFDIR}/coterie/ text "${text}")
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/systemd/${unit} CONTENT "${text}" @ONLY)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/systemd/${unit})
  install(FILES ${CMAKE_BINARY_DIR}/systemd/${unit} DESTINATION lib/systemd/system COMPONENT daemon)
endforeach()
install(FILES ${CMAKE_SOURCE_DIR}/systemd/coterie.sysusers DESTINATION lib/sysusers.d RENAME coterie.conf COMPONENT daemon)
install(FILES ${CMAKE_SOURCE_DIR}/systemd/coterie.tmpfiles DESTINATION lib/tmpfiles.d RENAME coterie.conf COMPONENT daemon)
