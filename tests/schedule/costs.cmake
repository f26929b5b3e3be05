# Of an entry's rows, the last one counts in all builds.
file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/costs.txt" rows REGEX "^[^#]")
foreach(row ${rows})
  string(REGEX REPLACE "-[at]san " " " row "${row}")
  string(REGEX MATCH "(.+) (.+) .+" row "${row}")
  set_tests_properties(${CMAKE_MATCH_1} PROPERTIES COST ${CMAKE_MATCH_2})
endforeach()
