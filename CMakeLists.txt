cmake_minimum_required(VERSION 3.25)
project(coterie VERSION 0.4.0 LANGUAGES C)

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
pkg_check_modules(GLIB REQUIRED IMPORTED_TARGET glib-2.0)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(NETTLE REQUIRED IMPORTED_TARGET nettle)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3)
pkg_check_modules(FUSE REQUIRED IMPORTED_TARGET fuse3)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(LIBARCHIVE REQUIRED IMPORTED_TARGET libarchive)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
pkg_check_modules(MOUNT REQUIRED IMPORTED_TARGET mount)
pkg_check_modules(CHECK IMPORTED_TARGET check)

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
