cmake_minimum_required(VERSION 4.4)
project(coterie VERSION 0.11.0 LANGUAGES C)
if(CMAKE_SIZEOF_VOID_P LESS 8)
  message(FATAL_ERROR "Coterie needs a 64-bit target, but this compiler builds for 32 bits.")
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(CoterieCompiler)   # language level, warnings, sanitizers
include(CoterieHarden)     # fortified calls, zeroed variables, read-only relocations
include(CoterieCache)      # objects that are shared between clones
include(CoterieOptimize)   # coterie_optimize(): link-time optimization of the daemons
include(CoteriePrecompile) # coterie_precompile(): precompiled system headers
include(CoterieLayers)     # coterie_library(): one folder, one library, one public include directory
include(CoterieFuzz)       # coterie_fuzz(): one source, a fuzzer and a test that replays its corpus
include(CoterieLint)       # the targets lint and tidy
include(CTest)
include(GNUInstallDirs)

set(CMAKE_TEST_BUILD_DEPENDS ON) # the target test_prep/ENTRY builds what a CTest entry needs
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

include(CoterieLibraries)  # the targets PkgConfig::NAME

set(COTERIE_LAYERS base core repl repo mounted rollout store config net fs fuse ctl engine inotify guardian admin daemon cli profile)
foreach(layer ${COTERIE_LAYERS})
  add_subdirectory(src/${layer})
endforeach()
include(CoterieAnalyzer)   # the preset `analyzer`
# The compiled programs of the packages.
set(COTERIE_PROGRAMS coteried coterie coteried-pmxcfs mount.coterie coterie-generator)
add_custom_target(programs)
add_dependencies(programs ${COTERIE_PROGRAMS})
add_subdirectory(src/adapter)
add_subdirectory(docs/man)
add_subdirectory(bench)
if(BUILD_TESTING AND CHECK_FOUND)
  add_subdirectory(tests)
endif()
coterie_precompile()
include(CoteriePackage)    # what is installed beside the programs; Debian packages, source tarball
