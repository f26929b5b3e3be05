"""Scripts that users have copied from a release's manual. They stay when the manual changes."""
import comparer

comparer.add_tests(__name__)
