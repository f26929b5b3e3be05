"""Scripts that read the history, limit it, or revert to it."""
import comparer

comparer.add_tests(__name__)
