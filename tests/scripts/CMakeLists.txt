# Users' scripts give the results that were recorded with the last release.
coterie_python_tests()
