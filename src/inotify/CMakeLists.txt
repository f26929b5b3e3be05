coterie_library(inotify USES base core fs fuse)
