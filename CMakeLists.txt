cmake_minimum_required(VERSION 3.25)
project(coterie VERSION 0.4.0 LANGUAGES C)
if(CMAKE_SIZEOF_VOID_P LESS 8)
  message(FATAL_ERROR "Coterie needs a 64-bit target, but this compiler builds for 32 bits.")
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(CoterieCompiler)   # language level, warnings, sanitizers
include(CoterieOptimize)   # coterie_optimize(): link-time optimization of the daemons
include(CoterieLayers)     # coterie_library(): one folder, one library, one public include directory
include(CoterieFuzz)       # coterie_fuzz(): one source, a fuzzer and a test that replays its corpus
include(CoterieLint)       # the targets lint and tidy
include(CTest)
include(GNUInstallDirs)

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
# docs/guide/install.md lists these versions.
pkg_check_modules(GLIB REQUIRED IMPORTED_TARGET glib-2.0>=2.74)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd>=1.5)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8)
pkg_check_modules(NETTLE REQUIRED IMPORTED_TARGET nettle>=3.8)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.40)
pkg_check_modules(FUSE REQUIRED IMPORTED_TARGET fuse3>=3.14)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson>=2.14)
pkg_check_modules(LIBARCHIVE REQUIRED IMPORTED_TARGET libarchive>=3.6)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib>=1.2.11)
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd>=252)
pkg_check_modules(MOUNT REQUIRED IMPORTED_TARGET mount>=2.38)
pkg_check_modules(CHECK IMPORTED_TARGET check>=0.15)

set(COTERIE_LAYERS base core repl repo store net fs fuse ctl config engine inotify guardian admin daemon cli profile)
foreach(layer ${COTERIE_LAYERS})
  add_subdirectory(src/${layer})
endforeach()
add_subdirectory(docs/man)
add_subdirectory(bench)
if(BUILD_TESTING AND CHECK_FOUND)
  add_subdirectory(tests)
endif()
include(CoteriePackage)    # what is installed beside the programs; Debian packages, source tarball
