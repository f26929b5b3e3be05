# Users' scripts give the results that were recorded with the releases.
coterie_python_tests()
