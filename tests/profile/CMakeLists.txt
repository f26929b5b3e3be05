# The pmxcfs profile, on hosts in namespaces of their own.
coterie_python_tests()
