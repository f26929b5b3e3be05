# coterie-sim links base, core, store and the request layer as they are, and the machine compiled once more with the variants that break it on
# purpose (src/repl/variant.h), which the shipped library does not have.
if(NOT TARGET coterie_repl_variants)
  file(GLOB_RECURSE repl_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/repl/*.c)
  add_library(coterie_repl_variants STATIC ${repl_sources})
  target_include_directories(coterie_repl_variants PUBLIC ${CMAKE_SOURCE_DIR}/src/repl/include ${CMAKE_SOURCE_DIR}/src/repl)
  target_compile_definitions(coterie_repl_variants PUBLIC COTERIE_VARIANTS)
  target_link_libraries(coterie_repl_variants PUBLIC coterie_base coterie_core)
endif()

execute_process(COMMAND git -C ${CMAKE_SOURCE_DIR} describe --always --dirty OUTPUT_VARIABLE revision OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(coterie-sim ${sources})
target_link_libraries(coterie-sim PRIVATE coterie_repl_variants coterie_store coterie_fs coterie_memstore coterie_simdisk coterie_reftree PkgConfig::GLIB)
target_link_options(coterie-sim PRIVATE -Wl,--wrap=getrandom) # sim.c
foreach(function IN ITEMS catchup_begin choose election_encode_info election_leased expel_delivered fork_add_overlays join_persisted
    order_part repl_step request_adopted request_applied state_apply synced_min_acked synced_min_medium view_begin view_deliver view_quorum
    vouch_doubt wire_joined_encode)
  target_link_options(coterie-sim PRIVATE -Wl,--wrap=${function}) # wrapped_variants.c
endforeach()
set_source_files_properties(main.c PROPERTIES COMPILE_DEFINITIONS "COTERIE_REVISION=\"${revision}\"")

# Tests: docs/internals/simulation.md says what each tier runs.

# sim_long(NAME NIGHTLY AMOUNT SOAK AMOUNT OPTIONS OPTION...): sim.NAME_long and sim.NAME_soak, which run new seeds. The amount is
# the value of the last option.
function(sim_long name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "NIGHTLY;SOAK" OPTIONS)
  set(command ${CMAKE_CURRENT_SOURCE_DIR}/seeded.sh $<TARGET_FILE:coterie-sim> --jobs 2 --keep-going ${arg_OPTIONS})
  add_test(NAME sim.${name}_long COMMAND ${command} ${arg_NIGHTLY})
  add_test(NAME sim.${name}_soak COMMAND ${command} ${arg_SOAK})
  set_tests_properties(sim.${name}_long PROPERTIES LABELS nightly PROCESSORS 2)
  set_tests_properties(sim.${name}_soak PROPERTIES LABELS soak PROCESSORS 2)
endfunction()

add_test(NAME sim.quick COMMAND coterie-sim --plan mem:6,sqlite:2,script:16,cluster:30 --seed 1 --jobs 2 --keep-going)
set_tests_properties(sim.quick PROPERTIES LABELS "quick;asan")
add_test(NAME sim.same-hash COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/same-hash.sh $<TARGET_FILE:coterie-sim>)
set_tests_properties(sim.same-hash PROPERTIES LABELS full)
if(NOT COTERIE_SANITIZE)
  add_test(NAME sim.compilers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compilers.sh $<TARGET_FILE:coterie-sim> ${CMAKE_C_COMPILER} ${CMAKE_SOURCE_DIR}
    ${CMAKE_CURRENT_BINARY_DIR}/other-compiler ${CMAKE_GENERATOR})
  set_tests_properties(sim.compilers PROPERTIES LABELS nightly PROCESSORS 2 SKIP_RETURN_CODE 77)
endif()
add_test(NAME sim.full COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tier.sh $<TARGET_FILE:coterie-sim> full 2)
add_test(NAME sim.seeds COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/seeds.sh $<TARGET_FILE:coterie-sim>)
add_test(NAME sim.variants COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/variants.sh $<TARGET_FILE:coterie-sim>)
set_tests_properties(sim.full sim.seeds sim.variants PROPERTIES LABELS full)
set_tests_properties(sim.full PROPERTIES PROCESSORS 2)
# Otherwise the variants that need this option would be caught whatever they do.
add_test(NAME sim.no_lineages COMMAND coterie-sim --no-lineages --nodes 3 --plan mem:15,sqlite:0,script:0,cluster:0,promise:10 --seed 1 --keep-going)
set_tests_properties(sim.no_lineages PROPERTIES LABELS full)
add_test(NAME sim.long COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tier.sh $<TARGET_FILE:coterie-sim> long 2)
set_tests_properties(sim.long PROPERTIES LABELS nightly PROCESSORS 2)
foreach(slice RANGE 1 20)
  add_test(NAME sim.soak_${slice} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tier.sh $<TARGET_FILE:coterie-sim> soak 2 ${slice})
  set_tests_properties(sim.soak_${slice} PROPERTIES LABELS soak PROCESSORS 2)
endforeach()
add_test(NAME sim.temp_names COMMAND coterie-sim --temp-names --plan mem:12,sqlite:2,script:16,cluster:60 --seed 1 --keep-going)
set_tests_properties(sim.temp_names PROPERTIES LABELS full)
sim_long(temp_names NIGHTLY mem:100,sqlite:30,script:70,cluster:300 SOAK mem:1000,sqlite:300,script:700,cluster:3000
  OPTIONS --temp-names --plan)
add_test(NAME sim.slow_writers COMMAND coterie-sim --slow-writers --plan mem:15,sqlite:2,script:10,cluster:30 --seed 1 --keep-going)
set_tests_properties(sim.slow_writers PROPERTIES LABELS full)
sim_long(slow_writers NIGHTLY mem:150,sqlite:10,script:40,cluster:300 SOAK mem:1500,sqlite:100,script:400,cluster:3000
  OPTIONS --slow-writers --plan)
add_test(NAME sim.repeats COMMAND coterie-sim --repeats --plan mem:15,sqlite:2,script:10,cluster:30 --seed 1 --keep-going)
add_test(NAME sim.repeats_local COMMAND coterie-sim --repeats --local --plan mem:8,sqlite:1,script:8,cluster:10,unheard:6 --seed 1 --keep-going)
# A daemon is killed after a takeover, before it can send an unanswered write again.
add_test(NAME sim.killed_before_resending COMMAND coterie-sim --repeats --store mem --seed 942258456709)
# A write waits for the quorum behind a change that was answered early, and is lost.
add_test(NAME sim.waiting_behind_a_loss COMMAND coterie-sim --repeats --local --slow-writers --txn --script corosync --seed 932078526383)
set_tests_properties(sim.repeats sim.repeats_local sim.killed_before_resending sim.waiting_behind_a_loss PROPERTIES LABELS full)
sim_long(repeats NIGHTLY mem:100,sqlite:10,script:40,cluster:200 SOAK mem:1000,sqlite:100,script:400,cluster:2000
  OPTIONS --repeats --plan)
sim_long(repeats_local NIGHTLY mem:50,sqlite:5,script:30,cluster:100,unheard:30 SOAK mem:500,sqlite:50,script:300,cluster:1000,unheard:300
  OPTIONS --repeats --local --slow-writers --txn --plan)
add_test(NAME sim.txn COMMAND coterie-sim --txn --plan mem:3,sqlite:1,script:10,cluster:11 --seed 1 --keep-going)
set_tests_properties(sim.txn PROPERTIES LABELS full)
sim_long(txn NIGHTLY mem:30,sqlite:30,script:30,cluster:300 SOAK mem:300,sqlite:300,script:300,cluster:3000
  OPTIONS --txn --plan)
add_test(NAME sim.local COMMAND coterie-sim --local --plan mem:10,sqlite:1,script:16,cluster:30,unheard:12 --seed 1 --keep-going)
add_test(NAME sim.local_calm COMMAND coterie-sim --local --faults none --store mem --ticks 8000 --count 6 --keep-going)
add_test(NAME sim.local_files COMMAND coterie-sim --local --temp-names --slow-writers --txn --script unheard --count 12 --keep-going)
# One side moves a directory, and the other sets the access time of a file in it.
add_test(NAME sim.local_moved COMMAND coterie-sim --local --temp-names --txn --cluster weighted --seed 122)
set_tests_properties(sim.local sim.local_calm sim.local_files sim.local_moved PROPERTIES LABELS full)
sim_long(local NIGHTLY mem:50,sqlite:5,script:50,cluster:200,unheard:50 SOAK mem:500,sqlite:50,script:500,cluster:2000,unheard:500
  OPTIONS --local --temp-names --txn --plan)
add_test(NAME sim.direct COMMAND coterie-sim --direct --plan mem:10,sqlite:1,script:16,cluster:30 --seed 1 --keep-going)
add_test(NAME sim.direct_local COMMAND coterie-sim --direct --local --repeats --plan mem:4,sqlite:1,script:4,cluster:10,unheard:4 --seed 1 --keep-going)
add_test(NAME sim.direct_calm COMMAND coterie-sim --direct --local --nodes 3 --faults slow-node --store mem --ticks 20000 --count 12 --keep-going)
set_tests_properties(sim.direct sim.direct_local sim.direct_calm PROPERTIES LABELS full)
sim_long(direct NIGHTLY mem:50,sqlite:5,script:50,cluster:200 SOAK mem:500,sqlite:50,script:500,cluster:2000
  OPTIONS --direct --slow-writers --plan)
sim_long(direct_local NIGHTLY mem:30,sqlite:3,script:20,cluster:100,unheard:20 SOAK mem:300,sqlite:30,script:200,cluster:1000,unheard:200
  OPTIONS --direct --local --repeats --txn --plan)
add_test(NAME sim.lazy COMMAND coterie-sim --lazy --store sqlite --count 4 --keep-going)
set_tests_properties(sim.lazy PROPERTIES LABELS full)
sim_long(lazy NIGHTLY 50 SOAK 500
  OPTIONS --lazy --store sqlite --count)
add_test(NAME sim.witnesses COMMAND coterie-sim --cluster witnesses --seed 1 --count 60 --keep-going)
add_test(NAME sim.witnesses_stale COMMAND coterie-sim --cluster witnesses --variant stale-writes --seed 1 --count 200)
set_tests_properties(sim.witnesses_stale PROPERTIES PASS_REGULAR_EXPRESSION "cluster witnesses: (acknowledged|fork|real-time|shared):")
set_tests_properties(sim.witnesses sim.witnesses_stale PROPERTIES LABELS full)
sim_long(witnesses NIGHTLY 300 SOAK 3000
  OPTIONS --cluster witnesses --count)
add_test(NAME sim.hosts COMMAND coterie-sim --cluster hosts --seed 1 --count 150 --keep-going)
set_tests_properties(sim.hosts PROPERTIES LABELS full)
sim_long(hosts NIGHTLY 3000 SOAK 30000
  OPTIONS --cluster hosts --count)
add_test(NAME sim.tokens COMMAND coterie-sim --tokens --cluster all --seed 1 --count 100 --keep-going)
add_test(NAME sim.tokens_hosts COMMAND coterie-sim --tokens --cluster hosts --seed 1 --count 100 --keep-going)
# The quorum of the round that follows a leap needs the losing member as a survivor.
add_test(NAME sim.tokens_survivor COMMAND coterie-sim --tokens --cluster hosts --seed 421)
set_tests_properties(sim.tokens sim.tokens_hosts sim.tokens_survivor PROPERTIES LABELS full)
sim_long(tokens NIGHTLY 1000 SOAK 10000
  OPTIONS --tokens --cluster hosts --count)
add_test(NAME sim.flood COMMAND coterie-sim --flood --faults none --ticks 7000 --count 6 --keep-going)
add_test(NAME sim.many COMMAND coterie-sim --nodes 32 --store mem --ticks 8000)
add_test(NAME sim.hung_disk COMMAND coterie-sim --hung-disk --store mem --ticks 14000 --count 30 --keep-going)
add_test(NAME sim.hung_disk_many COMMAND coterie-sim --hung-disk --nodes 32 --store mem --ticks 12000 --count 1 --keep-going)
set_tests_properties(sim.flood sim.many sim.hung_disk sim.hung_disk_many PROPERTIES LABELS full)
sim_long(flood NIGHTLY 20 SOAK 200
  OPTIONS --flood --count)
sim_long(many NIGHTLY 2 SOAK 20
  OPTIONS --nodes 32 --count)
sim_long(hung_disk NIGHTLY 100 SOAK 1000
  OPTIONS --hung-disk --count)
# The protocol's model, exhaustively within its bounds: a few minutes of one processor, and 2 GB.
add_test(NAME model.spin COMMAND ${CMAKE_SOURCE_DIR}/docs/model/run.sh ${CMAKE_CURRENT_BINARY_DIR}/model)
set_tests_properties(model.spin PROPERTIES LABELS nightly SKIP_RETURN_CODE 77)

coterie_background()
