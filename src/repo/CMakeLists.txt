coterie_library(repo USES base core repl LIBS PkgConfig::ZSTD)
