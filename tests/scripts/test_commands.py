"""Scripts that write files, make backups, or look after a node."""
import comparer
import releases  # noqa: F401 - the group starts when the releases are built

comparer.add_tests(__name__)
