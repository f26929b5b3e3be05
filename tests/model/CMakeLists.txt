# The reference tree, and random operations against it.
add_library(coterie_reftree STATIC reftree.c reftree_adopt.c reftree_ops.c reftree_rules.c reftree_equal.c reftree_txn.c opgen.c txngen.c
  mirror.c reftree_level.c)
target_include_directories(coterie_reftree PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(coterie_reftree PUBLIC coterie_core)

add_executable(model_core model_core.c)
target_link_libraries(model_core PRIVATE coterie_reftree)
add_test(NAME model.core COMMAND model_core 1 2 50000)
set_tests_properties(model.core PROPERTIES LABELS full)
add_test(NAME model.core_long COMMAND model_core 1 5 50000)
set_tests_properties(model.core_long PROPERTIES LABELS nightly)
add_test(NAME model.txn COMMAND model_core 1 2 10000 txn)
set_tests_properties(model.txn PROPERTIES LABELS "quick;asan-nightly")

# The digest of one history is the same in every process and from every compiler.
add_executable(digest_print digest_print.c)
target_link_libraries(digest_print PRIVATE coterie_reftree)
add_test(NAME model.digest COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/digest.sh $<TARGET_FILE:digest_print>
  ${CMAKE_CURRENT_SOURCE_DIR}/../data/tree-digest.txt)
set_tests_properties(model.digest PROPERTIES LABELS "quick;asan-nightly")

coterie_background()
