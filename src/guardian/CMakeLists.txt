coterie_library(guardian USES base)
target_compile_definitions(coterie_guardian PRIVATE COTERIE_VERSION="${PROJECT_VERSION}")
