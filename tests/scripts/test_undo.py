"""Scripts that use `coterie undo`."""
import comparer

comparer.add_tests(__name__)
