"""Scripts that use the pmxcfs profile."""
import comparer

comparer.add_tests(__name__)
