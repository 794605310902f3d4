common_tests += files('clock_test.cc', 'poll_policy_test.cc', 'sync_test.cc', 'uring_reactor_test.cc')
