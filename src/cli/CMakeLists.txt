# The `coterie` command. It asks the daemon over the control socket; `coterie check` works offline and links the store's own checker for
# that, so that there is one implementation of what a sound database is.
file(GLOB_RECURSE cli_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
pkg_check_modules(CMAP REQUIRED IMPORTED_TARGET libcmap) # `doctor` reads corosync's statistics
add_executable(coterie ${cli_sources})
target_include_directories(coterie PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(coterie PRIVATE coterie_base coterie_ctl coterie_repl coterie_store PkgConfig::LIBARCHIVE
  PkgConfig::ZLIB PkgConfig::CMAP)
target_compile_definitions(coterie PRIVATE COTERIE_VERSION="${PROJECT_VERSION}")
install(TARGETS coterie DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT cli)

# Completion scripts, from the same table as --help.
set(completions)
foreach(shell bash zsh fish)
  add_custom_command(OUTPUT ${CMAKE_BINARY_DIR}/completion/${shell}
    COMMAND $<TARGET_FILE:coterie> completion ${shell} > ${CMAKE_BINARY_DIR}/completion/${shell} DEPENDS coterie VERBATIM)
  list(APPEND completions ${CMAKE_BINARY_DIR}/completion/${shell})
endforeach()
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/completion)
add_custom_target(completion ALL DEPENDS ${completions})
install(FILES ${CMAKE_BINARY_DIR}/completion/bash DESTINATION share/bash-completion/completions RENAME coterie COMPONENT cli)
install(FILES ${CMAKE_BINARY_DIR}/completion/zsh DESTINATION share/zsh/vendor-completions RENAME _coterie COMPONENT cli)
install(FILES ${CMAKE_BINARY_DIR}/completion/fish DESTINATION share/fish/vendor_completions.d RENAME coterie.fish COMPONENT cli)
