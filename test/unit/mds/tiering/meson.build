mds_tests += files('moves_test.cc')
