coterie_library(base LIBS PkgConfig::ZSTD PkgConfig::GLIB Threads::Threads)
target_link_libraries(coterie_base PRIVATE PkgConfig::ISAL PkgConfig::MOUNT PkgConfig::NETTLE)
# xxhash is used header-only: its include directory, not its library.
target_include_directories(coterie_base SYSTEM PRIVATE ${XXHASH_INCLUDE_DIRS})
# gcc -Og refuses the inlining that xxhash forces.
set_property(SOURCE hash.c PROPERTY COMPILE_DEFINITIONS $<$<CONFIG:Debug>:XXH_NO_INLINE_HINTS=1>)
if(COTERIE_SANITIZE)
  set_property(SOURCE invariant.c PROPERTY COMPILE_DEFINITIONS COTERIE_SANITIZED)
endif()
