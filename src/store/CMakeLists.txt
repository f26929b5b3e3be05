coterie_library(store USES base core LIBS PkgConfig::SQLITE PkgConfig::ZSTD PkgConfig::NETTLE)
