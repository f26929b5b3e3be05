"""Scripts that set up a cluster, change it, or repair it."""
import comparer

comparer.add_tests(__name__)
