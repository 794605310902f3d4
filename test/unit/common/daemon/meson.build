common_tests += files('daemon_test.cc')
