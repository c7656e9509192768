# Small applications on real frameworks.
real_server_tests()
