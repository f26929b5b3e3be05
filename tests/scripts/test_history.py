"""Scripts that read the history, limit it, or revert to it."""
import comparer
import releases  # noqa: F401 - the group starts when the releases are built

comparer.add_tests(__name__)
