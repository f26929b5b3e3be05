coterie_library(rollout USES base core mounted LIBS PkgConfig::JANSSON)
