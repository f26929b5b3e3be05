# Lazy records under kills, power cuts and failing calls.
add_executable(fault_store_lazy store_lazy.c)
target_link_libraries(fault_store_lazy PRIVATE coterie_store_rig)
add_test(NAME fault.store_lazy-short COMMAND fault_store_lazy 12)
add_test(NAME fault.store_lazy COMMAND fault_store_lazy 2000)
set_tests_properties(fault.store_lazy-short PROPERTIES LABELS "quick;asan" TIMEOUT 300)
set_tests_properties(fault.store_lazy PROPERTIES LABELS nightly TIMEOUT 3600)
