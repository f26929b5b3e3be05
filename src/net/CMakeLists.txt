coterie_library(net USES base core repl LIBS PkgConfig::COROSYNC Threads::Threads)
