# coterie-adapter is one script, so that it works wherever it is copied. It lies beside `coterie`,
# in the build directory too, which is where the commands of definitions find it.
set(parts common.sh apache2.sh bind9.sh haproxy.sh nginx.sh postfix.sh sshd.sh)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${parts})
set(script "")
foreach(part ${parts})
  file(READ ${part} text)
  string(APPEND script "${text}\n")
endforeach()
set(adapter ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/coterie-adapter)
configure_file(coterie-adapter.in ${adapter} @ONLY FILE_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
install(PROGRAMS ${adapter} DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT cli)
