"""Scripts that users have copied from a release's manual. They stay when the manual changes."""
import comparer
import releases  # noqa: F401 - the group starts when the releases are built

comparer.add_tests(__name__)
