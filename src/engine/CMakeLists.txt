coterie_library(engine USES base core repl store net fs)
