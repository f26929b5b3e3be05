"""Scripts that deploy to a service, or change its installed files."""
import comparer
import releases  # noqa: F401 - the group starts when the releases are built

comparer.add_tests(__name__)
