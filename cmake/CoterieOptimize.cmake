# Link-time optimization of the daemons. A request passes through many small functions of several
# layers, mostly with cold caches, so inlining across files saves processor time. It adds a minute to
# each build, so only the packages and the preset `release`, which the benchmarks use, turn it on.
#
# The libraries hold both machine code and gcc's intermediate code. Only the daemons are linked from
# the latter: for every test program it would multiply the build time.
option(COTERIE_LTO "link-time optimization of the daemons (gcc, release builds)" OFF)
if(NOT CMAKE_C_COMPILER_ID STREQUAL GNU OR NOT CMAKE_BUILD_TYPE MATCHES ^Rel OR COTERIE_SANITIZE)
  set(COTERIE_LTO OFF)
endif()

add_compile_options(-fno-plt)
if(COTERIE_LTO)
  add_link_options($<IF:$<BOOL:$<TARGET_PROPERTY:COTERIE_LTO>>,-flto=auto,-fno-lto>)
endif()

# coterie_optimize(TARGET): a library of the daemons, or a daemon.
function(coterie_optimize target)
  if(COTERIE_LTO)
    target_compile_options(${target} PRIVATE -flto -ffat-lto-objects)
    # In such objects, -ffile-prefix-map misses the directory of the line table.
    target_compile_options(${target} PRIVATE -Xassembler --debug-prefix-map=${CMAKE_BINARY_DIR}=build)
    set_target_properties(${target} PROPERTIES COTERIE_LTO ON)
  endif()
endfunction()
