# GCC's static analyzer, for the preset `analyzer`. Include it after the layers.
option(COTERIE_ANALYZE "GCC's static analyzer" OFF)
if(NOT COTERIE_ANALYZE)
  return()
endif()

# It knows neither that -errno is negative nor what other files guarantee, so nearly all its reports
# of null pointers are false. clang-tidy looks for those.
foreach(layer ${COTERIE_LAYERS})
  coterie_compiled_targets(${CMAKE_SOURCE_DIR}/src/${layer} targets)
  foreach(target ${targets})
    target_compile_options(${target} PRIVATE -fanalyzer -Wno-analyzer-null-dereference
      -Wno-analyzer-null-argument)
  endforeach()
endforeach()

# false_reports(KIND SOURCE...): the analyzer's reports of this kind are false in these sources.
function(false_reports kind)
  foreach(source ${ARGN})
    string(REGEX MATCH "^[^/]*" layer ${source})
    set_property(SOURCE src/${source} DIRECTORY src/${layer} APPEND PROPERTY COMPILE_OPTIONS
      -Wno-analyzer-${kind})
  endforeach()
endfunction()

# It does not follow reference counts.
false_reports(use-after-free fs/lock/locks.c fs/virtual/virtual_log.c)
# These descriptors are for a child process, or end with their thread's table.
false_reports(fd-leak base/child.c guardian/guardian.c inotify/herald_process.c)
# It takes a failure for a success, because it does not know that -errno is negative.
false_reports(use-of-uninitialized-value admin/images/images.c fuse/mount.c)
# It misses the cleanup attribute of two strings.
false_reports(malloc-leak config/corosync_conf.c)
# A request has at most REPLAY_NAMES names.
false_reports(out-of-bounds fuse/replay.c)
# It takes a test of what content_of() returns for a test of its argument.
false_reports(deref-before-check fs/write/retry.c)
