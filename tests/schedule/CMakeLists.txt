# CTest starts the longest entries first. It reads their costs after it has found all entries.
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_SOURCE_DIR}/costs.cmake)
