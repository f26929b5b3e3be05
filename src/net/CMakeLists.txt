coterie_library(net USES base core repl LIBS PkgConfig::COROSYNC Threads::Threads)
# The engine uses net, and must not see the options through it.
target_link_libraries(coterie_net PRIVATE coterie_config)
