# The main features with real processes and the file that "pgweir init" writes. No test here has a deadline, or needs root.
real_server_tests()
add_test(NAME matrix.short COMMAND ${PROJECT_SOURCE_DIR}/test/matrix/matrix.py --short)
set_tests_properties(matrix.short PROPERTIES PROCESSORS 3 COST 3000 TIMEOUT 1200)
