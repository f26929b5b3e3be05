# Every parser has a target here and a corpus in corpus/NAME.
coterie_fuzz(codec fuzz_codec.c base)
coterie_fuzz(compress fuzz_compress.c base)
coterie_fuzz(quote fuzz_quote.c base)
coterie_fuzz(op fuzz_op.c core)
coterie_fuzz(rest fuzz_rest.c core)
coterie_fuzz(wire fuzz_wire.c repl)
coterie_fuzz(repl fuzz_repl.c repl)
coterie_fuzz(image fuzz_image.c repl)
coterie_fuzz(ctl fuzz_ctl.c ctl)
coterie_fuzz(config fuzz_config.c config)
coterie_fuzz(oplog fuzz_oplog.c store)
coterie_fuzz(edit fuzz_edit.c store)
foreach(target replay_oplog replay_edit fuzz_oplog fuzz_edit) # private headers of the store
  if(TARGET ${target})
    target_include_directories(${target} PRIVATE ${CMAKE_SOURCE_DIR}/src/store)
  endif()
endforeach()
foreach(target replay_wire replay_repl fuzz_wire fuzz_repl) # private headers of the machine
  if(TARGET ${target})
    target_include_directories(${target} PRIVATE ${CMAKE_SOURCE_DIR}/src/repl)
  endif()
endforeach()

# Replaying notices a crash and says where; and an empty corpus is no success.
add_executable(replay_planted planted.c replay_main.c)
target_link_libraries(replay_planted PRIVATE coterie_base)
add_test(NAME fuzz.planted COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted.sh $<TARGET_FILE:replay_planted>)
set_tests_properties(fuzz.planted PROPERTIES LABELS quick)
