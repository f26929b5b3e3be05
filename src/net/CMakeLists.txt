pkg_check_modules(COROSYNC REQUIRED IMPORTED_TARGET libcpg>=3.1 libquorum>=3.1 libvotequorum>=3.1 libcmap>=3.1)
coterie_library(net USES base LIBS PkgConfig::COROSYNC Threads::Threads)
