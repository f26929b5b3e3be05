# Benchmarks that link the layers: ninja core_bench store_bench hash_bench. The others are scripts: bench/standalone.sh, bench/cluster/compare.py, bench/sync-levels/run.py.
add_executable(core_bench EXCLUDE_FROM_ALL core_bench.c)
target_link_libraries(core_bench PRIVATE coterie_core)
add_executable(store_bench EXCLUDE_FROM_ALL store_bench.c)
target_link_libraries(store_bench PRIVATE coterie_store)
add_executable(hash_bench EXCLUDE_FROM_ALL hash_bench.c)
target_include_directories(hash_bench PRIVATE ${CMAKE_SOURCE_DIR}/src/repl)
target_link_libraries(hash_bench PRIVATE coterie_repl)
