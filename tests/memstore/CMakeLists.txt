# The in-memory store, for the contract tests, the engine's unit tests and the simulator.
add_library(coterie_memstore STATIC store_memory.c store_memory_backing.c)
target_include_directories(coterie_memstore PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(coterie_memstore PUBLIC coterie_store)
