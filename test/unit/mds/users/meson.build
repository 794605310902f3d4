mds_tests += files('guard_test.cc')
