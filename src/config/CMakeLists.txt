coterie_library(config USES base core)
