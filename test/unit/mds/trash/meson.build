mds_state_tests += files('entries_test.cc')
