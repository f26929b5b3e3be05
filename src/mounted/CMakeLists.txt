coterie_library(mounted USES base core repo)
