coterie_library(config USES base core)
target_compile_definitions(coterie_config PRIVATE CONFIG_OF_PREFIX="${CMAKE_INSTALL_FULL_SYSCONFDIR}/coterie/coterie.conf")
