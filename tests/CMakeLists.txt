# Every entry has one tier label: quick, standard, full, nightly or soak. Further labels choose its
# build in the full tier; docs/CONTRIBUTING.md lists them.
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)

# The entries of the Python runners exist only when CTest runs, so they have no targets in test_prep. They share this one.
add_custom_target(python_tests)

# coterie_python_tests(): the entries that this folder's run.py derives from its tests (lib/registry.py). They may use the
# folder's targets so far.
function(coterie_python_tests)
  get_directory_property(helpers BUILDSYSTEM_TARGETS)
  add_dependencies(python_tests programs man completion ${helpers})
  configure_file(${CMAKE_SOURCE_DIR}/tests/lib/entries.cmake.in entries.cmake @ONLY)
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/entries.cmake)
endfunction()

# coterie_background([ENTRY...]): these entries, by default this folder's so far, only compute. So tools/test.sh gives them the
# processor time that the others leave. They may have to wait for it, at night for hours.
function(coterie_background)
  set(entries ${ARGN})
  if(NOT entries)
    get_directory_property(entries TESTS)
  endif()
  foreach(entry ${entries})
    get_test_property(${entry} LABELS labels)
    set(seconds 3600)
    if(nightly IN_LIST labels OR soak IN_LIST labels)
      set(seconds 21600)
    endif()
    set_tests_properties(${entry} PROPERTIES LABELS "${labels};background" TIMEOUT ${seconds})
  endforeach()
endfunction()

# Only this object contains the path of the clone, so all others can come from the cache.
add_library(unit_data STATIC unit/data.c)
target_compile_definitions(unit_data PRIVATE TEST_DATA_DIR="${CMAKE_CURRENT_SOURCE_DIR}/data")
target_link_libraries(unit_data PRIVATE PkgConfig::GLIB PkgConfig::CHECK)

add_library(unit_workdir STATIC unit/workdir.c)
target_link_libraries(unit_workdir PRIVATE PkgConfig::CHECK)

