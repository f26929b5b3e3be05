# Language, warnings and sanitizers, for every target alike.
set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_C_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_C_COMPILER_ID}}")
  message(FATAL_ERROR "Coterie needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, but "
    "${CMAKE_C_COMPILER} is version ${CMAKE_C_COMPILER_VERSION}. Name a newer compiler in CC, and "
    "remove ${CMAKE_BINARY_DIR}/CMakeCache.txt.")
endif()
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# Enough for stacks with line numbers. Describing the variables too takes a seventh longer; the types
# Debug and RelWithDebInfo, which the packages use, do that.
set(CMAKE_C_FLAGS_RELEASE "-O2 -g1")

set(COTERIE_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize= takes them (address,undefined or thread)")
option(COTERIE_WERROR "warnings are errors, as in the presets and in CI" OFF)
option(COTERIE_FUZZ "build the libFuzzer programs (needs clang)" OFF)
if(COTERIE_FUZZ)
  if(NOT CMAKE_C_COMPILER_ID MATCHES Clang)
    message(FATAL_ERROR "COTERIE_FUZZ needs clang")
  endif()
  # A sanitizer's runtime is also what the coverage calls of ordinary programs link with.
  if(NOT COTERIE_SANITIZE)
    set(COTERIE_SANITIZE address,undefined)
  endif()
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# Static probes for tracers (base/usdt.h) need nothing but a header, of Debian's systemtap-sdt-dev.
option(COTERIE_USDT "static probes, where <sys/sdt.h> is" ON)
include(CheckIncludeFile)
check_include_file(sys/sdt.h COTERIE_HAVE_SDT_H)
if(COTERIE_USDT AND COTERIE_HAVE_SDT_H)
  add_compile_definitions(COTERIE_USDT)
endif()

add_compile_definitions(_GNU_SOURCE _FILE_OFFSET_BITS=64)
add_compile_options(
  -Wall -Wextra -Wconversion -Wshadow -Wmissing-prototypes -Wstrict-prototypes -Wformat=2 -Wundef -Wpointer-arith -Wwrite-strings
  -Wno-sign-conversion -Wno-missing-field-initializers -fno-common
  -Werror=incompatible-pointer-types -Werror=return-type)
# Without optimization, GCC takes a constant argument of MIN_OF or MAX_OF for a variable.
if(CMAKE_BUILD_TYPE STREQUAL Debug AND NOT CMAKE_C_FLAGS_DEBUG MATCHES "-O[1-3]")
  add_compile_options(-Wno-sign-compare)
endif()
if(COTERIE_WERROR)
  add_compile_options(-Werror)
endif()
if(COTERIE_SANITIZE)
  add_compile_options(-fsanitize=${COTERIE_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${COTERIE_SANITIZE})
endif()

# Packages of debug symbols need this, and not every compiler adds it by default.
add_link_options(LINKER:--build-id)
