"""Scripts that write files, make backups, or look after a node."""
import comparer

comparer.add_tests(__name__)
