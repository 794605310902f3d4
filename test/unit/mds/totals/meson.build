mds_state_tests += files('count_test.cc')
