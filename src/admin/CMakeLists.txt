coterie_library(admin USES base core repl store net fs fuse ctl config engine inotify)
target_compile_definitions(coterie_admin PRIVATE COTERIE_VERSION="${PROJECT_VERSION}")
