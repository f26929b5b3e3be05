# Hardening, for every target alike. tests/package/hardening.py reads the result from the programs.

# Only [] is a flexible array, so a last member such as x[1] has its bounds checked too.
add_compile_options(-fstrict-flex-arrays=3)
# An initializer clears a whole union and all padding. Clang does that by default.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)
# Assertions and debug information name files from the top of the source. The last match counts.
add_compile_options(-ffile-prefix-map=${CMAKE_BINARY_DIR}=build
  -ffile-prefix-map=${CMAKE_SOURCE_DIR}=.)
add_link_options(-ffile-prefix-map=${CMAKE_BINARY_DIR}=build) # link-time optimization compiles too

# Fortified calls and zeroed variables would hide faults from the sanitizers.
if(COTERIE_SANITIZE)
  return()
endif()

if(CMAKE_C_COMPILER_ID STREQUAL GNU)
  # -Whardened only reports the parts that another option, such as -O0 or -fPIC, overrides.
  add_compile_options(-fhardened -Wno-hardened)
else()
  add_compile_options(-fPIE -ftrivial-auto-var-init=zero -fstack-protector-strong
    -fstack-clash-protection)
endif()
# -fhardened takes level 2 if GCC itself was built for an older C library. Level 3 also checks
# sizes that are known only at run time, such as those of COUNTED_BY.
add_compile_definitions($<$<NOT:$<CONFIG:Debug>>:_FORTIFY_SOURCE=3>)
# -fhardened leaves these out as soon as the linker gets any other option.
add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie> LINKER:-z,relro,-z,now)
