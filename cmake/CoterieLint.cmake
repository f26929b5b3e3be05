# `lint` runs the linters as CI does, `tidy` only clang-tidy; `format` lays out C files as `lint` wants them.
set(lint ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR})
add_custom_target(lint COMMAND ${lint} VERBATIM)
add_custom_target(tidy COMMAND ${lint} --only clang-tidy VERBATIM)
add_custom_target(format COMMAND ${lint} --format VERBATIM)
