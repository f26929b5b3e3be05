# coterie-sim links base, core, store and the request layer as they are, and the machine compiled once more with the variants that break it on
# purpose (src/repl/variant.h), which the shipped library does not have.
if(NOT TARGET coterie_repl_variants)
  file(GLOB repl_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/repl/*.c)
  add_library(coterie_repl_variants STATIC ${repl_sources})
  target_include_directories(coterie_repl_variants PUBLIC ${CMAKE_SOURCE_DIR}/src/repl/include ${CMAKE_SOURCE_DIR}/src/repl)
  target_compile_definitions(coterie_repl_variants PUBLIC COTERIE_VARIANTS)
  target_link_libraries(coterie_repl_variants PUBLIC coterie_base coterie_core)
endif()

execute_process(COMMAND git -C ${CMAKE_SOURCE_DIR} describe --always --dirty OUTPUT_VARIABLE revision OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(coterie-sim ${sources})
target_link_libraries(coterie-sim PRIVATE coterie_repl_variants coterie_store coterie_fs coterie_memstore coterie_simdisk coterie_reftree PkgConfig::GLIB)
set_source_files_properties(main.c PROPERTIES COMPILE_DEFINITIONS "COTERIE_REVISION=\"${revision}\"")

# Tests: docs/SIMULATION.md says what each tier runs.
add_test(NAME sim.quick COMMAND coterie-sim --plan mem:24,sqlite:8,script:24,cluster:60 --seed 1 --jobs 2 --keep-going)
set_tests_properties(sim.quick PROPERTIES LABELS "quick;asan" TIMEOUT 600)
add_test(NAME sim.same-hash COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/same-hash.sh $<TARGET_FILE:coterie-sim>)
set_tests_properties(sim.same-hash PROPERTIES LABELS quick TIMEOUT 600)
if(NOT COTERIE_SANITIZE)
  add_test(NAME sim.compilers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compilers.sh $<TARGET_FILE:coterie-sim> ${CMAKE_C_COMPILER} ${CMAKE_SOURCE_DIR}
    ${CMAKE_CURRENT_BINARY_DIR}/other-compiler ${CMAKE_GENERATOR})
  set_tests_properties(sim.compilers PROPERTIES LABELS full TIMEOUT 1200 PROCESSORS 2 SKIP_RETURN_CODE 77)
endif()
add_test(NAME sim.full COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tier.sh $<TARGET_FILE:coterie-sim> full 2)
add_test(NAME sim.seeds COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/seeds.sh $<TARGET_FILE:coterie-sim>)
add_test(NAME sim.variants COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/variants.sh $<TARGET_FILE:coterie-sim>)
set_tests_properties(sim.full sim.seeds sim.variants PROPERTIES LABELS full TIMEOUT 1800)
set_tests_properties(sim.full PROPERTIES PROCESSORS 2 COST 120)
add_test(NAME sim.nightly COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tier.sh $<TARGET_FILE:coterie-sim> nightly 2)
set_tests_properties(sim.nightly PROPERTIES LABELS nightly TIMEOUT 43200 PROCESSORS 2)
# The protocol's model, exhaustively within its bounds: about a minute of one processor, and 2 GB.
add_test(NAME model.spin COMMAND ${CMAKE_SOURCE_DIR}/docs/model/run.sh ${CMAKE_CURRENT_BINARY_DIR}/model)
set_tests_properties(model.spin PROPERTIES LABELS nightly TIMEOUT 3600 SKIP_RETURN_CODE 77)
