"""Scripts that deploy to a service, or change its installed files."""
import comparer

comparer.add_tests(__name__)
