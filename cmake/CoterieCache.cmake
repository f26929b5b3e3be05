# Compiles through ccache, so that all clones and build directories share their objects.
# The environment counts only in a new build directory: changing the launcher compiles all again.
set(COTERIE_CACHE "$ENV{COTERIE_CACHE}" CACHE PATH "a directory outside the clone for ccache's objects")
find_program(COTERIE_CCACHE ccache)
if(COTERIE_CACHE AND COTERIE_CCACHE AND NOT CMAKE_C_COMPILER_LAUNCHER)
  # ccache goes by the compiler's name, and shares precompiled headers only for one it knows as GCC.
  set(compiler_type auto)
  if(CMAKE_C_COMPILER_ID STREQUAL GNU)
    set(compiler_type gcc)
  endif()
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_DIR=${COTERIE_CACHE}/objects CCACHE_COMPILERTYPE=${compiler_type}
    # The place of the clone does not count.
    CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
    # A miss costs no run of the preprocessor, and the precompiled header is hashed only once.
    CCACHE_DEPEND=1 CCACHE_INODECACHE=1
    # Precompiled headers need these. No source uses __DATE__ or __TIME__.
    CCACHE_SLOPPINESS=pch_defines,time_macros
    ${COTERIE_CCACHE})
endif()
