"""Scripts that use `coterie lock`."""
import comparer

comparer.add_tests(__name__)
