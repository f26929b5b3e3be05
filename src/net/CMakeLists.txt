coterie_library(net USES base core repl config LIBS PkgConfig::COROSYNC Threads::Threads)
