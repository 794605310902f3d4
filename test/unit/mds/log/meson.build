mds_state_tests += files('log_file_test.cc', 'single_log_test.cc')