# coterie_unit(NAME LAYER...): tests/unit/NAME/*.c become one libcheck program for the layer's folder, with unit/unit.c, and unit/main.c
# unless the folder has a main.c of its own.
function(coterie_unit name)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${name}/*.c)
  if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${name}/main.c)
    list(APPEND sources ${CMAKE_CURRENT_SOURCE_DIR}/unit/main.c)
  endif()
  add_executable(unit_${name} ${sources} ${CMAKE_CURRENT_SOURCE_DIR}/unit/unit.c)
  foreach(layer ${ARGN})
    target_link_libraries(unit_${name} PRIVATE coterie_${layer})
  endforeach()
  target_link_libraries(unit_${name} PRIVATE PkgConfig::CHECK unit_data unit_workdir)
  target_compile_options(unit_${name} PRIVATE -O0) # optimizing the assertions takes longer than running them
  target_link_options(unit_${name} PRIVATE -Wl,--wrap=_mark_point,--wrap=_tcase_add_test) # unit.c
  target_include_directories(unit_${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/unit
    ${CMAKE_SOURCE_DIR}/src/${name}) # private headers of the layer under test
  add_test(NAME unit.${name} COMMAND unit_${name})
  set_tests_properties(unit.${name} PROPERTIES LABELS "quick;asan" SKIP_RETURN_CODE 77)
endfunction()

coterie_unit(base base)
foreach(call read write fsync fchmod fchown linkat renameat2) # test_io.c
  target_link_options(unit_base PRIVATE -Wl,--wrap=${call})
endforeach()
coterie_unit(core core)
coterie_unit(repl repl reftree)
target_link_options(unit_repl PRIVATE -Wl,--wrap=tree_xattrs_encode,--wrap=enc_bytes,--wrap=sha256_add) # test_portions.c
coterie_unit(repo repo)
coterie_unit(store store)
target_link_options(unit_store PRIVATE -Wl,--wrap=pwritev64,--wrap=fallocate64) # disk.c
target_link_options(unit_store PRIVATE -Wl,--wrap=oplog_set_stamp) # store_damage.c
coterie_unit(net net)
target_link_options(unit_net PRIVATE -Wl,--wrap=votequorum_getinfo,--wrap=cpg_model_initialize) # corosync.c
target_link_options(unit_net PRIVATE -Wl,--wrap=cmap_get_string,--wrap=cmap_get_uint32) # keys.c
foreach(call corosync_cfg_initialize corosync_cfg_fd_get corosync_cfg_trackstart
    corosync_cfg_finalize io_is_readable) # shutdown_watch.c
  target_link_options(unit_net PRIVATE -Wl,--wrap=${call})
endforeach()
coterie_unit(fs fs)
coterie_unit(fuse fuse)
if(TARGET unit_fuse)
  target_link_options(unit_fuse PRIVATE -Wl,--wrap=fs_told,--wrap=notify_known) # test_late.c
endif()
coterie_unit(ctl ctl)
coterie_unit(config config repl store)
coterie_unit(engine engine memstore)
target_link_options(unit_engine PRIVATE -Wl,--wrap=note_write) # note.c
coterie_unit(flushes admin store_rig)
target_include_directories(unit_flushes PRIVATE ${CMAKE_SOURCE_DIR}/src/store)
foreach(call fsync fdatasync syncfs write pwrite64 pwritev64 rename renameat renameat2 linkat fchown
    fallocate64) # recorder.c
  target_link_options(unit_flushes PRIVATE -Wl,--wrap=${call})
endforeach()
coterie_unit(inotify inotify)
coterie_unit(guardian guardian)
coterie_unit(doctor base) # a part of the command, which is no library
target_sources(unit_doctor PRIVATE ${CMAKE_SOURCE_DIR}/src/cli/doctor/ring_suspect.c)
target_include_directories(unit_doctor PRIVATE ${CMAKE_SOURCE_DIR}/src/cli ${CMAKE_SOURCE_DIR}/src/cli/doctor)
coterie_unit(undo base) # likewise
target_sources(unit_undo PRIVATE ${CMAKE_SOURCE_DIR}/src/cli/history/undo/answer.c)
target_include_directories(unit_undo PRIVATE ${CMAKE_SOURCE_DIR}/src/cli/history/undo)
coterie_unit(exposure base) # likewise
target_sources(unit_exposure PRIVATE ${CMAKE_SOURCE_DIR}/src/cli/exposure/gain.c)
target_include_directories(unit_exposure PRIVATE ${CMAKE_SOURCE_DIR}/src/cli)
coterie_unit(service rollout ctl)
target_sources(unit_service PRIVATE ${CMAKE_SOURCE_DIR}/src/cli/write/excludes.c ${CMAKE_SOURCE_DIR}/src/cli/common/pattern_file.c)
target_include_directories(unit_service PRIVATE ${CMAKE_SOURCE_DIR}/src/cli)
coterie_unit(arguments arguments_rig)
coterie_unit(admin admin memstore)
target_sources(unit_admin PRIVATE unit/engine/engine_rig.c)
target_include_directories(unit_admin PRIVATE ${CMAKE_SOURCE_DIR}/src/engine) # modules.c
coterie_unit(daemon daemon handover_rig)
if(TARGET unit_daemon)
  target_link_options(unit_daemon PRIVATE -Wl,--wrap=mkdir) # rundir.c
endif()
set_source_files_properties(unit/daemon/other_users.c PROPERTIES INCLUDE_DIRECTORIES
  "${CMAKE_SOURCE_DIR}/src/ctl;${CMAKE_SOURCE_DIR}/src/guardian;${CMAKE_SOURCE_DIR}/src/inotify")
coterie_unit(profile profile_rig)
set_tests_properties(unit.profile PROPERTIES LABELS quick) # slow under ASan, so only nightly there
# These count heap bytes or install signal handlers, which a sanitizer prevents.
set_tests_properties(unit.core unit.guardian PROPERTIES LABELS "quick;asan-nightly")
# Minutes each under ASan, so only the nightly tier runs them there.
set_tests_properties(unit.fs unit.repl PROPERTIES LABELS quick)
set_tests_properties(unit.store PROPERTIES LABELS "full;asan-nightly")
add_test(NAME unit.store_long COMMAND unit_store)
set_tests_properties(unit.store_long PROPERTIES LABELS nightly ENVIRONMENT COTERIE_LONG=1 SKIP_RETURN_CODE 77)
# Drops the kernel's caches and occupies a processor at real-time priority.
set_tests_properties(unit.fuse PROPERTIES RUN_SERIAL ON LABELS "quick;asan-nightly")

# Every other kind of test has a folder with its own CMakeLists.txt. The schedule must come last.
foreach(kind layers memstore simdisk contract sim fault fuzz model mount cli scripts package posix cluster profile amplification tools schedule)
  add_subdirectory(${kind})
endforeach()

# The groups that use the last release start after this (lib/registry.py).
add_test(NAME lib.releases COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/lib/releases.py ${CMAKE_BINARY_DIR})
set_tests_properties(lib.releases PROPERTIES LABELS full SKIP_RETURN_CODE 77 TIMEOUT 1800)

# What the runners and tools/test.sh say about what failed.
add_test(NAME lib.failures COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lib/check_failures.py)
set_tests_properties(lib.failures PROPERTIES LABELS quick SKIP_RETURN_CODE 77 TIMEOUT 60)
