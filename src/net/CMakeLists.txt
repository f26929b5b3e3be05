coterie_library(net USES base LIBS PkgConfig::COROSYNC Threads::Threads)
